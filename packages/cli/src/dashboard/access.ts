/**
 * Decides which clients the dashboard's server talks to, and what a browser may do with its
 * page.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import type { DashboardAccess } from "@skein/dashboard/calls";

export interface RequestRejection {
  readonly status: 403 | 421;
  readonly reason: string;
}

/**
 * The only Host headers that are accepted. This stops DNS rebinding, where another site points its
 * own name at this machine.
 */
export function listAllowedHosts(port: number): ReadonlySet<string> {
  return new Set([`127.0.0.1:${port}`, `localhost:${port}`]);
}

/** A browser opens a WebSocket to any address: its origin must be the page that is served here. */
export function checkHostAndOrigin(
  hosts: ReadonlySet<string>,
  headers: { readonly host?: string | undefined; readonly origin?: string | undefined },
  isSocket: boolean,
): RequestRejection | undefined {
  const { host = "", origin } = headers;
  if (!hosts.has(host)) return { status: 421, reason: "invalid Host header" };
  if (origin === undefined && !isSocket) return undefined;
  const isOwn = [...hosts].some((own) => origin === `http://${own}`);
  return isOwn ? undefined : { status: 403, reason: "cross-origin requests are not allowed" };
}

/** The token of each of the two dashboard links: full access and read-only. */
export type DashboardTokens = Readonly<Record<DashboardAccess, string>>;

export function findAccessLevel(
  token: string,
  tokens: DashboardTokens,
): DashboardAccess | undefined {
  if (isSameToken(token, tokens.full)) return "full";
  return isSameToken(token, tokens.look) ? "look" : undefined;
}

/** Compares in constant time. Hashing first also hides the token's length. */
function isSameToken(a: string, b: string): boolean {
  const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
  return timingSafeEqual(digest(a), digest(b));
}

const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  ...["script-src", "style-src", "font-src", "connect-src"].map((kind) => `${kind} 'self'`),
  "img-src 'self' data:",
  ...["base-uri", "form-action", "frame-ancestors"].map((kind) => `${kind} 'none'`),
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "content-security-policy": CONTENT_SECURITY_POLICY,
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "cache-control": "no-store",
};
