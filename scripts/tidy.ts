/**
 * `npm run tidy`: the style guide as a program. Prints one line per finding and exits 1 if there is
 * any.
 */
import { existsSync, readFileSync } from "node:fs";
import { RELEASES } from "./reference/releases.ts";
import { findFiles } from "./test/find-files.ts";
import { checkFile, parseSource } from "./tidy/check-file.ts";
import { checkCycles, checkFrozen, FROZEN_LIST } from "./tidy/check-graph.ts";
import {
  checkLayers,
  checkMap,
  checkTestMap,
  MAP_PAGE,
  TEST_MAP_PAGE,
} from "./tidy/check-layout.ts";
import { checkPages } from "./tidy/check-pages.ts";
import { checkHistory, checkLengths, checkSourceVersions } from "./tidy/check-prose.ts";
import { checkLabels, checkNames } from "./tidy/check-tree.ts";
import { checkWidths } from "./tidy/check-width.ts";
import { type Finding, printFinding } from "./tidy/finding.ts";
import { type Import, listImports } from "./tidy/imports.ts";
import { zoneOf } from "./tidy/zones.ts";

const files = findFiles("**");
const read = (path: string): string => readFileSync(path, "utf8");

const pages = new Map(
  files.filter((path) => path.endsWith(".md")).map((path) => [path, read(path)]),
);
const findings: Finding[] = [];
const graph = new Map<string, readonly Import[]>();
for (const path of files.filter((file) => /\.tsx?$/.test(file))) {
  const source = parseSource(path, read(path));
  findings.push(...checkFile(source));
  if (path.startsWith("packages/")) graph.set(path, listImports(source));
}
const production = files.filter(
  (path) => /^packages\/.*\.tsx?$/.test(path) && zoneOf(path) !== "test",
);
const sources = new Map(production.map((path) => [path, read(path)]));
const versions = RELEASES.map(({ version }) => version);
findings.push(
  ...checkPages({ pages, exists: existsSync, packaged: JSON.parse(read("package.json")).files }),
  ...checkHistory(pages, versions),
  ...checkSourceVersions(sources, versions),
  ...checkLengths(pages),
  ...checkWidths(pages),
  ...checkLayers(production),
  ...checkMap(findFiles("packages/*/src/**"), read(MAP_PAGE)),
  ...checkTestMap(files, read(TEST_MAP_PAGE)),
  ...checkCycles(graph),
  ...checkFrozen(graph, read(FROZEN_LIST)),
  ...checkNames(sources),
  ...checkLabels(sources),
);
for (const finding of findings) console.log(printFinding(finding));
console.log(`${files.length} files, ${findings.length} findings`);
process.exitCode = findings.length === 0 ? 0 : 1;
