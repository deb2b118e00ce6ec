/**
 * Reads from a service's labels how its published ports are served. Invalid labels are refused when
 * the service is created. A node that still meets one uses the defaults.
 */
import * as v from "valibot";
import { omitUndefined } from "../omit-undefined.ts";
import { fail, ok, type Result } from "../result.ts";
import { count, type Decoded, flag, shortText, strings } from "../schema.ts";
import { httpOptionsSchema, needsHttp, parseHttpOptions } from "./http-labels.ts";
import {
  ACCESS_LOG_FORMATS,
  BALANCING_POLICIES,
  COMPRESSION_MODES,
  findIngressRow,
  INGRESS_PROTOCOLS,
  readIngressLabel,
} from "./labels/ingress.ts";
import { findRowError, type Labels } from "./labels/row.ts";
import { hostRedirectSchema } from "./redirect.ts";

export type BalancingPolicy = (typeof BALANCING_POLICIES)[number];
export type CompressionMode = (typeof COMPRESSION_MODES)[number];

export const ingressOptionsSchema = v.object({
  /** `auto`: HTTP when the client speaks first and it is HTTP/1. */
  protocol: v.picklist(INGRESS_PROTOCOLS),
  policy: v.picklist(BALANCING_POLICIES),
  /** Overrides `policy`. It is no value of that field, which older nodes could then not decode. */
  prefersLocal: v.exactOptional(v.literal(true)),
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
  /** The largest request body, which is buffered. 0: no body is buffered, or has a timeout. */
  bufferBodyBytes: v.exactOptional(count),
  /** Absent: `assets` on a domain, otherwise `off`. A node that drops it sends plain bytes. */
  compress: v.exactOptional(v.picklist(COMPRESSION_MODES)),
  /** The name of the config that browsers get when no task answers. */
  errorPage: v.exactOptional(shortText),
  /** How long a task may be silent after its HTTP/1 client has half-closed; 0: no limit. */
  halfCloseTimeoutMs: v.exactOptional(count),
  /** Present if a label of http-labels.ts has an effect. */
  http: v.exactOptional(httpOptionsSchema),
  redirects: v.exactOptional(v.array(hostRedirectSchema)),
  /** Requests reach a container from the proxy address, and not from its gateway. */
  usesProxyAddress: v.exactOptional(v.literal(true)),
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
    const row = findIngressRow(name);
    const error = row ? findRowError(row, name, labels[name]) : `unknown label ${name}`;
    if (error !== undefined) return fail(error);
  }
  const http = parseHttpOptions(labels);
  if (!http.ok) return http;
  const hasHttpOptions = Object.keys(http.value).length > 0;
  const options = { ...readOptions(labels), ...(hasHttpOptions && { http: http.value }) };
  // A domain always speaks HTTP, whatever the service's other ports do.
  const hasNoHttp = options.protocol === "tcp" && !("skein.domain" in labels);
  if (hasNoHttp && (options.compress ?? "off") !== "off") {
    return fail("label skein.protocol is tcp, but the label skein.http.compress needs http");
  }
  const readsRequests = (options.host ?? options.path ?? options.errorPage) !== undefined;
  if (!needsHttp(http.value) && !readsRequests && !options.bufferBodyBytes) return ok(options);
  if (options.protocol === "tcp") {
    return fail("label skein.protocol is tcp, but the labels below skein.http need http");
  }
  // The port speaks only HTTP: with `auto`, other bytes would pass these options by.
  return ok({ ...options, protocol: "http" });
}

function readOptions(labels: Labels): IngressOptions {
  const policy = readIngressLabel(labels, "skein.lb.policy");
  return {
    protocol: readIngressLabel(labels, "skein.protocol"),
    ...(policy === "prefer-local" ? { policy: "round-robin", prefersLocal: true } : { policy }),
    slowStartMs: readIngressLabel(labels, "skein.lb.slow-start"),
    ...omitUndefined({ stickyCookie: labels["skein.http.sticky"] }),
    proxyProtocol: "skein.lb.proxy-protocol" in labels,
    trustForwarded: labels["skein.http.trust-forwarded"] === "true",
    accessLog: readIngressLabel(labels, "skein.http.access-log"),
    answerWithinMs: readIngressLabel(labels, "skein.http.answer-within"),
    ...omitUndefined({
      host: labels["skein.http.host"]?.toLowerCase(),
      path: labels["skein.http.path"],
      certificates: readIngressLabel(labels, "skein.tls"),
      bufferBodyBytes: readIngressLabel(labels, "skein.http.buffer-body"),
      compress: readIngressLabel(labels, "skein.http.compress"),
      errorPage: labels["skein.http.error-page"],
    }),
  };
}
