/** Where the dashboard's server listens, and by which names a browser may reach it. */
import { isIPv4 } from "node:net";
import { InvalidArgumentError } from "commander";

export const DASHBOARD_LOOPBACK = "127.0.0.1";

/** The options of `skein dashboard`, as commander names them. */
export interface DashboardAddress {
  /** If undefined, the first free port is used. */
  readonly port?: number | undefined;
  /** An IPv4 address of this machine, or 0.0.0.0. The default is loopback. */
  readonly listen?: string | undefined;
  /** What the browser's address bar has behind a forwarded port: HOST or HOST:PORT. */
  readonly allowHost?: readonly string[] | undefined;
}

export function parseListenFlag(value: string): string {
  if (isIPv4(value)) return value;
  throw new InvalidArgumentError("it must be an IPv4 address without a port, such as 0.0.0.0.");
}

/** Whether the text is HOST or HOST:PORT, and nothing else. */
export function isHostAndPort(text: string): boolean {
  return /^(\w[\w.-]*|\[[\da-f:]+\])(:[1-9]\d*)?$/i.test(text) && URL.canParse(`http://${text}`);
}

export function parseAllowHostFlag(
  value: string,
  previous: readonly string[] = [],
): readonly string[] {
  if (isHostAndPort(value)) return [...previous, value.toLowerCase()];
  throw new InvalidArgumentError(
    "it must be a host with an optional port, such as localhost:9000 or skein.example.com.",
  );
}

/** The link as seen through an allowed host. A host without a port is taken for an HTTPS proxy. */
export function toForwardedLink(link: string, host: string): string {
  const scheme = /:(?!443$)\d+$/.test(host) ? "http" : "https";
  return `${scheme}://${host}/${new URL(link).hash}`;
}
