/** Chooses the suites of a run from the command line. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { type Suite, TIERS, type Tier } from "../suites.ts";
import { findFiles } from "./find-files.ts";

export type Selection = { readonly suites: readonly Suite[] } | { readonly error: string };

/** Imports by which a file defines other cases, or more seeds, in the long tier. */
const LONG_CASE_IMPORTS = /\/(support\/tier|seeds)\.ts"/;

/**
 * Without names, the whole tier. A name means the suites of `tier` if it has some, and otherwise
 * those of the first tier that does. `unit` names every suite `unit: …`. A named test file selects
 * its suite in the same way, reduced to the named files, but none on another Node.js.
 */
export function selectSuites(
  all: readonly Suite[],
  tier: Tier,
  names: readonly string[],
): Selection {
  if (names.length === 0) return { suites: all.filter((suite) => suite.tier === tier) };
  const unknown = names.find((name) => !isTestFile(name) && !all.some((one) => hasName(one, name)));
  if (unknown !== undefined) return { error: describeUnknownSuite(all, unknown) };
  const files = names.filter(isTestFile).map((file) => relative(".", file));
  const owners = files.map((file) => {
    const candidates = all.filter(
      (suite) => suite.node === undefined && listSuiteFiles(suite).includes(file),
    );
    return candidates.find((suite) => suite.tier === tier) ?? candidates[0];
  });
  const lost = files.find((_, at) => owners[at] === undefined);
  if (lost !== undefined) return { error: `Cannot run tests: no suite has the file ${lost}.` };
  const named = names.flatMap((name) => {
    const candidates = all.filter((suite) => hasName(suite, name));
    const chosen = candidates.some((suite) => suite.tier === tier) ? tier : candidates[0]?.tier;
    return candidates.filter((suite) => suite.tier === chosen);
  });
  const suites = all.flatMap((suite): Suite[] => {
    if (named.includes(suite)) return [suite];
    const mocha = files.filter((_, at) => owners[at] === suite);
    if (mocha.length === 0) return [];
    return [{ ...suite, mocha, ...(suite.oneProcess && { isPartial: true }) }];
  });
  return { suites };
}

export function listSuiteFiles(suite: Suite): readonly string[] {
  const { tier, mocha = [], except = [], containing, longCases } = suite;
  const excepted = new Set(findFiles(...except));
  return findFiles(...mocha)
    .filter((file) => !excepted.has(file) && (tier === "long" || !isLongFile(file)))
    .filter((file) => containing === undefined || readFileSync(file, "utf8").includes(containing))
    .filter((file) => longCases === undefined || hasLongCases(file));
}

export function isLongFile(file: string): boolean {
  return file.endsWith(".long.test.ts");
}

function hasLongCases(file: string): boolean {
  return isLongFile(file) || LONG_CASE_IMPORTS.test(readFileSync(file, "utf8"));
}

function hasName(suite: Suite, name: string): boolean {
  return suite.name === name || suite.name.startsWith(`${name}: `);
}

function describeUnknownSuite(all: readonly Suite[], unknown: string): string {
  const list = (tier: Tier): string =>
    all
      .filter((suite) => suite.tier === tier)
      .map(({ name }) => (name.includes(" ") ? `"${name}"` : name))
      .join(", ");
  return [
    `Cannot run tests: there is no suite "${unknown}".`,
    ...TIERS.map((tier) => `The ${tier} tier: ${list(tier)}`),
    "To run single files, name them by their paths.",
  ].join("\n");
}

function isTestFile(name: string): boolean {
  return name.endsWith(".test.ts");
}
