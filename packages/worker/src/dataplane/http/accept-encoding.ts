/** Reads a request's Accept-Encoding (RFC 9110, 12.5.3). */

const WEIGHT = /^q=(0(?:\.\d{0,3})?|1(?:\.0{0,3})?)$/;

/** True if the client accepts gzip, and does not rank plain bytes above it. */
export function prefersGzip(acceptEncoding: string): boolean {
  const weights = new Map<string, number>();
  for (const entry of acceptEncoding.toLowerCase().split(",")) {
    const [name = "", ...parameters] = entry.split(";").map((part) => part.trim());
    const coding = name === "x-gzip" ? "gzip" : name;
    if (coding !== "gzip" && coding !== "identity" && coding !== "*") continue;
    weights.set(coding, Math.min(readWeight(parameters), weights.get(coding) ?? 1));
  }

  const other = weights.get("*") ?? 0;
  const gzip = weights.get("gzip") ?? other;
  return gzip > 0 && gzip >= (weights.get("identity") ?? other);
}

/** A malformed weight counts as a refusal, because every client can read plain bytes. */
function readWeight(parameters: readonly string[]): number {
  if (parameters.length === 0) return 1;
  return Number(WEIGHT.exec(parameters.join(";"))?.[1] ?? 0);
}
