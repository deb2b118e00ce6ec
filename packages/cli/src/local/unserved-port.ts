/** The launcher's line for a port that it cannot serve. Released launchers send the same text. */

const SEPARATOR = " is not served: ";

export function formatUnservedPort(address: string, reason: string): string {
  return address + SEPARATOR + reason;
}

/** Returns "host:port", or undefined for a line about another problem. */
export function readUnservedAddress(line: string): string | undefined {
  const end = line.indexOf(SEPARATOR);
  return end < 0 ? undefined : line.slice(0, end);
}
