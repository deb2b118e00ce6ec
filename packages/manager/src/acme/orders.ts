/**
 * Decides how the leader gets and renews certificates by ACME (RFC 8555), one step at a time.
 * `next` returns a step, the shell performs it, and `finished` takes the result. An instance lasts
 * for one leadership. Whatever the next leader needs is in the store (records.ts).
 *
 * A refused read, including a 404, is repeated until the order's deadline, because one of the
 * authority's replicas may be behind.
 *
 * Invariants:
 *   A1. No order is placed while another is in its first ten minutes.
 *   A2. An order's URL and key are stored before its challenge is accepted. Later steps follow from
 *       the order's status at the authority, so any leader can continue it.
 *   A3. A failed self-check makes a host's orders rarer. By default, it does not prevent them.
 *   A4. A host has at most four failed orders in an hour, and in the long run one a day. Let's
 *       Encrypt allows five in an hour, and pauses a name that is 1,152 ahead of one a day.
 *   A5. A certificate in use is only ever replaced by a new one.
 *   A6. Let's Encrypt is never contacted for a reserved name, such as those in tests and documents.
 *   A7. A rehearsal takes no step: it has the original's account, orders and rate limits.
 *   A8. An order is marked as finalized before that is requested. It is then kept until its
 *       certificate is stored, or the authority has failed it or has long withheld the certificate.
 *   A9. A challenge is started again only if the authority's confirmation was lost.
 */

import { type AcmeSettings, isLetsEncrypt } from "@skein/common/model/acme-settings";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { getRemainingMs, isAhead } from "@skein/common/time";
import { isRehearsal } from "../store/rehearsal.ts";
import {
  CHECK_AUTHORITY,
  continueOrder,
  digestSettings,
  failOrder,
  getIdleMs,
  type HostOrder,
  isOverdue,
  ORDER_MS_MAX,
  OUTAGE_MS_MAX,
  RETRY_AFTER_MS_MAX,
  readOrder,
  saveError,
  saveOrder,
  suggestRemedy,
  suggestRoute,
} from "./order.ts";
import {
  type AcmeContext,
  type AcmeResult,
  type AcmeStep,
  type AcmeWait,
  type AuthorityFailure,
  type HostCheck,
  isAuthorityRequest,
  type OrderRequest,
} from "./protocol.ts";
import {
  findNameConflict,
  getOrderSecretName,
  listAcmeHosts,
  listRecordedHosts,
  readAccountThumbprint,
  readCertificateRecord,
  readOrderRecord,
  toSafeLine,
} from "./records.ts";
import { RenewalPolls } from "./renewal.ts";

const MINUTE_MS = 60_000;
/** Pause between two looks at an order. It grows while the order does not advance. */
const POLL_MS = 500;
/** Pause after a failed write, and between the checks of a host that is not ready. */
const PAUSE_MS = 15_000;
/** The pauses of an outage, and those between looks at an order, grow up to this. */
const PAUSE_MS_MAX = 10 * MINUTE_MS;
/** The first checks are quick and may fail silently: the nodes may still be opening the port. */
const EARLY_CHECKS = 5;
const EARLY_CHECK_PAUSE_MS = 2000;
/** Refused steps of one order, or looks at it after its deadline, after which it fails. */
const REFUSALS_MAX = 3;
/** Temporary failures in a row after which an order no longer names the old certificate. */
const REPLACEMENT_ATTEMPTS_MAX = 3;
/**
 * Hosts that may repeat orders after a failed check within `UNCHECKED_WINDOW_MS`. In that time,
 * Let's Encrypt allows an account 300 orders, and most must remain for the other hosts.
 */
const UNCHECKED_HOSTS_MAX = 30;
const UNCHECKED_WINDOW_MS = 180 * MINUTE_MS;

/** RFC 2606, 6761, 6762 and 8375, and ICANN's name for private use. */
export const RESERVED_NAME =
  /(^|\.)(example|test|invalid|localhost|local|internal|arpa|example\.(com|net|org))$/;

const CHOOSE_AUTHORITY =
  "choose an authority with skein swarm update --acme-directory URL, " +
  "or name your own certificate in the label skein.tls";

interface HostState {
  /** Self-checks that failed in a row. */
  checks: number;
  /** Steps of the order in progress that the authority refused. */
  refusals: number;
  /** Looks at that order since its deadline. */
  lateLooks: number;
  nextAt: number;
  hasOrderRecord: boolean;
  /** A write that failed. It is repeated unless the host's secrets have changed since. */
  unsaved: { readonly step: AcmeStep; readonly versions: string } | undefined;
}

/** A host's next step, and the time from which it is due. */
interface Plan {
  readonly step: AcmeStep;
  readonly at: number;
}

export class CertificateOrders {
  /** The step that follows from the last result. */
  #queued: AcmeStep | undefined;
  /** The versions of the host's secrets when the last result was taken. */
  #versions = "";
  readonly #hosts = new Map<string, HostState>();
  #renewals = new RenewalPolls();
  #pausedUntil = 0;
  #outages = 0;
  #settings = "";
  #lastWall = 0;

  next(context: AcmeContext): AcmeStep | AcmeWait {
    this.#followSettings(context);
    const queued = this.#queued;
    this.#queued = undefined;
    if (isRehearsal(context.view)) return { kind: "wait", until: undefined }; // A7
    const step = queued ?? this.#choose(context);
    if ("host" in step) this.#versions = readVersions(context, step.host);
    return step;
  }

  finished(context: AcmeContext, step: AcmeStep, result: AcmeResult): void {
    if (this.#followSettings(context)) return;
    if (step.kind === "fetch-renewal") {
      this.#queued = this.#renewals.answered(context, step.host, result);
    } else if (isAuthorityRequest(step)) {
      this.#queued = this.#answered(readOrder(context, step.host), step, result);
    } else if (step.kind === "create-account") {
      if (result.kind === "failed") this.#pausedUntil = context.wall + PAUSE_MS;
    } else if (result.kind === "checked") {
      this.#queued = this.#checked(readOrder(context, step.host), result.check);
    } else {
      const state = this.#host(step.host);
      const isUnsaved = result.kind === "failed" && "record" in step;
      state.unsaved = isUnsaved ? { step, versions: this.#versions } : undefined;
      if (result.kind === "failed") state.nextAt = Math.max(state.nextAt, context.wall + PAUSE_MS);
    }
  }

  /** New settings or a corrected clock may have removed the cause of a failure: all pauses end. */
  #followSettings({ settings, wall }: AcmeContext): boolean {
    const digest = digestSettings(settings);
    const isSetBack = isAhead(this.#lastWall, wall);
    this.#lastWall = wall;
    if (digest === this.#settings && !isSetBack) return false;
    this.#settings = digest;
    this.#queued = undefined;
    this.#hosts.clear();
    this.#renewals = new RenewalPolls();
    this.#pausedUntil = 0;
    this.#outages = 0;
    return true;
  }

  #host(host: string): HostState {
    const counts = { checks: 0, refusals: 0, lateLooks: 0 };
    const fresh = { ...counts, nextAt: 0, hasOrderRecord: false, unsaved: undefined };
    const state = this.#hosts.get(host) ?? fresh;
    this.#hosts.set(host, state);
    return state;
  }

  #choose(context: AcmeContext): AcmeStep | AcmeWait {
    const { view, wall } = context;
    const wanted = new Set(view.services.list().flatMap(listAcmeHosts));
    const hosts = new Set([...wanted, ...listRecordedHosts(view)]);
    for (const host of this.#hosts.keys()) {
      if (hosts.has(host)) continue;
      this.#hosts.delete(host);
      this.#renewals.forget(host);
    }
    const orders = [...hosts].toSorted().map((host) => readOrder(context, host));
    const placed = orders.flatMap(({ record }) => (record.url === "" ? [] : record.placedAt));
    const ends = placed.map((at) => (isAhead(at, wall) ? 0 : at + ORDER_MS_MAX));
    const busyUntil = Math.max(0, ...ends); // A1
    // The host that has waited longest goes first, so that slow checks starve no other host.
    const [first] = orders
      .flatMap((order) => this.#plan(order, wanted.has(order.host), busyUntil) ?? [])
      .toSorted((a, b) => a.at - b.at);
    if (first === undefined) return { kind: "wait", until: undefined };
    const until = Math.max(first.at, this.#pausedUntil);
    return wall < until ? { kind: "wait", until } : first.step;
  }

  #plan(order: HostOrder, isWanted: boolean, busyUntil: number): Plan | undefined {
    const { context, host, record } = order;
    const state = this.#host(host);
    const hasOrderRecord = readOrderRecord(context.view, host) !== undefined;
    // A user removes the record to order now.
    if (state.hasOrderRecord && !hasOrderRecord) state.nextAt = 0;
    state.hasOrderRecord = hasOrderRecord;
    const { nextAt, unsaved } = state;
    if (unsaved?.versions === readVersions(context, host))
      return { step: unsaved.step, at: nextAt };
    if (isWanted && findNameConflict(context.view, host) !== undefined) return undefined;
    const isStored = readCertificateRecord(context.view, host)?.order === record.url;
    if (record.url !== "" && isStored) return planRemoval(host, getOrderSecretName(host), nextAt);
    const hasAccount = readAccountThumbprint(context.view) !== undefined;
    if (record.url !== "" && hasAccount && (isWanted || record.finalizedAt > 0)) {
      return { step: { kind: "fetch-order", host, url: record.url }, at: nextAt }; // A8
    }
    return isWanted ? this.#planOrder(order, busyUntil) : planCleanup(order, nextAt);
  }

  #planOrder(order: HostOrder, busyUntil: number): Plan | undefined {
    const { context, host, record } = order;
    const { view, settings, wall } = context;
    const { nextAt, hasOrderRecord } = this.#host(host);
    const certificate = readCertificateRecord(view, host);
    const isCurrent = certificate !== undefined && certificate.directory === settings.directory;
    const renewAt = isCurrent ? certificate.renewAt : 0;
    if (wall < renewAt && hasOrderRecord)
      return planRemoval(host, getOrderSecretName(host), nextAt);
    const obstacle = findObstacle(settings, host);
    if (obstacle !== undefined) {
      const step = saveError(order, obstacle, CHOOSE_AUTHORITY);
      return step === undefined ? undefined : { step, at: Math.max(renewAt, nextAt) };
    }
    const thumbprint = readAccountThumbprint(view);
    if (thumbprint === undefined) return { step: { kind: "create-account" }, at: renewAt };
    if (isCurrent) {
      const at = this.#renewals.dueAt(host, certificate);
      if (Math.max(at, wall) < renewAt) return { step: { kind: "fetch-renewal", host }, at };
    }
    // The checks go on after an unchecked order, to notice when the DNS record is corrected.
    const at = Math.max(renewAt, nextAt, busyUntil, record.isUnchecked ? 0 : record.retryAt);
    return { step: { kind: "check-host", host, thumbprint }, at };
  }

  #checked(order: HostOrder, check: HostCheck): AcmeStep | undefined {
    const { context, host, record } = order;
    const { view, settings, wall } = context;
    const state = this.#host(host);
    state.checks = check.verdict === "ok" ? 0 : state.checks + 1;
    const isEarly = state.checks < EARLY_CHECKS;
    state.nextAt = wall + (isEarly ? EARLY_CHECK_PAUSE_MS : PAUSE_MS);
    const certificate = readCertificateRecord(view, host);
    const finding = getFinding(check);
    const isForbidden = settings.isCheckRequired === true && finding !== "";
    // Behind NAT or split DNS, the authority often reaches a host that the leader does not (A3).
    if (check.verdict === "ok" || (!isEarly && !isForbidden && mayOrderUnchecked(order))) {
      const isCurrent = certificate !== undefined && certificate.directory === settings.directory;
      // The reference to the old certificate may be what causes the authority's errors.
      const isReplacement =
        isCurrent && wall < certificate.expiresAt && this.#outages < REPLACEMENT_ATTEMPTS_MAX;
      return { kind: "place-order", host, check, isReplacement };
    }
    const isUrgent = check.verdict === "no-address" && certificate === undefined;
    if ((isEarly && !isUrgent) || finding === record.finding) return undefined;
    return saveOrder(order, { finding, remedy: record.remedy || suggestRoute(host) });
  }

  #answered(stored: HostOrder, step: OrderRequest, result: AcmeResult): AcmeStep | undefined {
    if (step.kind === "place-order") return this.#placed(stored, step.check, result);
    // A user has removed the record meanwhile, and with it the key.
    if (stored.record.url === "") return undefined;
    if (result.kind === "failed" && !isUnderWay(result)) {
      return result.isTemporary || result.status === 429
        ? this.#postpone(stored, result)
        : this.#refused(stored, step, result);
    }
    // A successful read does not end an outage: the step after it may fail every time.
    if (!step.kind.startsWith("fetch-")) this.#outages = 0;
    if (step.kind === "accept-challenge") {
      this.#host(step.host).nextAt = stored.context.wall + getPollMs(0, result);
      return saveOrder(stored, { startedAt: stored.context.wall }); // A9
    }
    const error = result.kind === "authorization" ? result.error : undefined;
    if (step.orderError !== undefined && result.kind === "authorization") {
      // A replica that is behind does not have the reason yet.
      const isBehind = result.status === "pending" && error === undefined;
      if (isBehind) return this.#refused(stored, step, { reason: step.orderError.reason });
      return failOrder(stored, error ?? step.orderError);
    }
    const next = continueOrder(stored, result);
    if (next !== undefined) return next;
    const problem = error ?? { reason: "the authority did not finish" };
    if (this.#hasTimedOut(stored)) return failOrder(stored, problem);
    this.#host(step.host).nextAt = stored.context.wall + getPollMs(getIdleMs(stored), result);
    if (error === undefined && getIdleMs(stored) <= ORDER_MS_MAX) return undefined;
    return saveError(stored, problem.reason, suggestRemedy(step.host, problem));
  }

  #placed(stored: HostOrder, check: HostCheck, result: AcmeResult): AcmeStep | undefined {
    const { context, host } = stored;
    const order = { ...stored, record: { ...stored.record, finding: getFinding(check) } };
    if (result.kind === "failed") {
      if (result.isTemporary) return this.#postpone(order, result);
      return failOrder(order, result, result.retryAfterMs);
    }
    if (result.kind !== "placed") return undefined;
    this.#outages = 0;
    // Such an order would count as done, and be placed again without a pause.
    if (result.url === readCertificateRecord(context.view, host)?.order) {
      return failOrder(order, { reason: "the authority returned the previous order" });
    }
    Object.assign(this.#host(host), { refusals: 0, lateLooks: 0, nextAt: 0 });
    // The error of an order stays until one succeeds. That of an outage is over.
    const cleared = order.record.failures === 0 ? { error: "", remedy: "" } : {};
    const times = { placedAt: context.wall, startedAt: 0, finalizedAt: 0 };
    const isUnchecked = check.verdict !== "ok";
    return saveOrder(order, { ...cleared, ...times, isUnchecked, url: result.url }); // A2
  }

  /** The order may be late only because no leader has worked on it, so one look is not enough. */
  #hasTimedOut(order: HostOrder): boolean {
    const state = this.#host(order.host);
    state.lateLooks = isOverdue(order) ? state.lateLooks + 1 : 0;
    return state.lateLooks >= REFUSALS_MAX;
  }

  /**
   * A refusal does not prove that the order has failed. A read may have met a replica that is
   * behind, and a late request of the previous leader may have done the same step.
   */
  #refused(
    order: HostOrder,
    step: Exclude<OrderRequest, { kind: "place-order" }>,
    failure: Pick<AuthorityFailure, "reason" | "type" | "status">,
  ): AcmeStep | undefined {
    const state = this.#host(order.host);
    const isChange = step.kind === "accept-challenge" || step.kind === "finalize";
    if ((isChange && failure.status !== 404) || step.orderError !== undefined) state.refusals += 1;
    state.nextAt = order.context.wall + getPollMs(getIdleMs(order), {});
    if (state.refusals >= REFUSALS_MAX || this.#hasTimedOut(order)) {
      return failOrder(order, step.orderError ?? failure);
    }
    if (getIdleMs(order) < MINUTE_MS) return undefined;
    return saveError(order, failure.reason, CHECK_AUTHORITY);
  }

  /** The authority has an outage, or asks for a pause. The order has not failed. */
  #postpone(order: HostOrder, failure: AcmeResult & AuthorityFailure): AcmeStep | undefined {
    const { context, host, record } = order;
    if (record.url !== "" && getIdleMs(order) > OUTAGE_MS_MAX) return failOrder(order, failure);
    const askedMs = Math.min(failure.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);
    const ownMs = Math.min(EARLY_CHECK_PAUSE_MS * 2 ** this.#outages, PAUSE_MS_MAX);
    this.#outages += 1;
    this.#pausedUntil = context.wall + Math.min(Math.max(askedMs, ownMs), PAUSE_MS_MAX);
    const pollMs = record.url === "" ? 0 : getPollMs(getIdleMs(order), {});
    this.#host(host).nextAt = context.wall + Math.max(askedMs, ownMs, pollMs);
    // A single lost request is not worth a report.
    if (this.#outages === 1 && askedMs <= MINUTE_MS) return undefined;
    return saveError(order, failure.reason, suggestRemedy(host, failure));
  }
}

/** True if the step was refused because the authority has begun it already. */
function isUnderWay({ status, type }: AuthorityFailure): boolean {
  return status === 409 || type === "orderNotReady";
}

function getPollMs(idleMs: number, { retryAfterMs = 0 }: { retryAfterMs?: number }): number {
  const ownMs = Math.min(Math.floor(idleMs / 4), idleMs < 2 * ORDER_MS_MAX ? PAUSE_MS : idleMs);
  return Math.min(PAUSE_MS_MAX, Math.max(POLL_MS, ownMs, retryAfterMs));
}

/** No response is no finding: behind NAT, a node often cannot reach its own public address. */
function getFinding(check: HostCheck): string {
  return check.verdict === "ok" || check.verdict === "unreachable" ? "" : toSafeLine(check.reason);
}

function mayOrderUnchecked({ context, host, record }: HostOrder): boolean {
  const { view, wall } = context;
  if (record.failures === 0) return true;
  if (wall < record.retryAt) return false;
  const recent = [...new Set(listRecordedHosts(view))].filter((other) => {
    const { isUnchecked = false, placedAt = 0 } = readOrderRecord(view, other) ?? {};
    return other !== host && isUnchecked && getRemainingMs(placedAt, UNCHECKED_WINDOW_MS, wall) > 0;
  });
  return recent.length < UNCHECKED_HOSTS_MAX;
}

/** Records outlive their service, so that creating it again does not use up a rate limit. */
function planCleanup({ context, host }: HostOrder, nextAt: number): Plan {
  const order = readOrderRecord(context.view, host);
  const name = order === undefined ? getCertificateSecretName(host) : getOrderSecretName(host);
  const until = order?.retryAt ?? readCertificateRecord(context.view, host)?.expiresAt ?? 0;
  const isAbandoned = order !== undefined && order.url !== "";
  return planRemoval(host, name, Math.max(nextAt, isAbandoned ? 0 : until));
}

function planRemoval(host: string, name: string, at: number): Plan {
  return { step: { kind: "remove-secret", host, name }, at };
}

function readVersions({ view }: AcmeContext, host: string): string {
  const names = [getOrderSecretName(host), getCertificateSecretName(host)];
  return names.map((name) => view.secretByName(name)?.version).join();
}

function findObstacle({ directory }: AcmeSettings, host: string): string | undefined {
  if (directory === undefined) return "a local cluster has no default certificate authority";
  if (!isLetsEncrypt(directory) || !RESERVED_NAME.test(host)) return undefined;
  return "Let's Encrypt does not issue certificates for reserved names"; // A6
}
