/** Order statistics of samples. All are NaN without samples. */

/** The nearest rank. With fewer than 100 samples, p99 is the maximum. */
export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN;
}

/** Of an even number of samples, the mean of the middle two. */
export function median(values: readonly number[]): number {
  const upper = values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
  return (percentile(values, 0.5) + upper) / 2;
}

/** Rounds to three significant digits, but keeps all digits before the point. */
export function roundFigure(value: number): number {
  return Math.abs(value) >= 100 ? Math.round(value) : Number(value.toPrecision(3));
}
