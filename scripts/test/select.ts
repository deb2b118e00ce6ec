/** Chooses the suites of a run from the command line. */
import type { Suite } from "../suites.ts";

export type Selection = { readonly suites: readonly Suite[] } | { readonly error: string };

/** Without names, the whole tier. A named suite runs whichever tier it belongs to. */
export function selectSuites(
  all: readonly Suite[],
  tier: Suite["tier"],
  names: readonly string[],
): Selection {
  if (names.length === 0) return { suites: all.filter((suite) => suite.tier === tier) };
  const unknown = names.find((name) => !all.some((suite) => suite.name === name));
  if (unknown === undefined) return { suites: all.filter(({ name }) => names.includes(name)) };
  const list = (of: Suite["tier"]): string =>
    all
      .filter((suite) => suite.tier === of)
      .map(({ name }) => (name.includes(" ") ? `"${name}"` : name))
      .join(", ");
  const lines = [
    `Cannot run tests: there is no suite "${unknown}".`,
    `Quick tier: ${list("quick")}`,
    `Full tier: ${list("full")}`,
    "To run one file: npx mocha FILE",
  ];
  return { error: lines.join("\n") };
}
