/** Measures how far a mistyped word is from a known one. */

/** The added, missing, changed and swapped letters (optimal string alignment). */
export function countEdits(a: string, b: string): number {
  const rows: number[][] = [];
  const at = (i: number, j: number): number => rows[i]?.[j] ?? Math.max(i, j) + 1;
  for (let i = 0; i < a.length; i += 1) {
    const row: number[] = [];
    rows.push(row);
    for (let j = 0; j < b.length; j += 1) {
      const changed = at(i - 1, j - 1) + Number(a[i] !== b[j]);
      const swapped = a[i] === b[j - 1] && a[i - 1] === b[j] ? at(i - 2, j - 2) + 1 : changed;
      row.push(Math.min(at(i - 1, j) + 1, at(i, j - 1) + 1, changed, swapped));
    }
  }
  return at(a.length - 1, b.length - 1);
}
