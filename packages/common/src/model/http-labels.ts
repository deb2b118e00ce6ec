/**
 * The labels below `skein.http` that command version 11 added. An older manager refuses them, and
 * an older node must not serve a service that has one (split-route.ts).
 */
import * as v from "valibot";
import { RESPONSE_HEADER_VALUE_BYTES_MAX, SERVICE_RESPONSE_HEADERS_MAX } from "../limits.ts";
import { type Decoded, shortText, strings } from "../schema.ts";
import { PASSWORD_PATHS_LABEL, parsePasswordPaths } from "./password-paths.ts";
import { REDIRECT_LABEL } from "./redirect.ts";

/** In a node's `namespaces`: it applies these labels. */
export const HTTP_LABELS_CAPABILITY = "http-labels";

export const STRIP_PREFIX_LABEL = "skein.http.strip-prefix";
export const BASIC_AUTH_LABEL = "skein.http.basic-auth";
const RESPONSE_HEADER_PREFIX = "skein.http.response-header.";

export const httpOptionsSchema = v.object({
  /** The task gets the path without the service's `path`. */
  stripPrefix: v.exactOptional(v.literal(true)),
  /** The name of a secret that holds an htpasswd file. */
  basicAuth: v.exactOptional(shortText),
  /** Each replaces the task's fields of that name. An empty value only removes them. */
  responseHeaders: v.exactOptional(v.array(v.object({ name: shortText, value: v.string() }))),
  /** Only these prefixes need the password. A node that drops the field protects all paths. */
  basicAuthPaths: v.exactOptional(strings),
});
export type HttpOptions = Decoded<typeof httpOptionsSchema>;

export type HttpOptionsDraft = { -readonly [K in keyof HttpOptions]: HttpOptions[K] };
/** On invalid input it returns a description of what it expected. */
type Read = (draft: HttpOptionsDraft, value: string) => string | undefined;

const LABELS: Readonly<Record<string, Read>> = {
  // `readRouteOptions` reads it. It protects nothing, so older nodes serve the route without it.
  [REDIRECT_LABEL]: () => undefined,
  [STRIP_PREFIX_LABEL]: (draft, value) => {
    if (value === "true") draft.stripPrefix = true;
    else if (value !== "false") return '"true" or "false": the prefix is that of skein.http.path';
    return undefined;
  },
  [BASIC_AUTH_LABEL]: (draft, value) => {
    if (!/^[\w.-]{1,64}$/.test(value)) return "the name of a secret with an htpasswd file";
    draft.basicAuth = value;
    return undefined;
  },
  [PASSWORD_PATHS_LABEL]: (draft, value) => {
    const paths = parsePasswordPaths(value);
    if (!paths.ok) return paths.error;
    draft.basicAuthPaths = paths.value;
    return undefined;
  },
};

/** Undefined if the label is not one of these. */
export function findHttpLabelReader(label: string): Read | undefined {
  if (Object.hasOwn(LABELS, label)) return LABELS[label];
  if (!label.startsWith(RESPONSE_HEADER_PREFIX)) return undefined;
  const name = label.slice(RESPONSE_HEADER_PREFIX.length);
  return (draft, value) => addResponseHeader(draft, name, value.trim());
}

/** The first of a service's labels that is one of these. */
export function findHttpLabel(labels: Readonly<Record<string, string>>): string | undefined {
  return Object.keys(labels).find((label) => findHttpLabelReader(label) !== undefined);
}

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

function addResponseHeader(
  draft: HttpOptionsDraft,
  name: string,
  value: string,
): string | undefined {
  const { responseHeaders: others = [] } = draft;
  const lower = name.toLowerCase();
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128}$/.test(name)) {
    return "allowed: the label must end in the name of a header, such as X-Frame-Options";
  }
  if (RESERVED_HEADERS.has(lower)) return `allowed: ${name} belongs to the connection or framing`;
  if (others.some((other) => other.name.toLowerCase() === lower)) {
    return "allowed: another label names the same header";
  }
  if (others.length >= SERVICE_RESPONSE_HEADERS_MAX) {
    return `allowed: a service has at most ${SERVICE_RESPONSE_HEADERS_MAX} response headers`;
  }
  if (!/^[\t\x20-\x7e]*$/.test(value) || value.length > RESPONSE_HEADER_VALUE_BYTES_MAX) {
    return `one line of at most ${RESPONSE_HEADER_VALUE_BYTES_MAX} ASCII characters`;
  }
  draft.responseHeaders = [...others, { name, value }];
  return undefined;
}
