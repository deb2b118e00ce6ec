/** Rules about what a file reaches through its imports. */
import type { Finding } from "./finding.ts";
import type { Import } from "./imports.ts";

export type ImportGraph = ReadonlyMap<string, readonly Import[]>;

/** It decodes an entry, checks its version, runs its handler and commits the writes. */
const APPLY_FILE = "packages/manager/src/store/store.ts";
export const FROZEN_LIST = "scripts/tidy/frozen-files.txt";

/** Reports each import that closes a cycle. Imports of types count too. */
export function checkCycles(graph: ImportGraph): readonly Finding[] {
  const findings: Finding[] = [];
  const seen = new Set<string>();
  const visit = (path: string, importers: readonly string[]): void => {
    if (seen.has(path)) return;
    seen.add(path);
    const chain = [...importers, path];
    for (const { target, line } of graph.get(path) ?? []) {
      if (chain.includes(target)) {
        const cycle = [...chain.slice(chain.indexOf(target)), target].join(" -> ");
        findings.push({ path, line, rule: "cycle", advice: `${cycle}: move what both need` });
      }
      visit(target, chain);
    }
  };
  for (const path of graph.keys()) visit(path, []);
  return findings;
}

/** The list must name exactly the files that `apply` reaches at run time, one on each line. */
export function checkFrozen(graph: ImportGraph, list: string): readonly Finding[] {
  const listed = list.split("\n");
  const findings: Finding[] = [];
  const reached = new Set([APPLY_FILE]);
  // Iterating a set also visits what is added meanwhile.
  for (const path of reached) {
    for (const { target, line, isTypeOnly } of graph.get(path) ?? []) {
      if (isTypeOnly) continue;
      reached.add(target);
      // One import can bring in dozens of files. Only the first is reported.
      if (listed.includes(target) || (path !== APPLY_FILE && !listed.includes(path))) continue;
      const advice =
        `apply now reaches ${target}. What apply runs is frozen: every release must get the same ` +
        "result from a log entry, so a change needs a new command version. Use `import type`, " +
        `move what you need into a listed file, or add this one to ${FROZEN_LIST}`;
      findings.push({ path, line, rule: "frozen", advice });
    }
  }
  listed.forEach((entry, at) => {
    if (entry === "" || entry.startsWith("#") || reached.has(entry)) return;
    const advice = `apply does not reach ${entry}: remove this line`;
    findings.push({ path: FROZEN_LIST, line: at + 1, rule: "frozen", advice });
  });
  return findings;
}
