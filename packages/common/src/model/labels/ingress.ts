/**
 * The ingress's rows in the table of labels. `apply` reads them, so what a released row accepts is
 * frozen. A new label below `skein.http` or `skein.lb` belongs here, and needs a feature.
 */
import { parseAllowList } from "../allow-list.ts";
import { parsePasswordPaths } from "../password-paths.ts";
import { parseRedirectLabel } from "../redirect.ts";
import { type LabelRow, type Labels, readRowValue, type ValueOrDefault } from "./row.ts";
import {
  INGRESS_DURATION,
  matching,
  oneOf,
  parseBodySize,
  parseCertificateNames,
  parseHeaderValue,
  SECRET_NAME_IN_LABEL,
  SWITCH,
} from "./values.ts";

export const INGRESS_PROTOCOLS = ["auto", "http", "tcp"] as const;
export const BALANCING_POLICIES = [
  "round-robin",
  "least-connections",
  "power-of-two",
  "source-hash",
] as const;
export const ACCESS_LOG_FORMATS = ["combined", "json", "off"] as const;
export const COMPRESSION_MODES = ["assets", "all", "off"] as const;

export const RESPONSE_HEADER_PREFIX = "skein.http.response-header.";

export const INGRESS_LABELS = {
  "skein.protocol": { on: "service", parse: oneOf(...INGRESS_PROTOCOLS), default: "auto" },
  "skein.tls": {
    on: "service",
    parse: parseCertificateNames,
    secrets: "certificate",
    protects: "TLS",
  },
  "skein.lb.policy": {
    on: "service",
    parse: oneOf(...BALANCING_POLICIES, "prefer-local"),
    default: "round-robin",
    valueNeeds: new Map([["prefer-local", "preferLocal"]] as const),
  },
  "skein.lb.slow-start": { on: "service", ...INGRESS_DURATION, default: "0s" },
  "skein.lb.proxy-protocol": { on: "service", parse: oneOf("v2") },
  "skein.lb.allow": {
    on: "service",
    parse: parseAllowList,
    needs: "allowLists",
    restricts: "allow",
    protects: "allow list",
  },
  "skein.http.host": {
    on: "service",
    parse: matching(
      /^(\*\.)?[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/i,
      'a host name, or "*." and a domain',
    ),
  },
  "skein.http.path": {
    on: "service",
    parse: matching(/^\/[\x21-\x7e]{0,255}$/, 'a path that begins with "/"'),
    store: (text) => text.replaceAll("\\,", ","),
  },
  "skein.http.sticky": { on: "service", parse: matching(/^[\w-]{1,64}$/, "the name of a cookie") },
  "skein.http.trust-forwarded": { on: "service", ...SWITCH },
  "skein.http.answer-within": { on: "service", ...INGRESS_DURATION, default: "60s" },
  "skein.http.access-log": {
    on: "service",
    parse: oneOf(...ACCESS_LOG_FORMATS),
    default: "combined",
  },
  "skein.http.buffer-body": { on: "service", parse: parseBodySize, needs: "realPrograms" },
  "skein.http.compress": {
    on: "service",
    parse: oneOf(...COMPRESSION_MODES),
    needs: "compression",
  },
  "skein.http.strip-prefix": {
    on: "service",
    parse: matching(/^(true|false)$/, "true or false: the prefix is that of skein.http.path"),
    default: "false",
    needs: "httpLabels",
  },
  [RESPONSE_HEADER_PREFIX]: { on: "service", parse: parseHeaderValue, needs: "httpLabels" },
  "skein.http.basic-auth": {
    on: "service",
    parse: matching(SECRET_NAME_IN_LABEL, "the name of a secret with an htpasswd file"),
    needs: "httpLabels",
    secrets: "passwords",
    restricts: "basicAuth",
    protects: "password",
  },
  "skein.http.basic-auth.paths": {
    on: "service",
    parse: parsePasswordPaths,
    needs: "basicAuthPaths",
    protects: "password",
    partOf: "skein.http.basic-auth",
    isList: true,
  },
  "skein.http.error-page": {
    on: "service",
    parse: matching(SECRET_NAME_IN_LABEL, "the name of a config with an HTML page"),
    needs: "errorPage",
    configs: "errorPage",
  },
  "skein.http.proxy-address": {
    on: "service",
    parse: oneOf("private", "link-local"),
    needs: "realPrograms",
  },
  "skein.http.redirect": { on: "service", parse: parseRedirectLabel, needs: "httpLabels" },
} as const satisfies Record<string, LabelRow>;

type Table = typeof INGRESS_LABELS;
const ROWS = new Map<string, LabelRow>(Object.entries(INGRESS_LABELS));

export function findIngressRow(name: string): LabelRow | undefined {
  return ROWS.get(name.startsWith(RESPONSE_HEADER_PREFIX) ? RESPONSE_HEADER_PREFIX : name);
}

export function readIngressLabel<Name extends keyof Table>(
  labels: Labels,
  name: Name,
): ValueOrDefault<Table[Name]> {
  return readRowValue(INGRESS_LABELS[name], labels[name]);
}
