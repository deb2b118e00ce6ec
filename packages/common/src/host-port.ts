/** The one parser for the addresses of nodes. */
import { fail, ok, type Result } from "./result.ts";

export const MANAGER_PORT = 2377;

export interface HostPort {
  /** A name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  readonly port: number | undefined;
}

/** "10.0.0.1:2377", "10.0.0.1", "db.example:2377", "[fd00::1]:2377" or "fd00::1". */
export function parseHostPort(text: string): Result<HostPort, string> {
  if (/^[\da-f]*:[\da-f]*:[\da-f:.]*$/i.test(text)) return ok({ host: text, port: undefined });
  const match = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  if (host === undefined) return fail("expected host or host:port");
  const port = match?.[3] === undefined ? undefined : Number(match[3]);
  return (port ?? 0) > 65_535 ? fail("invalid port") : ok({ host, port });
}

/** Undefined for a text that is no address. */
export function parseHost(text: string): string | undefined {
  const parsed = parseHostPort(text);
  return parsed.ok ? parsed.value.host : undefined;
}

export function withManagerPort(remote: string): string {
  return /:\d+$/.test(remote) ? remote : `${remote}:${MANAGER_PORT}`;
}
