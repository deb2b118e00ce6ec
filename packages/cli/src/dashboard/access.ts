/**
 * Decides which clients the dashboard's server talks to, and what a browser may do with its
 * page.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import type { DashboardAccess } from "@skein/dashboard/calls";
import { DASHBOARD_LOOPBACK, isHostAndPort } from "./address.ts";

export interface RequestRejection {
  readonly status: 403 | 421;
  readonly reason: string;
}

/**
 * The origins of the page: loopback, the address that the connection came to, and the allowed
 * hosts. Those may be behind a proxy that adds TLS.
 */
export function listAllowedOrigins(
  local: { readonly address: string; readonly port: number },
  allowHost: readonly string[],
): readonly URL[] {
  const own = [DASHBOARD_LOOPBACK, local.address].map((name) => `http://${name}:${local.port}`);
  const forwarded = allowHost.flatMap((host) => [`http://${host}`, `https://${host}`]);
  return [...own, ...forwarded].flatMap((origin) =>
    [DASHBOARD_LOOPBACK, "localhost"].map((name) => new URL(origin.replace(LOOPBACK_NAME, name))),
  );
}

const LOOPBACK_NAME = /(?<=\/\/)(127\.0\.0\.1|localhost)(?=:|$)/;

/**
 * The check of Host stops DNS rebinding, where another site points its own name at this machine.
 * A browser opens a WebSocket to any address, so its Origin must be the page that is served here.
 * The two may differ, because some proxies rewrite one of them.
 */
export function checkHostAndOrigin(
  allowed: readonly URL[],
  headers: { readonly host?: string | undefined; readonly origin?: string | undefined },
  isSocket: boolean,
): RequestRejection | undefined {
  const { host = "", origin } = headers;
  if (!allowed.some((own) => own.host === host.toLowerCase()))
    return { status: 421, reason: explainRefusedHost(host) };
  if (origin === undefined && !isSocket) return undefined;
  const isOwn = allowed.some((own) => own.origin === origin);
  return isOwn ? undefined : { status: 403, reason: "cross-origin requests are not allowed" };
}

/** The header is the client's text. It goes into a command only if it is a plain host. */
function explainRefusedHost(host: string): string {
  if (!isHostAndPort(host)) return "invalid Host header";
  return [
    `invalid Host header: ${host} is not one of this dashboard's addresses`,
    "If you forwarded this port, use localhost and the same port number on both sides.",
    "Or allow the address where Skein runs, and open the new link.",
    `Run: skein dashboard --allow-host ${host.startsWith("[") ? `'${host}'` : host}`,
  ].join("\n");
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
