/** Reads the code blocks of a page of the manual, and makes the edits that they show. */
import { isMap, parseDocument, type YAMLMap } from "yaml";

export interface Block {
  readonly language: string;
  readonly text: string;
  /** The name in a first line such as `# staging.yml`. */
  readonly file: string | undefined;
  /** The line of the page on which the block begins. */
  readonly line: number;
}

export function listBlocks(page: string): readonly Block[] {
  return [...page.matchAll(/^( *)```(\w*)\n(.*?)^\1```/gms)].map((match) => {
    const [, indent = "", language = "", indented = ""] = match;
    const text = indented.replace(new RegExp(`^${indent}`, "gm"), "");
    const file = /^# (\S+)\n/.exec(text)?.[1];
    return { language, text, file, line: page.slice(0, match.index).split("\n").length };
  });
}

/**
 * Types the keys of `shown` into a file, as a reader does. Anchors stay anchors, so a key that
 * hides one of `<<` hides it here too.
 */
export function addKeys(file: string, shown: string): string {
  const [target, source] = [parseDocument(file), parseDocument(shown)];
  const [error] = source.errors;
  if (error !== undefined) throw error;
  if (!isMap(target.contents) || !isMap(source.contents)) throw new Error("not a YAML mapping");

  mergeMaps(target.contents, source.contents);
  return target.toString({ lineWidth: 0 });
}

function mergeMaps(target: YAMLMap, source: YAMLMap): void {
  for (const { key, value } of source.items) {
    const present = target.get(key, true);
    if (isMap(present) && isMap(value)) mergeMaps(present, value);
    else target.set(key, value);
  }
}

/** Replaces the lines that begin with `-` by those that begin with `+`. */
export function applyDiff(file: string, diff: string): string {
  const linesWith = (signs: RegExp): string =>
    diff
      .split("\n")
      .flatMap((line) => (signs.test(line) ? `${line.slice(1)}\n` : []))
      .join("");
  const before = linesWith(/^[- ]/);
  if (!file.includes(before)) throw new Error(`the file lacks these lines:\n${before}`);
  return file.replace(before, () => linesWith(/^[+ ]/));
}
