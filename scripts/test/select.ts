/** Chooses the suites of a run from the command line. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { type Suite, TIERS, type Tier } from "../suites.ts";
import { findFiles } from "./find-files.ts";

export type Selection = { readonly suites: readonly Suite[] } | { readonly error: string };

/**
 * Without names, the whole tier. A named suite runs whichever tier it belongs to, and `unit` names
 * every suite `unit: …`. A named test file selects its suite, reduced to the named files: the one
 * in `tier` if there is one, but none that repeats it on another Node.js.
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
  const suites = all.flatMap((suite): Suite[] => {
    if (names.some((name) => hasName(suite, name))) return [suite];
    const mocha = files.filter((_, at) => owners[at] === suite);
    if (mocha.length === 0) return [];
    return [{ ...suite, mocha, ...(suite.oneProcess && { isPartial: true }) }];
  });
  return { suites };
}

export function listSuiteFiles({ mocha = [], except = [], containing }: Suite): readonly string[] {
  const excepted = new Set(findFiles(...except));
  return findFiles(...mocha)
    .filter((file) => !excepted.has(file))
    .filter((file) => containing === undefined || readFileSync(file, "utf8").includes(containing));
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
