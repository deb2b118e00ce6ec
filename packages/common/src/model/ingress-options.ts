/**
 * Reads from a service's labels how its published ports are served. Invalid labels are refused when
 * the service is created. A node that still meets one uses the defaults.
 */
import * as v from "valibot";
import { omitUndefined } from "../omit-undefined.ts";
import { fail, ok, type Result } from "../result.ts";
import { count, type Decoded, flag, shortText, strings } from "../schema.ts";
import { httpOptionsSchema, parseHttpOptions } from "./http-labels.ts";
import {
  findLabelRow,
  findValueError,
  type Labels,
  readLabel,
  readSetLabel,
} from "./labels/read.ts";
import { ACCESS_LOG_FORMATS, BALANCING_POLICIES, INGRESS_PROTOCOLS } from "./labels/table.ts";
import { hostRedirectSchema, readRedirects } from "./redirect.ts";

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

export const DEFAULT_INGRESS: IngressOptions = readOptions({});

/** The labels that `apply` reads. It has never checked the value of a redirect. */
const INGRESS_LABEL = /^skein\.(protocol$|tls$|lb\.|http\.(?!redirect$))/;

/** `apply` calls this function, so what it accepts and returns is frozen, except for messages. */
export function parseIngressOptions(labels: Labels): Result<IngressOptions, string> {
  const names = Object.keys(labels).filter((name) => INGRESS_LABEL.test(name));
  if (names.length === 0) return ok(DEFAULT_INGRESS);
  for (const name of names) {
    const error = findLabelRow(name) ? findValueError(labels, name) : `unknown label ${name}`;
    if (error !== undefined) return fail(error);
  }
  const http = parseHttpOptions(labels);
  if (!http.ok) return http;
  const options = readOptions(labels);
  const hasHttpOptions = Object.keys(http.value).length > 0;
  if (!hasHttpOptions && (options.host ?? options.path) === undefined) return ok(options);
  if (options.protocol === "tcp") {
    return fail("label skein.protocol is tcp, but the labels below skein.http need http");
  }
  // The port speaks only HTTP: with `auto`, other bytes would pass these options by.
  return ok({ ...options, protocol: "http", ...(hasHttpOptions && { http: http.value }) });
}

function readOptions(labels: Labels): IngressOptions {
  return {
    protocol: readLabel(labels, "skein.protocol"),
    policy: readLabel(labels, "skein.lb.policy"),
    slowStartMs: readLabel(labels, "skein.lb.slow-start"),
    ...omitUndefined({ stickyCookie: labels["skein.http.sticky"] }),
    proxyProtocol: "skein.lb.proxy-protocol" in labels,
    trustForwarded: labels["skein.http.trust-forwarded"] === "true",
    accessLog: readLabel(labels, "skein.http.access-log"),
    answerWithinMs: readLabel(labels, "skein.http.answer-within"),
    ...omitUndefined({
      host: labels["skein.http.host"]?.toLowerCase(),
      path: labels["skein.http.path"],
      certificates: readLabel(labels, "skein.tls"),
    }),
  };
}

/**
 * The options for a service's route. They include a label that `parseIngressOptions` ignores:
 * `apply` calls that function, so managers of all releases must agree on its result.
 */
export function readRouteOptions(labels: Readonly<Record<string, string>>): IngressOptions {
  const options = parseIngressOptions(labels);
  if (!options.ok) return DEFAULT_INGRESS;
  const halfCloseTimeoutMs = readSetLabel(labels, "skein.half-close-timeout");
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
