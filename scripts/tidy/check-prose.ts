/** Checks that pages stay short, and which versions of Skein the pages and the source name. */
import { compareVersions } from "../reference/releases.ts";
import { withoutCodeBlocks } from "./check-pages.ts";
import type { Finding } from "./finding.ts";

/** The text of every page, by its path from the root. */
type Pages = ReadonlyMap<string, string>;

const HISTORY_PAGES = [
  "docs/operations/versions.md",
  "CHANGELOG.md",
  // Some benchmarks have the last release as their peer.
  "docs/reference/benchmarks.md",
];

/** Three numbers that are no part of an address, of a longer version, or of `name@1.2.3`. */
const VERSION = /(?<![\d.@])\d+(?:\.(?:0|[1-9]\d*)){2}(?!\.?\d)/g;

/** Programs with versions like Skein's. A number right after such a name is that program's. */
const OTHER_PROGRAM = /\b(?:restic|crun|catatonit|nftables|esbuild|wrk|node_exporter)`?[ :=-]v?$/i;

/** A reader finishes a page of this length in a few minutes. */
const TASK_WORDS_MAX = 1500;
const TASK_PAGE = /^docs\/(?:guides|operations)\//;

/** These are for look-up, by symptom or version. */
const LONG_PAGES = ["troubleshooting", "versions"].map((name) => `docs/operations/${name}.md`);

/** `versions` has every release, oldest first. Pages may name the last, which is current. */
export function checkHistory(pages: Pages, versions: readonly string[]): readonly Finding[] {
  const [first = "", current = ""] = [versions[0], versions.at(-1)];
  // Development builds had the numbers between the releases.
  const isPast = (version: string): boolean =>
    compareVersions(first, version) <= 0 && compareVersions(version, current) < 0;
  return findVersions(pages)
    .filter(({ path, version }) => !HISTORY_PAGES.includes(path) && isPast(version))
    .map(({ version, ...place }) => ({
      ...place,
      rule: "past-release",
      advice: `${version} is a past release: describe the present, or use ${HISTORY_PAGES[0]}`,
    }));
}

/** The product's messages and comments name only `versions`, since users can install no other. */
export function checkSourceVersions(
  sources: Pages,
  versions: readonly string[],
): readonly Finding[] {
  const [first = "", current = ""] = [versions[0], versions.at(-1)];
  const isSkeins = (version: string): boolean =>
    compareVersions(first, version) <= 0 &&
    Number.parseInt(version, 10) <= Number.parseInt(current, 10);
  return findVersions(sources)
    .filter(({ version }) => isSkeins(version) && !versions.includes(version))
    .map(({ version, ...place }) => ({
      ...place,
      rule: "unreleased-version",
      advice: `${version} is no release: name one from scripts/reference/releases.ts`,
    }));
}

interface NamedVersion extends Pick<Finding, "path" | "line"> {
  readonly version: string;
}

function findVersions(texts: Pages): readonly NamedVersion[] {
  return [...texts].flatMap(([path, text]) =>
    text
      .split("\n")
      .flatMap((line, at) =>
        [...line.matchAll(VERSION)]
          .filter(({ index }) => !OTHER_PROGRAM.test(line.slice(0, index)))
          .map(([version]) => ({ path, line: at + 1, version })),
      ),
  );
}

/** Counts words as `wc -w` does, with the bars of tables. Examples and their output are free. */
export function checkLengths(pages: Pages): readonly Finding[] {
  return [...pages].flatMap(([path, text]) => {
    const words = withoutCodeBlocks(text).match(/\S+/g)?.length ?? 0;
    if (!TASK_PAGE.test(path) || LONG_PAGES.includes(path) || words <= TASK_WORDS_MAX) return [];
    const advice = `${words} words, above ${TASK_WORDS_MAX}: move details to the reference`;
    return [{ path, line: 1, rule: "page-length", advice }];
  });
}
