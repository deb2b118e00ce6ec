/** Sorts the rows of a table by one column. */
import { compareByName } from "./tables.ts";

export type SortValue = string | number | undefined;

/** Stable. Rows without a value come last in both directions. */
export function sortRows<Row>(
  rows: readonly Row[],
  getValue: (row: Row) => SortValue,
  isDescending: boolean,
): readonly Row[] {
  return rows.toSorted((first, second) => {
    const [a, b] = [getValue(first), getValue(second)];
    if (a === undefined || b === undefined)
      return Number(a === undefined) - Number(b === undefined);
    const order =
      typeof a === "number" ? a - Number(b) : compareByName({ name: a }, { name: String(b) });
    return isDescending ? -order : order;
  });
}
