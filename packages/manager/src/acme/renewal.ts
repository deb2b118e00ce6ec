/**
 * Decides when a certificate is renewed: at a random time in the window that the authority suggests
 * (RFC 9773), or else after a fixed part of its lifetime. Only that time is stored, and only when
 * it changes. A new leader asks once for each certificate.
 */
import type { AcmeContext, AcmeResult, AcmeStep } from "./protocol.ts";
import { type CertificateRecord, readCertificateRecord, toSafeLine } from "./records.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** A shorter lifetime is renewed at half, as Let's Encrypt recommends. */
const SHORT_LIFETIME_MS = 10 * 24 * HOUR_MS;
/** The pause between two requests for a certificate, if the authority names none. */
const POLL_MS = 6 * HOUR_MS;
/** The longest such pause. The shortest is a minute. */
const POLL_MS_MAX = 24 * HOUR_MS;
/** Temporary failures in a row that are retried within minutes. */
const QUICK_RETRIES_MAX = 3;
/** Pause between the requests for different certificates, which leaves time for orders. */
const SPACING_MS = 1000;

export function getLifetimeMs({ issuedAt, expiresAt }: CertificateRecord): number {
  return expiresAt - issuedAt;
}

export function createCertificateRecord(
  { settings, wall }: AcmeContext,
  order: string,
  expiresAt: number,
): CertificateRecord {
  const lifetimeMs = expiresAt - wall;
  const isShort = lifetimeMs < SHORT_LIFETIME_MS;
  const renewAt = wall + Math.ceil(isShort ? lifetimeMs / 2 : (lifetimeMs * 2) / 3);
  const times = { issuedAt: wall, renewAt, expiresAt };
  const directory = settings.directory ?? "";
  return { directory, order, ...times, isSuggested: false, explanation: "" };
}

interface Poll {
  /** Identifies the certificate that was asked about. */
  readonly issuedAt: number;
  readonly nextAt: number;
  readonly failures: number;
}

export class RenewalPolls {
  readonly #polls = new Map<string, Poll>();
  #spacedUntil = 0;

  /** When to ask about this certificate next. */
  dueAt(host: string, { issuedAt }: CertificateRecord): number {
    const poll = this.#polls.get(host);
    return Math.max(this.#spacedUntil, poll?.issuedAt === issuedAt ? poll.nextAt : 0);
  }

  /** A failure is no problem to report: the stored time stays in force. */
  answered({ view, wall }: AcmeContext, host: string, result: AcmeResult): AcmeStep | undefined {
    this.#spacedUntil = wall + SPACING_MS;
    const certificate = readCertificateRecord(view, host);
    if (certificate === undefined) return undefined;
    const isTemporary = result.kind === "failed" && result.isTemporary;
    const failures = isTemporary ? (this.#polls.get(host)?.failures ?? 0) + 1 : 0;
    const isQuick = isTemporary && failures <= QUICK_RETRIES_MAX;
    const ownMs = isQuick ? MINUTE_MS * 2 ** (failures - 1) : POLL_MS;
    const { retryAfterMs } = result;
    const askedMs =
      result.kind === "window" ? (retryAfterMs ?? ownMs) : Math.max(retryAfterMs ?? 0, ownMs);
    const pauseMs = Math.min(askedMs, POLL_MS_MAX, Math.floor(getLifetimeMs(certificate) / 12));
    const nextAt = wall + Math.max(MINUTE_MS, pauseMs);
    this.#polls.set(host, { issuedAt: certificate.issuedAt, nextAt, failures });
    const record = result.kind === "window" ? followWindow(certificate, result) : undefined;
    return record === undefined ? undefined : { kind: "save-renewal", host, record };
  }

  forget(host: string): void {
    this.#polls.delete(host);
  }
}

/** Returns undefined if the stored time was chosen in a window, and lies in this one. */
function followWindow(
  certificate: CertificateRecord,
  window: Extract<AcmeResult, { kind: "window" }>,
): CertificateRecord | undefined {
  const { issuedAt, renewAt, expiresAt, isSuggested } = certificate;
  const lifetimeMs = getLifetimeMs(certificate);
  // A faulty window must neither cause a stream of orders, nor leave too little time for retries.
  const earliest = issuedAt + Math.min(HOUR_MS, Math.ceil(lifetimeMs / 10));
  const latest = expiresAt - Math.ceil(lifetimeMs / 5);
  const clamp = (time: number) => Math.min(Math.max(time, earliest), latest);
  const [start, end] = [clamp(window.start), clamp(window.end)];
  const explanation = toSafeLine(window.explanation);
  const isKept = isSuggested && renewAt >= start && renewAt <= end;
  if (isKept && explanation === certificate.explanation) return undefined;
  const chosen = isKept ? renewAt : start + Math.floor((end - start) * window.fraction);
  return { ...certificate, renewAt: chosen, isSuggested: true, explanation };
}
