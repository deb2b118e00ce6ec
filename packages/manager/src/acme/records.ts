/**
 * What ACME keeps in the store. Each record is a secret: its key is the sealed value, and the rest
 * is in labels, so that every manager can read it without the store key.
 */
import { CERTIFICATE_SECRET_PREFIX, getCertificateSecretName } from "@skein/common/model/domain";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import { awaitsPorts } from "../store/ports.ts";
import type { ClusterView } from "../store/view.ts";

type Labels = Readonly<Record<string, string>>;
type ReadField = (field: string) => string | undefined;

export const ACCOUNT_SECRET_NAME = "skein.acme.account";
const ORDER_SECRET_PREFIX = "skein.acme.order.";
const LABEL_PREFIX = "skein.acme.";
/** Marks the secrets that the leader wrote. It never changes or removes any other. */
const OWNER_LABEL = `${LABEL_PREFIX}managed`;
/** Characters of another server's message that are stored. It may end in a long link. */
const REASON_LENGTH_MAX = 800;

/** Times are milliseconds since 1970. */
export interface CertificateRecord {
  readonly directory: string;
  /** The URL of the order that it came from, or "". */
  readonly order: string;
  /** When the leader got it. The lifetime counts from here, because authorities backdate. */
  readonly issuedAt: number;
  readonly renewAt: number;
  readonly expiresAt: number;
  /** True if `renewAt` follows the authority's renewal information. */
  readonly isSuggested: boolean;
  /** The URL of the authority's explanation for that, or "". */
  readonly explanation: string;
}

/** The attempts to get a host's next certificate. Its value is that certificate's key. */
export interface OrderRecord {
  /** A digest of the settings. After they change, earlier failures no longer count. */
  readonly settings: string;
  readonly directory: string;
  /** The order in progress at the authority, or "". */
  readonly url: string;
  /** When the last order was placed. */
  readonly placedAt: number;
  /** When the authority confirmed the start of its challenge, or 0. */
  readonly startedAt: number;
  /** From this time on, the authority may have issued its certificate. 0 before that. */
  readonly finalizedAt: number;
  /** True if the self-check did not pass before the last order. */
  readonly isUnchecked: boolean;
  /** What the last self-check found wrong. "" if it passed, or got no response. */
  readonly finding: string;
  /** Orders that failed in a row. */
  readonly failures: number;
  readonly retryAt: number;
  /** Why the host has no new certificate, or "". */
  readonly error: string;
  readonly remedy: string;
}

export function getOrderSecretName(host: string): string {
  return `${ORDER_SECRET_PREFIX}${host}`;
}

/** The hosts of a service whose certificates the cluster orders. */
export function listAcmeHosts(service: Service): readonly string[] {
  const { spec, removed } = service;
  const isWanted = !removed && !awaitsPorts(service) && spec.labels["skein.tls"] === undefined;
  return isWanted ? (spec.domain?.hosts ?? []) : [];
}

/** The hosts that have a certificate or an order in the store, whether or not they are in use. */
export function listRecordedHosts(view: ClusterView): readonly string[] {
  return view.secrets.list().flatMap((secret) => {
    const { name } = secret.spec;
    const prefix = [CERTIFICATE_SECRET_PREFIX, ORDER_SECRET_PREFIX].find((each) =>
      name.startsWith(each),
    );
    return prefix === undefined || !isOwned(secret) ? [] : [name.slice(prefix.length)];
  });
}

/** Finds a user's secret that has a name which the leader needs for this host. */
export function findNameConflict(view: ClusterView, host: string): string | undefined {
  return [ACCOUNT_SECRET_NAME, getOrderSecretName(host), getCertificateSecretName(host)].find(
    (name) => view.secretByName(name) !== undefined && readFields(view, name) === undefined,
  );
}

/** The digest of the account's public key. A node needs nothing else to answer a challenge. */
export function readAccountThumbprint(view: ClusterView): string | undefined {
  return readFields(view, ACCOUNT_SECRET_NAME)?.("thumbprint");
}

export function formatAccountLabels(thumbprint: string): Labels {
  return toLabels({ thumbprint });
}

export function readCertificateRecord(
  view: ClusterView,
  host: string,
): CertificateRecord | undefined {
  const read = readFields(view, getCertificateSecretName(host));
  if (read === undefined) return undefined;
  const [renewAt, expiresAt] = [readCount(read("renew-at")), readCount(read("expires-at"))];
  return {
    directory: read("directory") ?? "",
    order: read("order") ?? "",
    // Releases up to 0.2.0 do not store this. They renew when a third of the lifetime is left.
    issuedAt: readCount(read("issued-at")) || Math.max(0, expiresAt - 3 * (expiresAt - renewAt)),
    renewAt,
    expiresAt,
    isSuggested: read("suggested") === "true",
    explanation: read("explanation") ?? "",
  };
}

export function formatCertificateLabels(record: CertificateRecord): Labels {
  return toLabels({
    directory: record.directory,
    order: record.order,
    "issued-at": String(record.issuedAt),
    "renew-at": String(record.renewAt),
    "expires-at": String(record.expiresAt),
    suggested: String(record.isSuggested),
    explanation: record.explanation,
  });
}

export function readOrderRecord(view: ClusterView, host: string): OrderRecord | undefined {
  const read = readFields(view, getOrderSecretName(host));
  if (read === undefined) return undefined;
  return {
    settings: read("settings") ?? "",
    directory: read("directory") ?? "",
    url: read("url") ?? "",
    placedAt: readCount(read("placed-at")),
    startedAt: readCount(read("started-at")),
    finalizedAt: readCount(read("finalized-at")),
    isUnchecked: read("unchecked") === "true",
    finding: read("finding") ?? "",
    failures: readCount(read("failures")),
    retryAt: readCount(read("retry-at")),
    error: read("error") ?? "",
    remedy: read("remedy") ?? "",
  };
}

export function formatOrderLabels(record: OrderRecord): Labels {
  return toLabels({
    settings: record.settings,
    directory: record.directory,
    ...(record.url === "" ? {} : { url: record.url }),
    "placed-at": String(record.placedAt),
    "started-at": String(record.startedAt),
    "finalized-at": String(record.finalizedAt),
    unchecked: String(record.isUnchecked),
    finding: record.finding,
    failures: String(record.failures),
    "retry-at": String(record.retryAt),
    error: record.error,
    remedy: record.remedy,
  });
}

/** Makes another server's text safe for labels, terminals and alerts. */
export function toSafeLine(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]+/g, " ").slice(0, REASON_LENGTH_MAX);
}

function readFields(view: ClusterView, name: string): ReadField | undefined {
  const secret = view.secretByName(name);
  if (secret === undefined || !isOwned(secret)) return undefined;
  return (field) => secret.spec.labels[`${LABEL_PREFIX}${field}`];
}

function toLabels(fields: Labels): Labels {
  const labels = Object.entries(fields).map(([key, value]) => [`${LABEL_PREFIX}${key}`, value]);
  return { [OWNER_LABEL]: "true", ...Object.fromEntries(labels) };
}

function isOwned({ spec }: Secret): boolean {
  return spec.labels[OWNER_LABEL] === "true";
}

/** A user can edit labels. What is not a time or count reads as 0. */
function readCount(text = ""): number {
  return /^\d{1,15}$/.test(text) ? Number(text) : 0;
}
