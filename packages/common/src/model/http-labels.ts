/**
 * The labels for prefixes, passwords, allow lists and response headers. An older manager refuses
 * them, and an older node must not serve a service that has one (split-route.ts).
 */
import * as v from "valibot";
import { omitUndefined } from "../omit-undefined.ts";
import { fail, ok, type Result } from "../result.ts";
import { type Decoded, shortText, strings } from "../schema.ts";
import { RESPONSE_HEADER_PREFIX, readIngressLabel } from "./labels/ingress.ts";
import type { Labels } from "./labels/row.ts";
import { SERVICE_RESPONSE_HEADERS_MAX } from "./limits.ts";
import { findPathOutside } from "./password-paths.ts";

export const httpOptionsSchema = v.object({
  /** The task gets the path without the service's `path`. */
  stripPrefix: v.exactOptional(v.literal(true)),
  /** The name of a secret that holds an htpasswd file. */
  basicAuth: v.exactOptional(shortText),
  /** Each replaces the task's fields of that name. An empty value only removes them. */
  responseHeaders: v.exactOptional(v.array(v.object({ name: shortText, value: v.string() }))),
  /** Only these prefixes need the password. A node that drops the field protects all paths. */
  basicAuthPaths: v.exactOptional(strings),
  /** The addresses and CIDR prefixes that may connect. This field also applies to plain TCP. */
  allow: v.exactOptional(strings),
  /** `allow` applies only to these path prefixes. */
  allowPaths: v.exactOptional(strings),
});
export type HttpOptions = Decoded<typeof httpOptionsSchema>;

/** Fields that frame a message or describe one connection (RFC 9110, 7.6.1; RFC 9113, 8.2.2). */
const RESERVED_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "content-length",
  "http2-settings",
  "keep-alive",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** The values must be valid. This checks how the labels fit together. */
export function parseHttpOptions(labels: Labels): Result<HttpOptions, string> {
  const headers = parseResponseHeaders(labels);
  if (!headers.ok) return headers;
  const allowed = readIngressLabel(labels, "skein.lb.allow");
  const http = omitUndefined({
    stripPrefix: labels["skein.http.strip-prefix"] === "true" || undefined,
    basicAuth: labels["skein.http.basic-auth"],
    responseHeaders: headers.value,
    basicAuthPaths: readIngressLabel(labels, "skein.http.basic-auth.paths"),
    allow: allowed?.addresses,
    allowPaths: allowed?.paths,
  } as const);
  const path = labels["skein.http.path"];
  if (http.stripPrefix && path === undefined) {
    return fail("label skein.http.strip-prefix needs the prefix in the label skein.http.path");
  }
  if (http.basicAuthPaths && http.basicAuth === undefined) {
    return fail(
      "label skein.http.basic-auth.paths needs a secret in the label skein.http.basic-auth",
    );
  }
  if (http.allowPaths && labels["skein.protocol"] === "tcp") {
    return fail(
      "label skein.lb.allow has paths, but skein.protocol is tcp, which has none. " +
        "List only addresses, or remove skein.protocol",
    );
  }
  const outside =
    describePathOutside("skein.http.basic-auth.paths", http.basicAuthPaths, path) ??
    describePathOutside("skein.lb.allow", http.allowPaths, path);
  return outside === undefined ? ok(http) : fail(outside);
}

/** False if the options also hold on a connection that Skein does not read. */
export function needsHttp(http: HttpOptions): boolean {
  return Object.keys(http).some((field) => field !== "allow");
}

function describePathOutside(
  label: string,
  paths: readonly string[] | undefined,
  path: string | undefined,
): string | undefined {
  const outside = findPathOutside(paths ?? [], path);
  if (outside === undefined) return undefined;
  return (
    `label ${label} has ${outside}, which is not below skein.http.path. ` +
    `Write the path as clients send it, beginning with ${path}`
  );
}

function parseResponseHeaders(labels: Labels): Result<HttpOptions["responseHeaders"], string> {
  const headers = new Map<string, { name: string; value: string }>();
  for (const [label, text] of Object.entries(labels)) {
    if (!label.startsWith(RESPONSE_HEADER_PREFIX)) continue;
    const name = label.slice(RESPONSE_HEADER_PREFIX.length);
    const error = findHeaderError(name, headers);
    if (error !== undefined) return fail(`invalid label ${label}: ${error}`);
    headers.set(name.toLowerCase(), { name, value: text.trim() });
  }
  return ok(headers.size === 0 ? undefined : [...headers.values()]);
}

function findHeaderError(name: string, others: ReadonlyMap<string, unknown>): string | undefined {
  const lower = name.toLowerCase();
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128}$/.test(name)) {
    return "it must end in the name of a header, such as X-Frame-Options";
  }
  if (RESERVED_HEADERS.has(lower)) return `${name} belongs to the connection or framing`;
  if (others.has(lower)) return "another label names the same header";
  if (others.size < SERVICE_RESPONSE_HEADERS_MAX) return undefined;
  return `a service has at most ${SERVICE_RESPONSE_HEADERS_MAX} response headers`;
}
