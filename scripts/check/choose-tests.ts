/** Chooses the test files that a change can break, by the import graph. */
import type { ImportGraph } from "../tidy/check-graph.ts";

/** They compare the manual with the code. They read pages and sources without importing them. */
export const MANUAL_TESTS: readonly string[] = [
  "packages/compose/src/support-page.test.ts",
  "packages/manager/src/api/engine/service-unsupported.test.ts",
  "packages/manager/src/store/errors.test.ts",
  "scripts/examples.test.ts",
  "scripts/manual.test.ts",
  "scripts/parity.test.ts",
  "scripts/reference/check-tables.test.ts",
  "scripts/reference/reference.test.ts",
  "scripts/remedies.test.ts",
  "scripts/reserved-domains.test.ts",
  "test/contract/engine-api-description.test.ts",
  "test/worker/task-lifecycle.test.ts",
];

export interface AffectedTest {
  readonly file: string;
  /** The fewest imports that lead to a changed file. It is 0 for a changed test. */
  readonly distance: number;
}

/**
 * The tests that load a changed file, nearest first. At one distance, those in or near the folder
 * of a changed file come first. An import of types does not count: the compiler checks it.
 */
export function listAffectedTests(
  graph: ImportGraph,
  changed: readonly string[],
): readonly AffectedTest[] {
  const importers = invertGraph(graph);
  const distances = new Map(changed.map((file) => [file, 0]));
  // Iterating a map also visits what is added meanwhile, so this search is breadth first.
  for (const [file, distance] of distances) {
    for (const importer of importers.get(file) ?? []) {
      if (!distances.has(importer)) distances.set(importer, distance + 1);
    }
  }

  return [...distances]
    .filter(([file]) => file.endsWith(".test.ts") && graph.has(file))
    .map(([file, distance]) => ({ file, distance, shared: countSharedFolders(file, changed) }))
    .sort((a, b) => a.distance - b.distance || b.shared - a.shared || a.file.localeCompare(b.file))
    .map(({ file, distance }) => ({ file, distance }));
}

function invertGraph(graph: ImportGraph): ReadonlyMap<string, readonly string[]> {
  const importers = new Map<string, string[]>();
  for (const [file, imports] of graph) {
    for (const { target, isTypeOnly } of imports) {
      if (isTypeOnly) continue;
      const known = importers.get(target) ?? [];
      known.push(file);
      importers.set(target, known);
    }
  }
  return importers;
}

/** The most leading folders that `file` has in common with one of `others`. */
function countSharedFolders(file: string, others: readonly string[]): number {
  const folders = file.split("/").slice(0, -1);
  const countWith = (other: string): number => {
    const names = other.split("/");
    const firstDifferent = folders.findIndex((folder, at) => folder !== names[at]);
    return firstDifferent < 0 ? folders.length : firstDifferent;
  };
  return Math.max(0, ...others.map(countWith));
}
