/**
 * Decides how the leader gets and renews certificates by ACME (RFC 8555), one step at a time.
 * `next` returns a step, the shell performs it, and `finished` takes the result. An instance lasts
 * for one leadership. Whatever the next leader needs is in the store (records.ts).
 *
 * Invariants:
 *   A1. At most one order is in progress. No other is placed while a record has an order's URL.
 *   A2. An order's URL and key are stored before its challenge is accepted. Later steps follow from
 *       the order's status at the authority, so any leader can continue it.
 *   A3. The authority is not contacted for a host that has no address, or leads to another server.
 *   A4. A host has at most four failed orders in an hour. Let's Encrypt allows five.
 *   A5. A certificate in use is only ever replaced by a new one.
 *   A6. Let's Encrypt is never contacted for a reserved name, such as those in tests and documents.
 *   A7. A rehearsal takes no step: it has the original's account, orders and rate limits.
 */

import { type AcmeSettings, isLetsEncrypt } from "@skein/common/model/acme-settings";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { crc32 } from "@skein/common/wire/crc32";
import { isRehearsal } from "../store/rehearsal.ts";
import type { ClusterView } from "../store/view.ts";
import type {
  AcmeResult,
  AcmeStep,
  AcmeWait,
  AuthorityFailure,
  AuthorityRequest,
  HostCheck,
} from "./protocol.ts";
import {
  findNameConflict,
  getOrderSecretName,
  listAcmeHosts,
  listRecordedHosts,
  type OrderRecord,
  readAccountThumbprint,
  readCertificateRecord,
  readOrderRecord,
} from "./records.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** The pause after the first, second, third and any later failed order (A4). */
const RETRY_DELAYS_MS = [MINUTE_MS, 10 * MINUTE_MS, HOUR_MS, 6 * HOUR_MS] as const;
/** The longest pause that an authority's Retry-After can demand. */
const RETRY_AFTER_MS_MAX = 7 * 24 * HOUR_MS;
/** An order that is not finished after this long fails, so that other hosts get their turn. */
const ORDER_MS_MAX = 10 * MINUTE_MS;
/** Pause between two looks at an order. It grows with the order's age, up to `PAUSE_MS`. */
const POLL_MS = 500;
/** Pause after a failed write, and between the checks of a host that is not ready. */
const PAUSE_MS = 15_000;
/** The pause after a temporary failure doubles up to this. */
const OUTAGE_PAUSE_MS_MAX = 10 * MINUTE_MS;
/** The first checks are quick and may fail silently: the nodes may still be opening the port. */
const EARLY_CHECKS = 5;
const EARLY_CHECK_PAUSE_MS = 2000;
/** Refused steps of one order after which it fails. Until then, it is read again. */
const REFUSALS_MAX = 3;
/** Characters of another server's message that are stored. */
const REASON_LENGTH_MAX = 400;

/** RFC 2606, 6761, 6762 and 8375, and ICANN's name for private use. */
export const RESERVED_NAME =
  /(^|\.)(example|test|invalid|localhost|local|internal|arpa|example\.(com|net|org))$/;

const CHOOSE_AUTHORITY =
  "choose an authority with skein swarm update --acme-directory URL, " +
  "or name your own certificate in the label skein.tls";
const CHECK_AUTHORITY =
  "check that the managers can reach the authority, and the --acme options of skein swarm update";

export interface AcmeContext {
  readonly view: ClusterView;
  readonly settings: AcmeSettings;
  /** Milliseconds since 1970. Certificates expire by the wall clock. */
  readonly wall: number;
}

interface HostState {
  readonly checks: number;
  readonly nextAt: number;
}

export class CertificateOrders {
  /** The step that follows from the last result. */
  #queued: AcmeStep | undefined;
  readonly #hosts = new Map<string, HostState>();
  #pausedUntil = 0;
  #outages = 0;
  #refusals = 0;
  #settings = "";

  next(context: AcmeContext): AcmeStep | AcmeWait {
    const { view, wall } = context;
    this.#followSettings(context);
    const queued = this.#queued;
    this.#queued = undefined;
    if (isRehearsal(view)) return waitUntil(undefined); // A7
    if (queued !== undefined) return queued;
    if (wall < this.#pausedUntil) return { kind: "wait", until: this.#pausedUntil };
    const wanted = new Set(view.services.list().flatMap(listAcmeHosts));
    for (const host of this.#hosts.keys()) if (!wanted.has(host)) this.#hosts.delete(host);
    const hosts = [...new Set([...wanted, ...listRecordedHosts(view)])].toSorted();
    // The host that has waited longest goes first, so that slow checks starve no other host.
    const plans = hosts
      .toSorted((a, b) => this.#host(a).nextAt - this.#host(b).nextAt)
      .map((host) => (wanted.has(host) ? this.#plan(context, host) : planRemoval(context, host)));
    const due = plans.find(({ kind }) => kind === "remove-secret");
    const running = plans.find(({ kind }) => kind === "fetch-order"); // A1
    const step = due ?? running ?? plans.find(({ kind }) => kind !== "wait");
    const times = plans.flatMap((plan) => (plan.kind === "wait" ? (plan.until ?? []) : []));
    return step ?? { kind: "wait", until: times.length === 0 ? undefined : Math.min(...times) };
  }

  finished(context: AcmeContext, step: AcmeStep, result: AcmeResult): void {
    if (this.#followSettings(context)) return;
    if (step.kind === "check-host") {
      if (result.kind === "checked") this.#queued = this.#checked(context, step.host, result.check);
      else this.#pausedUntil = context.wall + PAUSE_MS;
    } else if (step.kind === "place-order" || "url" in step) {
      this.#queued = this.#answered(context, step, result);
    } else if (result.kind === "failed") this.#pausedUntil = context.wall + PAUSE_MS;
  }

  /** New settings may have removed the cause of a failure, so all pauses end. */
  #followSettings({ settings }: AcmeContext): boolean {
    const digest = digestSettings(settings);
    if (digest === this.#settings) return false;
    this.#settings = digest;
    this.#queued = undefined;
    this.#hosts.clear();
    this.#pausedUntil = 0;
    this.#outages = 0;
    return true;
  }

  #host(host: string): HostState {
    return this.#hosts.get(host) ?? { checks: 0, nextAt: 0 };
  }

  #plan(context: AcmeContext, host: string): AcmeStep | AcmeWait {
    const { view, settings, wall } = context;
    if (findNameConflict(view, host) !== undefined) return waitUntil(undefined);
    const certificate = readCertificateRecord(view, host);
    const isCurrent = certificate !== undefined && certificate.directory === settings.directory;
    if (isCurrent && wall < certificate.renewAt) {
      if (readOrderRecord(view, host) === undefined) return waitUntil(certificate.renewAt);
      return { kind: "remove-secret", name: getOrderSecretName(host) };
    }
    const obstacle = findObstacle(settings, host);
    if (obstacle !== undefined) {
      return saveError(context, host, obstacle, CHOOSE_AUTHORITY) ?? waitUntil(undefined);
    }
    const thumbprint = readAccountThumbprint(view);
    if (thumbprint === undefined) return { kind: "create-account" };
    const order = readOrder(context, host);
    if (order.url !== "") return { kind: "fetch-order", host, url: order.url };
    // The checks go on after an unchecked order, to notice when the DNS record is corrected.
    const at = Math.max(this.#host(host).nextAt, order.isUnchecked ? 0 : order.retryAt);
    return wall < at ? waitUntil(at) : { kind: "check-host", host, thumbprint };
  }

  #checked(context: AcmeContext, host: string, check: HostCheck): AcmeStep | undefined {
    const { wall } = context;
    const checks = check.verdict === "ok" ? 0 : this.#host(host).checks + 1;
    const isEarly = checks < EARLY_CHECKS;
    this.#hosts.set(host, { checks, nextAt: wall + (isEarly ? EARLY_CHECK_PAUSE_MS : PAUSE_MS) });
    if (check.verdict === "ok") return { kind: "place-order", host, isUnchecked: false };
    if (isEarly && check.verdict !== "no-address") return undefined;
    if (check.verdict !== "unreachable") {
      return saveError(context, host, check.reason, suggestDns(host)); // A3
    }
    // Behind NAT, a node often cannot reach its own public address, although the authority can.
    if (wall < readOrder(context, host).retryAt) return undefined;
    return { kind: "place-order", host, isUnchecked: true };
  }

  #answered(context: AcmeContext, step: AuthorityRequest, result: AcmeResult) {
    const { host } = step;
    const { wall } = context;
    if (result.kind === "failed") {
      if (result.isTemporary || !this.#mayBeOvertaken(step)) {
        return this.#failed(context, host, result);
      }
      this.#pausedUntil = wall + POLL_MS;
      return undefined;
    }
    // A successful read does not end an outage: the step after it may fail every time.
    if (!step.kind.startsWith("fetch-")) this.#outages = 0;
    if (result.kind === "placed") {
      this.#refusals = 0;
      const isUnchecked = step.kind === "place-order" && step.isUnchecked;
      const order = readOrder(context, host);
      // The error of an order stays until one succeeds. That of a check or an outage is over.
      const cleared = order.failures === 0 ? { error: "", remedy: "" } : {};
      const record = { ...order, ...cleared, url: result.url, placedAt: wall, isUnchecked };
      return { kind: "save-order", host, record } as const; // A2
    }
    const next = continueOrder(context, host, result);
    if (next !== undefined) return next;
    const ageMs = wall - readOrder(context, host).placedAt;
    if (ageMs > ORDER_MS_MAX) return failOrder(context, host, "the authority did not finish");
    this.#pausedUntil = wall + Math.min(PAUSE_MS, Math.max(POLL_MS, Math.floor(ageMs / 4)));
    return undefined;
  }

  /**
   * The previous leader's last request may arrive after this leader has read the order. The
   * authority then refuses the same step from this one, although the order is sound.
   */
  #mayBeOvertaken({ kind }: AuthorityRequest): boolean {
    if (kind !== "accept-challenge" && kind !== "finalize") return false;
    this.#refusals += 1;
    return this.#refusals < REFUSALS_MAX;
  }

  #failed(context: AcmeContext, host: string, failure: AuthorityFailure): AcmeStep | undefined {
    const { reason, isTemporary, retryAfterMs = 0 } = failure;
    const order = readOrder(context, host);
    const isOverdue = order.url !== "" && context.wall - order.placedAt > ORDER_MS_MAX;
    if (!isTemporary || isOverdue) return failOrder(context, host, reason, retryAfterMs);
    const pauseMs = Math.max(retryAfterMs, EARLY_CHECK_PAUSE_MS * 2 ** this.#outages);
    this.#outages += 1;
    this.#pausedUntil = context.wall + Math.min(pauseMs, OUTAGE_PAUSE_MS_MAX);
    // A single lost request is not worth a report.
    return this.#outages > 1 ? saveError(context, host, reason, CHECK_AUTHORITY) : undefined;
  }
}

/** The step that follows from the authority's response. Undefined while the authority works. */
function continueOrder(
  context: AcmeContext,
  host: string,
  result: AcmeResult,
): AcmeStep | undefined {
  if (result.kind === "certificate") return saveCertificate(context, host, result);
  if (result.kind === "order") {
    const { status, certificate, error } = result;
    if (status === "processing") return undefined;
    if (status === "ready") return { kind: "finalize", host, url: result.finalize };
    if (certificate !== undefined) return { kind: "download", host, url: certificate };
    // The reason for a failed validation is in the authorization.
    if (status === "pending" || (status === "invalid" && error === undefined)) {
      return { kind: "fetch-authorization", host, url: result.authorization };
    }
    return failOrder(context, host, error ?? `the order is ${status}`);
  }
  if (result.kind !== "authorization") return undefined;
  const { status, challenge, error } = result;
  if (status === "valid") return undefined;
  if (status !== "pending") return failOrder(context, host, error ?? `the validation is ${status}`);
  if (challenge === undefined) return failOrder(context, host, "HTTP-01 is not offered");
  if (challenge.status !== "pending") return undefined;
  return { kind: "accept-challenge", host, url: challenge.url };
}

/** The life counts from now, because authorities backdate certificates. */
function saveCertificate(
  context: AcmeContext,
  host: string,
  { chain, expiresAt }: { readonly chain: string; readonly expiresAt: number },
): AcmeStep {
  const { wall, settings } = context;
  if (expiresAt <= wall) {
    return failOrder(context, host, "the new certificate has expired by the leader's clock");
  }
  const renewAt = wall + Math.ceil(((expiresAt - wall) * 2) / 3);
  const record = { directory: settings.directory ?? "", renewAt, expiresAt };
  return { kind: "save-certificate", host, chain, record };
}

function failOrder(context: AcmeContext, host: string, reason: string, afterMs = 0): AcmeStep {
  const order = readOrder(context, host);
  const delayMs = RETRY_DELAYS_MS[order.failures] ?? RETRY_DELAYS_MS[3];
  const wasPlaced = order.url !== "";
  const isUnchecked = order.isUnchecked && wasPlaced && afterMs === 0;
  const unreachable = isUnchecked ? "the leader cannot reach it on port 80, and " : "";
  const record = {
    ...order,
    url: "",
    isUnchecked,
    failures: order.failures + 1,
    retryAt: context.wall + Math.max(delayMs, Math.min(afterMs, RETRY_AFTER_MS_MAX)),
    error: `${unreachable}the order failed: ${toLine(reason)}`,
    remedy: wasPlaced ? suggestDns(host) : "check the --acme options of skein swarm update",
  };
  return { kind: "save-order", host, record };
}

/** Returns undefined if the record has this error already. */
function saveError(
  context: AcmeContext,
  host: string,
  reason: string,
  remedy: string,
): AcmeStep | undefined {
  const order = readOrder(context, host);
  const error = toLine(reason);
  if (order.error === error) return undefined;
  return { kind: "save-order", host, record: { ...order, error, remedy } };
}

/** Records outlive their service, so that creating it again does not use up a rate limit. */
function planRemoval({ view, wall }: AcmeContext, host: string): AcmeStep | AcmeWait {
  const order = readOrderRecord(view, host);
  const name = order === undefined ? getCertificateSecretName(host) : getOrderSecretName(host);
  const until = order?.retryAt ?? readCertificateRecord(view, host)?.expiresAt ?? 0;
  const isAbandoned = order !== undefined && order.url !== "";
  return wall < until && !isAbandoned ? waitUntil(until) : { kind: "remove-secret", name };
}

function readOrder({ view, settings }: AcmeContext, host: string): OrderRecord {
  const digest = digestSettings(settings);
  const stored = readOrderRecord(view, host);
  if (stored?.settings === digest) return stored;
  const times = { placedAt: 0, retryAt: 0 };
  return {
    settings: digest,
    url: "",
    ...times,
    isUnchecked: false,
    failures: 0,
    error: "",
    remedy: "",
  };
}

function findObstacle({ directory }: AcmeSettings, host: string): string | undefined {
  if (directory === undefined) return "a local cluster has no default certificate authority";
  if (!isLetsEncrypt(directory) || !RESERVED_NAME.test(host)) return undefined;
  return "Let's Encrypt does not issue certificates for reserved names"; // A6
}

function suggestDns(host: string): string {
  return `point the DNS records of ${host} at this cluster's nodes, and open port 80 to them`;
}

function waitUntil(until: number | undefined): AcmeWait {
  return { kind: "wait", until };
}

function digestSettings({ directory, ca, email }: AcmeSettings): string {
  return crc32(Buffer.from(JSON.stringify([directory, ca, email]))).toString(16);
}

/** Another server wrote the text, and it ends up in terminals and alerts. */
function toLine(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]+/g, " ").slice(0, REASON_LENGTH_MAX);
}
