/**
 * `npm run tidy`: the style guide as a program. Prints one line per finding and exits 1 if there is
 * any.
 */
import { existsSync, readFileSync } from "node:fs";
import { findFiles } from "./test/find-files.ts";
import { checkFile } from "./tidy/check-file.ts";
import { checkPages } from "./tidy/check-pages.ts";
import { checkCircles, checkLabels, checkNames } from "./tidy/check-tree.ts";
import { type Finding, printFinding } from "./tidy/finding.ts";

const files = findFiles("**");
const read = (path: string): string => readFileSync(path, "utf8");

const pages = new Map(
  files.filter((path) => path.endsWith(".md")).map((path) => [path, read(path)]),
);
const findings: Finding[] = [
  ...files.filter((path) => /\.tsx?$/.test(path)).flatMap((path) => checkFile(path, read(path))),
  ...checkPages({ pages, exists: existsSync, packaged: JSON.parse(read("package.json")).files }),
];
const production = files.filter((path) => /^packages\/.*(?<!\.test)\.tsx?$/.test(path));
const sources = new Map(production.map((path) => [path, read(path)]));
findings.push(...checkCircles(sources), ...checkNames(sources), ...checkLabels(sources));
for (const finding of findings) console.log(printFinding(finding));
console.log(`${files.length} files, ${findings.length} findings`);
process.exitCode = findings.length === 0 ? 0 : 1;
