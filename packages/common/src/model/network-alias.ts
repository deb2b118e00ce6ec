/** An alias of a service must be usable in a DNS name. */
export function isNetworkAlias(name: string): boolean {
  return /^[a-zA-Z0-9_](?:[a-zA-Z0-9_.-]{0,252}[a-zA-Z0-9_])?$/.test(name);
}
