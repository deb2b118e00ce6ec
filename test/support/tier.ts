/**
 * Lets one test file run some cases on every commit, and the others in `npm run test:long`. The
 * long tier runs every test file that imports this one.
 */

export const IS_LONG = process.env["SKEIN_TEST_LONG"] === "1";

/** Whether the case at this index runs in this tier. The full tier has every `every`th case. */
export function isCaseOfTier(index: number, every: number): boolean {
  return (index % every !== 0) === IS_LONG;
}

/** The rows of a matrix that run in this tier. */
export function selectRows<const Full, const Long>(rows: {
  readonly full: readonly Full[];
  readonly long: readonly Long[];
}): readonly (Full | Long)[] {
  return IS_LONG ? rows.long : rows.full;
}
