/** Parses amounts in Compose files and labels into integers. Sizes follow Docker. */

/** As YAML writes it: 5, 0.5, .5, 1e3. */
const DECIMAL = "(?:\\d+\\.?\\d*|\\.\\d+)(?:e[+-]?\\d+)?";
const ONLY_DECIMAL = new RegExp(`^${DECIMAL}$`, "i");

const POWERS: Readonly<Record<string, number>> = { "": 0, b: 0, k: 1, m: 2, g: 3, t: 4, p: 5 };

const SIZE = new RegExp(`^(${DECIMAL})\\s*([bkmgtp]?)i?b?$`, "i");

/** `512`, `50M`, `1.5gb`, `64MiB` -> bytes (powers of 1024, as Docker reads them all). */
export function parseSize(text: string): number | undefined {
  const found = SIZE.exec(text.trim());
  if (found === null) return undefined;
  const power = POWERS[(found[2] ?? "").toLowerCase()];
  if (power === undefined) return undefined;
  const bytes = Math.floor(Number(found[1]) * 1024 ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** `0.5` CPUs -> 500,000,000 billionths, as the Engine API counts them. */
export function parseNanoCpus(text: string): number | undefined {
  const nano = Math.round((parseDecimal(text) ?? Number.NaN) * 1e9);
  return Number.isSafeInteger(nano) ? nano : undefined;
}

export function parseDecimal(text: string): number | undefined {
  return ONLY_DECIMAL.test(text) ? Number(text) : undefined;
}
