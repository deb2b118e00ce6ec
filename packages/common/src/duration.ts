/**
 * Parses every duration that users write: in flags, labels, filters, Compose files and Dockerfiles.
 * The syntax is that of Go's `time.ParseDuration`, without a sign, and with days and weeks.
 */

const NANOSECONDS: Readonly<Record<string, number>> = {
  ns: 1,
  us: 1e3,
  // The micro sign and the Greek letter mu.
  "\u00b5s": 1e3,
  "\u03bcs": 1e3,
  ms: 1e6,
  s: 1e9,
  m: 60e9,
  h: 3600e9,
  d: 86_400e9,
  w: 604_800e9,
};

const PART = /(\d+(?:\.\d*)?|\.\d+)([^\d.]+)/gy;

/**
 * Converts `1m30s`, `1.5h`, `2d` or `0` to the nearest whole number of `unit`. Returns undefined
 * for any other text, and if that number is not a safe integer.
 */
export function parseDuration(text: string, unit: "ms" | "ns"): number | undefined {
  if (text === "0") return 0;
  const divisor = unit === "ms" ? 1e6 : 1;
  let sum = 0;
  let length = 0;
  for (const [part, amount, name = ""] of text.matchAll(PART)) {
    sum += Number(amount) * ((NANOSECONDS[name] ?? Number.NaN) / divisor);
    length += part.length;
  }
  const rounded = Math.round(sum);
  return length > 0 && length === text.length && Number.isSafeInteger(rounded)
    ? rounded
    : undefined;
}
