/** Rules that need several files at once. Each takes the production sources by path. */
import { dirname } from "node:path/posix";
import type { Finding } from "./finding.ts";
import { isTestCode } from "./zones.ts";

type Sources = ReadonlyMap<string, string>;

/** A folder exports a name once. Builders for tests are exempt. */
export function checkNames(sources: Sources): readonly Finding[] {
  const declaration = /^export (?:async )?(?:function\*?|class|interface|type|const) (\w+)/gm;
  const product = [...sources].filter(([path]) => !isTestCode(path));
  return repeats(product, declaration, dirname).map(({ path, word, first }) =>
    finding(path, "name", `${word} is exported by ${first} too: share it, or rename one`),
  );
}

/** An invariant's label, such as `W5.`, means one thing in its folder. */
export function checkLabels(sources: Sources): readonly Finding[] {
  return repeats([...sources], /^ \*(?: {2,}| Invariant )([A-Z]{1,2}\d+)\. /gm, dirname).map(
    ({ path, word, first }) => finding(path, "label", `${first} has an invariant ${word} too`),
  );
}

interface Repeat {
  readonly path: string;
  readonly word: string;
  /** The file that had the word first. */
  readonly first: string;
}

/** Words captured by `pattern` that another file of the same scope has too. */
function repeats(
  sources: readonly (readonly [string, string])[],
  pattern: RegExp,
  scopeOf: (path: string) => string,
): readonly Repeat[] {
  const owners = new Map<string, string>();
  return sources.flatMap(([path, text]) =>
    [...text.matchAll(pattern)].flatMap(([, word = ""]) => {
      const key = `${scopeOf(path)} ${word}`;
      const first = owners.get(key) ?? path;
      owners.set(key, first);
      return first === path ? [] : [{ path, word, first }];
    }),
  );
}

function finding(path: string, rule: string, advice: string): Finding {
  return { path, line: 1, rule, advice };
}
