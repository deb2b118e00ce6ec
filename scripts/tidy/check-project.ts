/** Applies every rule to the files of the checkout. */
import { existsSync, readFileSync } from "node:fs";
import type ts from "@typescript/typescript6";
import { RELEASES } from "../reference/releases.ts";
import { findFiles } from "../test/find-files.ts";
import { checkConditions } from "./check-conditions.ts";
import { checkFile, parseSource } from "./check-file.ts";
import { checkCycles, checkFrozen, FROZEN_LIST, type ImportGraph } from "./check-graph.ts";
import { checkLayers, checkMap, checkTestMap, MAP_PAGE, TEST_MAP_PAGE } from "./check-layout.ts";
import { checkPages } from "./check-pages.ts";
import { checkPrivateApis } from "./check-private-apis.ts";
import { checkHistory, checkLengths, checkSourceVersions } from "./check-prose.ts";
import { checkSentences } from "./check-sentences.ts";
import { checkLabels, checkNames } from "./check-tree.ts";
import { checkWidths } from "./check-width.ts";
import type { Finding } from "./finding.ts";
import { type Import, listImports } from "./imports.ts";
import { SENTENCE_READERS } from "./sentence-readers.ts";
import { isTestCode, zoneOf } from "./zones.ts";

export interface ProjectReport {
  readonly findings: readonly Finding[];
  /** Of every TypeScript file, with the tests and the scripts. */
  readonly graph: ImportGraph;
}

export function checkProject(): ProjectReport {
  const files = findFiles("**");

  const pages = new Map(
    files.filter((path) => path.endsWith(".md")).map((path) => [path, read(path)]),
  );
  const frozenFiles = new Set(read(FROZEN_LIST).split("\n"));
  const findings: Finding[] = [];
  const graph = new Map<string, readonly Import[]>();
  const productTrees: ts.SourceFile[] = [];
  for (const path of files.filter((file) => /\.tsx?$/.test(file))) {
    const source = parseSource(path, read(path));
    if (path.startsWith("packages/") && !isTestCode(path)) productTrees.push(source);
    findings.push(...checkFile(source), ...checkConditions(source, frozenFiles));
    if (path.startsWith("packages/") && zoneOf(path) !== "test")
      findings.push(...checkPrivateApis(source));
    graph.set(path, listImports(source));
  }
  for (const path of files.filter((file) => /^packages\/\w+\/(preload|bin)\/.*\.cjs$/.test(file)))
    findings.push(...checkPrivateApis(parseSource(path, read(path))));

  const packageGraph = new Map([...graph].filter(([path]) => path.startsWith("packages/")));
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
    ...checkCycles(packageGraph),
    ...checkFrozen(graph, read(FROZEN_LIST)),
    ...checkNames(sources),
    ...checkLabels(sources),
    ...checkSentences(productTrees, SENTENCE_READERS),
  );
  return { findings, graph };
}

function read(path: string): string {
  return readFileSync(path, "utf8");
}
