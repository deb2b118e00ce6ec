/** One host's order: the step that follows from each response, its deadlines and its failure. */

import type { AcmeSettings } from "@skein/common/model/acme-settings";
import { ACME_CHALLENGE_PATH } from "@skein/common/model/domain";
import { isAhead } from "@skein/common/time";
import { crc32 } from "@skein/common/wire/crc32";
import type { AcmeContext, AcmeResult, AcmeStep, AuthorityProblem } from "./protocol.ts";
import {
  getOrderSecretName,
  type OrderRecord,
  readCertificateRecord,
  readOrderRecord,
  toSafeLine,
} from "./records.ts";
import { createCertificateRecord, getLifetimeMs } from "./renewal.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** The pause after the first, second, third and any later failed order (A4). */
const RETRY_DELAYS_MS = [MINUTE_MS, 10 * MINUTE_MS, HOUR_MS, 6 * HOUR_MS] as const;
/** After this many failed orders in a row, the pause is a day (A4). */
const FREQUENT_FAILURES_MAX = 30;
/** The longest pause that an authority's Retry-After can demand. */
export const RETRY_AFTER_MS_MAX = 7 * DAY_MS;
/** An order that has not been validated after this long fails. */
export const ORDER_MS_MAX = 10 * MINUTE_MS;
/** How long a finalized order may take. Let's Encrypt allows a name a certificate per 34 hours. */
const FINALIZED_MS_MAX = 36 * HOUR_MS;
/** How long an order is kept through an outage. Let's Encrypt's orders expire after that. */
export const OUTAGE_MS_MAX = 7 * DAY_MS;

export const CHECK_AUTHORITY =
  "check that the managers can reach the authority, and the --acme options of skein swarm update";

/** An order's record, with what is needed to decide on it. */
export interface HostOrder {
  readonly context: AcmeContext;
  readonly host: string;
  readonly record: OrderRecord;
}

export function readOrder(context: AcmeContext, host: string): HostOrder {
  const settings = digestSettings(context.settings);
  const directory = context.settings.directory ?? "";
  const stored = readOrderRecord(context.view, host);
  const writtenAt = context.view.secretByName(getOrderSecretName(host))?.updatedAt ?? 0;
  if (stored?.settings === settings && !isAhead(writtenAt, context.wall)) {
    return { context, host, record: { ...stored, directory } };
  }
  // New settings and a corrected clock end all pauses. Only a new authority ends the order (A8).
  const none = { url: "", placedAt: 0, startedAt: 0, finalizedAt: 0, finding: "" };
  const progress = directory !== "" && stored?.directory === directory ? stored : none;
  const attempts = { isUnchecked: false, failures: 0, retryAt: 0, error: "", remedy: "" };
  return { context, host, record: { ...progress, settings, directory, ...attempts } };
}

export function digestSettings({ directory, ca, email }: AcmeSettings): string {
  return crc32(Buffer.from(JSON.stringify([directory, ca, email]))).toString(16);
}

export function saveOrder({ host, record }: HostOrder, change: Partial<OrderRecord>): AcmeStep {
  return { kind: "save-order", host, record: { ...record, ...change } };
}

/** The time since the order last advanced. */
export function getIdleMs({ context, record }: HostOrder): number {
  const advancedAt = Math.max(record.placedAt, record.startedAt, record.finalizedAt);
  return context.wall - (isAhead(advancedAt, context.wall) ? 0 : advancedAt);
}

export function isOverdue(order: HostOrder): boolean {
  const finalizedMs = Math.min(FINALIZED_MS_MAX, getPartOfLifetimeMs(order, 6));
  const allowedMs = order.record.finalizedAt === 0 ? 0 : finalizedMs; // A8
  return getIdleMs(order) > Math.max(ORDER_MS_MAX, allowedMs);
}

/** A part of the lifetime of the certificate in use. Without one, there is no bound. */
function getPartOfLifetimeMs({ context, host }: HostOrder, divisor: number): number {
  const certificate = readCertificateRecord(context.view, host);
  const isValid = certificate !== undefined && context.wall < certificate.expiresAt;
  return isValid ? Math.floor(getLifetimeMs(certificate) / divisor) : Number.POSITIVE_INFINITY;
}

/** The step that follows from what the authority shows. Undefined while the authority works. */
export function continueOrder(order: HostOrder, result: AcmeResult): AcmeStep | undefined {
  const { context, host, record } = order;
  if (result.kind === "order") return followStatus(order, result);
  if (result.kind === "authorization") return followAuthorization(order, result);
  if (result.kind === "wrong-certificate") {
    return failOrder(order, { reason: "the authority sent no certificate for this host and key" });
  }
  if (result.kind !== "certificate") return undefined;
  if (result.expiresAt <= context.wall) {
    return failOrder(order, { reason: "the new certificate has expired by the leader's clock" });
  }
  const certificate = createCertificateRecord(context, record.url, result.expiresAt);
  return { kind: "save-certificate", host, chain: result.chain, record: certificate };
}

function followStatus(
  order: HostOrder,
  result: Extract<AcmeResult, { kind: "order" }>,
): AcmeStep | undefined {
  const { context, host, record } = order;
  const { status, authorization, certificate } = result;
  if (status === "ready" || status === "processing" || status === "valid") {
    if (record.finalizedAt === 0) return saveOrder(order, { finalizedAt: context.wall }); // A8
    if (status === "ready") return { kind: "finalize", host, url: result.finalize };
    return certificate === undefined ? undefined : { kind: "download", host, url: certificate };
  }
  const orderError = result.error ?? { reason: `the order is ${status}` };
  if (authorization === undefined) return failOrder(order, orderError);
  const step = { kind: "fetch-authorization", host, url: authorization } as const;
  return status === "pending" ? step : { ...step, orderError };
}

function followAuthorization(
  order: HostOrder,
  { status, challenge, error }: Extract<AcmeResult, { kind: "authorization" }>,
): AcmeStep | undefined {
  if (status === "valid") return undefined;
  if (status !== "pending") {
    return failOrder(order, error ?? { reason: `the validation is ${status}` });
  }
  if (challenge === undefined) return failOrder(order, { reason: "HTTP-01 is not offered" });
  // Let's Encrypt shows a challenge as pending while it validates (A9).
  if (challenge.status === "pending" && order.record.startedAt === 0) {
    return { kind: "accept-challenge", host: order.host, url: challenge.url };
  }
  // An authority that will try again shows "processing" (RFC 8555, 8.2).
  const hasFailed = error !== undefined && challenge.status !== "processing";
  return hasFailed ? failOrder(order, error) : undefined;
}

export function failOrder(order: HostOrder, problem: AuthorityProblem, afterMs = 0): AcmeStep {
  const { context, host, record } = order;
  // A passing self-check ends the pause only if the order failed for what the check tests.
  const isUnchecked = record.isUnchecked && record.url !== "" && afterMs === 0;
  const isUnreachable = isUnchecked && record.finding === "";
  const prefix = isUnreachable ? "the leader cannot reach it on port 80, and " : "";
  // An order that came early does not bring the later ones forward (A4).
  const dueAt = Math.max(context.wall, record.retryAt) + getRetryDelayMs(order);
  return saveOrder(order, {
    url: "",
    isUnchecked,
    failures: record.failures + 1,
    retryAt: Math.max(dueAt, context.wall + Math.min(afterMs, RETRY_AFTER_MS_MAX)),
    error: `${prefix}the order failed: ${toSafeLine(problem.reason)}`,
    remedy: suggestRemedy(host, problem),
  });
}

function getRetryDelayMs(order: HostOrder): number {
  const { failures, finding } = order.record;
  const usualMs = RETRY_DELAYS_MS[failures + (finding === "" ? 0 : 1)] ?? RETRY_DELAYS_MS[3]; // A3
  const delayMs = failures < FREQUENT_FAILURES_MAX ? usualMs : DAY_MS;
  // A short-lived certificate gets as many attempts before it expires as a long-lived one.
  return Math.min(delayMs, Math.max(HOUR_MS, getPartOfLifetimeMs(order, 96)));
}

/** Reports a problem that does not end the order. Undefined if the record has it already. */
export function saveError(order: HostOrder, reason: string, remedy: string): AcmeStep | undefined {
  const error = toSafeLine(reason);
  return order.record.error === error ? undefined : saveOrder(order, { error, remedy });
}

export function suggestRemedy(host: string, { type = "" }: AuthorityProblem): string {
  if (/^(connection|dns|incorrectResponse|tls|unauthorized)$/.test(type)) return suggestRoute(host);
  if (type === "caa") return `allow the authority in the CAA records of ${host}`;
  if (type === "rateLimited") return "wait: Skein tries again when the authority's limit allows it";
  return CHECK_AUTHORITY;
}

export function suggestRoute(host: string): string {
  const url = `http://${host}${ACME_CHALLENGE_PATH}`;
  return `make ${url} reach this cluster: check the DNS records, port 80 and any proxy in front`;
}
