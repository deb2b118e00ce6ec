/**
 * Reads from a service's labels how its published ports are served. Invalid labels are refused when
 * the service is created. A node that still meets one uses the defaults.
 */
import * as v from "valibot";
import { SERVICE_CERTIFICATES_MAX } from "../limits.ts";
import { fail, ok, type Result } from "../result.ts";
import { count, type Decoded, flag, shortText, strings } from "../schema.ts";
import { INGRESS_DURATION_FORM, readStoredDuration } from "./duration-label.ts";
import {
  BASIC_AUTH_LABEL,
  findHttpLabelReader,
  type HttpOptionsDraft,
  httpOptionsSchema,
  STRIP_PREFIX_LABEL,
} from "./http-labels.ts";
import { findPathOutside, PASSWORD_PATHS_LABEL } from "./password-paths.ts";
import { hostRedirectSchema, readRedirects } from "./redirect.ts";

export const INGRESS_PROTOCOLS = ["auto", "http", "tcp"] as const;
export const BALANCING_POLICIES = [
  "round-robin",
  "least-connections",
  "power-of-two",
  "source-hash",
] as const;
export const ACCESS_LOG_FORMATS = ["combined", "json", "off"] as const;
export type BalancingPolicy = (typeof BALANCING_POLICIES)[number];

export const ingressOptionsSchema = v.object({
  /** `auto`: HTTP when the client speaks first and it is HTTP/1. */
  protocol: v.picklist(INGRESS_PROTOCOLS),
  policy: v.picklist(BALANCING_POLICIES),
  /** A task that joins gets its full share only after this long; 0: at once. */
  slowStartMs: count,
  /** Name of the cookie that keeps a client with its task. */
  stickyCookie: v.exactOptional(shortText),
  /** Sends the client's address to tasks in a PROXY v2 header. */
  proxyProtocol: flag,
  /** Trusts the X-Forwarded headers of clients, because another proxy is in front. */
  trustForwarded: flag,
  accessLog: v.picklist(ACCESS_LOG_FORMATS),
  /** How long a task may take to begin its response. */
  answerWithinMs: count,
  /** Where services share a port, this one serves requests for this host and path. */
  host: v.exactOptional(shortText),
  path: v.exactOptional(shortText),
  /** Names of secrets that each hold a certificate and its key. If set, the ports use TLS. */
  certificates: v.exactOptional(strings),
  /** How long a task may be silent after its HTTP/1 client has half-closed; 0: no limit. */
  halfCloseTimeoutMs: v.exactOptional(count),
  /** Present if a label of http-labels.ts has an effect. */
  http: v.exactOptional(httpOptionsSchema),
  redirects: v.exactOptional(v.array(hostRedirectSchema)),
});
export type IngressOptions = Decoded<typeof ingressOptionsSchema>;

export const DEFAULT_INGRESS: IngressOptions = {
  protocol: "auto",
  policy: "round-robin",
  slowStartMs: 0,
  proxyProtocol: false,
  trustForwarded: false,
  accessLog: "combined",
  answerWithinMs: 60_000,
};

export const HALF_CLOSE_TIMEOUT_LABEL = "skein.half-close-timeout";

const PREFIX = "skein.";
type Draft = { -readonly [K in keyof IngressOptions]: IngressOptions[K] };
type Read = (draft: Draft, value: string) => string | undefined;

/**
 * A parser for each label up to command version 10. On invalid input it returns a description of
 * what it expected. `apply` depends on them, so they are frozen.
 */
const LABELS: Readonly<Record<string, Read>> = {
  "skein.protocol": (draft, value) =>
    pick(INGRESS_PROTOCOLS, value, (found) => (draft.protocol = found)),
  "skein.lb.policy": (draft, value) =>
    pick(BALANCING_POLICIES, value, (found) => (draft.policy = found)),
  "skein.lb.slow-start": (draft, value) => {
    return duration(value, (found) => (draft.slowStartMs = found));
  },
  "skein.lb.proxy-protocol": (draft, value) => {
    if (value !== "v2") return '"v2"';
    draft.proxyProtocol = true;
    return undefined;
  },
  "skein.http.sticky": (draft, value) => {
    if (!/^[\w-]{1,64}$/.test(value)) return "the name of a cookie";
    draft.stickyCookie = value;
    return undefined;
  },
  "skein.http.trust-forwarded": (draft, value) => {
    if (value !== "true" && value !== "false") return '"true" or "false"';
    draft.trustForwarded = value === "true";
    return undefined;
  },
  "skein.http.answer-within": (draft, value) => {
    return duration(value, (found) => (draft.answerWithinMs = found));
  },
  "skein.http.access-log": (draft, value) => {
    return pick(ACCESS_LOG_FORMATS, value, (found) => (draft.accessLog = found));
  },
  "skein.http.host": (draft, value) => {
    if (!/^(\*\.)?[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/i.test(value)) {
      return 'a host name, or "*." and a domain';
    }
    draft.host = value.toLowerCase();
    return undefined;
  },
  "skein.tls": (draft, value) => {
    const names = value.split(",").map((name) => name.trim());
    const good = names.every((name) => /^[\w.-]{1,64}$/.test(name));
    if (!good || names.length > SERVICE_CERTIFICATES_MAX)
      return "names of secrets with commas between";
    draft.certificates = names;
    return undefined;
  },
  "skein.http.path": (draft, value) => {
    if (!/^\/[\x21-\x7e]{0,255}$/.test(value)) return 'a path that begins with "/"';
    draft.path = value;
    return undefined;
  },
};

/** The options, or what is wrong: `label skein.protocol is "ftp", not one of auto, http, tcp`. */
export function parseIngressOptions(
  labels: Readonly<Record<string, string>>,
): Result<IngressOptions, string> {
  const draft: Draft = { ...DEFAULT_INGRESS };
  const later: HttpOptionsDraft = {};
  for (const [label, value] of Object.entries(labels)) {
    if (!isIngressLabel(label)) continue;
    const read = Object.hasOwn(LABELS, label) ? LABELS[label] : undefined;
    const readLater = findHttpLabelReader(label) ?? (() => "a label that Skein knows");
    const expected = read === undefined ? readLater(later, value) : read(draft, value);
    if (expected !== undefined) {
      // Other proxies take password hashes in such a label.
      const shown = label === BASIC_AUTH_LABEL ? "" : ` ${JSON.stringify(value)},`;
      return fail(`label ${label} is${shown} not ${expected}`);
    }
  }
  const http = draft.host !== undefined || draft.path !== undefined;
  if (http && draft.protocol === "tcp") {
    return fail("label skein.protocol is tcp, but skein.http.host and skein.http.path need http");
  }
  if (http) draft.protocol = "http";
  return Object.keys(later).length === 0 ? ok(draft) : addHttpOptions(draft, later);
}

/** The port then speaks only HTTP: with `auto`, other bytes would pass these options by. */
function addHttpOptions(draft: Draft, http: HttpOptionsDraft): Result<IngressOptions, string> {
  if (draft.protocol === "tcp") {
    return fail("label skein.protocol is tcp, but the labels below skein.http need http");
  }
  if (http.stripPrefix && draft.path === undefined) {
    return fail(`label ${STRIP_PREFIX_LABEL} needs the prefix in the label skein.http.path`);
  }
  if (http.basicAuthPaths && http.basicAuth === undefined) {
    return fail(`label ${PASSWORD_PATHS_LABEL} needs a secret in the label ${BASIC_AUTH_LABEL}`);
  }
  const outside = findPathOutside(http.basicAuthPaths ?? [], draft.path);
  if (outside !== undefined) {
    return fail(
      `label ${PASSWORD_PATHS_LABEL} has ${outside}, which is not below skein.http.path. ` +
        `Write the path as clients send it, beginning with ${draft.path}`,
    );
  }
  return ok({ ...draft, protocol: "http", http });
}

/**
 * The options for a service's route. They include a label that `parseIngressOptions` ignores:
 * `apply` calls that function, so managers of all releases must agree on its result.
 */
export function readRouteOptions(labels: Readonly<Record<string, string>>): IngressOptions {
  const options = parseIngressOptions(labels);
  if (!options.ok) return DEFAULT_INGRESS;
  const halfCloseTimeoutMs = readStoredDuration(labels[HALF_CLOSE_TIMEOUT_LABEL]);
  const redirects = readRedirects(labels);
  // The keys are in the schema's order, because the leader signs the route's JSON text.
  const { http, ...rest } = options.value;
  return {
    ...rest,
    ...(halfCloseTimeoutMs !== undefined && { halfCloseTimeoutMs }),
    ...(http && { http }),
    ...(redirects.length > 0 && { redirects }),
  };
}

/** Labels of users and of other parts of Skein are ignored here. */
function isIngressLabel(label: string): boolean {
  if (!label.startsWith(PREFIX)) return false;
  return /^skein\.(protocol$|tls$|lb\.|http\.)/.test(label);
}

function pick<T extends string>(
  known: readonly T[],
  value: string,
  take: (found: T) => void,
): string | undefined {
  const found = known.find((option) => option === value);
  if (found === undefined) return `one of ${known.join(", ")}`;
  take(found);
  return undefined;
}

function duration(value: string, take: (found: number) => void): string | undefined {
  const found = readStoredDuration(value, INGRESS_DURATION_FORM);
  if (found === undefined) return 'a duration such as "10s"';
  take(found);
  return undefined;
}
