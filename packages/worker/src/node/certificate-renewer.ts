/**
 * Keeps this node's certificate valid and its role current. It renews at a random moment between 50
 * and 80 % of the lifetime, when the role changes, and when the signing root changes.
 * The data plane and the manager process reread the files. An expired certificate is replaced by
 * the manager process or by `swarm join`, and adopted here.
 */

import { X509Certificate } from "node:crypto";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import type { NodeTls } from "@skein/common/model/node";
import { setAutolockKey } from "@skein/common/system/crypto/autolock";
import { storeKeyFromJson } from "@skein/common/system/crypto/store-key";
import { removeStoreKeys, writeStoreKey } from "@skein/common/system/crypto/store-key-file";
import { isSignedByManager } from "@skein/common/system/crypto/table-signature";
import { renewNodeCertificate } from "@skein/common/system/tls/ca-client";
import type { IdentityPems, NodeIdentity } from "@skein/common/system/tls/identity";
import { parseNodeIdentity, writeNodeIdentity } from "@skein/common/system/tls/identity";
import { describeNodeTls } from "@skein/common/system/tls/node-tls";
import { type Instant, later } from "@skein/common/time";
import type { IssuedCertificate } from "@skein/common/wire/ca-messages";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import type { SignedTable } from "@skein/common/wire/gossip-messages";

/** First pause after a failed certificate renewal. It doubles with each failure. */
export const RENEW_RETRY_MS_MIN = 1000;
/** Longest pause between renewals that fail: an hour's certificate still gets many tries. */
const RENEW_RETRY_MS_MAX = 60_000;
/** When the root certificate changes, the nodes spread their renewals over this time. */
const RENEW_SPREAD_MS = 1000;
/** Longest single timer for a renewal. Longer waits are split, so that no timer overflows. */
const RENEW_TIMER_MS_MAX = 60 * 60 * 1000;

export interface CertificateRenewerOptions {
  readonly directory: string;
  readonly identity: NodeIdentity;
  readonly addresses: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly managers: () => readonly string[];
  /**
   * Called when the files change. `isNewCertificate`: the certificate is new, so sessions are
   * outdated.
   */
  readonly changed: (identity: NodeIdentity, isNewCertificate: boolean) => void;
}

export class CertificateRenewer {
  readonly #options: CertificateRenewerOptions;
  #identity: NodeIdentity;
  /** When the certificate's dates call for a renewal, on the wall clock. */
  #renewAt: number;
  /** A renewal that is due regardless of those dates. A jump of the wall clock does not move it. */
  #dueAt: Instant | undefined;
  #timer: Timer | undefined;
  #isRenewing = false;
  #failures = 0;
  #closed = false;

  constructor(options: CertificateRenewerOptions) {
    this.#options = options;
    this.#identity = options.identity;
    this.#renewAt = this.#pickRenewalTime();
    this.#arm();
  }

  /** Handles the leader's notice: takes over its roots at once, and schedules a renewal if due. */
  onTrustNotice(notice: CaUpdate): void {
    if (notice.unlockKey !== undefined) this.#lock(notice.unlockKey ?? undefined);
    if (notice.roots !== this.#identity.caPem) this.#trust(notice.roots);
    const isOtherRole = notice.role !== this.#identity.role;
    if (!isOtherRole && isSignedBy(this.#identity.certificatePem, notice.signer)) return;
    this.#renewIn(isOtherRole ? 0 : this.#options.random.below(RENEW_SPREAD_MS));
  }

  isSigned(table: SignedTable, isDenied: (node: string) => boolean): boolean {
    return isSignedByManager(table, this.#identity, isDenied);
  }

  get identity(): NodeIdentity {
    return this.#identity;
  }

  /** Takes the identity that is on disk now, if this class did not write it. */
  adopt(identity: NodeIdentity): void {
    if (this.#closed || identity.certificatePem === this.#identity.certificatePem) return;
    this.#identity = identity;
    this.#failures = 0;
    this.#dueAt = undefined;
    this.#renewAt = this.#pickRenewalTime();
    if (identity.role === "worker") removeStoreKeys(this.#options.directory);
    this.#notifyChanged(true);
    this.#arm();
  }

  /** The details of the node's current certificate. */
  tls(): NodeTls {
    return describeNodeTls(this.#identity);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  #lock(unlockKey: string | undefined): void {
    const { directory, log } = this.#options;
    const locked = setAutolockKey(directory, unlockKey);
    if (!locked.ok) {
      return log.write("error", "this node's keys are not locked", { reason: locked.error });
    }
    if (!locked.value) return;
    log.write("info", "keys rewritten", { locked: unlockKey !== undefined });
    if (unlockKey === undefined) return;
    // Replace the current key: it was on disk unencrypted, or under an old unlock key.
    this.#renewIn(0);
  }

  #trust(roots: string): void {
    const { certificatePem, privateKeyPem } = this.#identity;
    // Roots that do not verify our certificate would lock us out. They wait for the renewal.
    if (this.#install({ caPem: roots, certificatePem, privateKeyPem })) this.#notifyChanged(false);
  }

  #pickRenewalTime(): number {
    const { notBefore, notAfter } = this.#identity;
    const life = notAfter - notBefore;
    return notBefore + life / 2 + this.#options.random.below(Math.max(1, Math.floor(life * 0.3)));
  }

  #renewIn(delayMs: number): void {
    this.#dueAt = later(this.#options.clock.now(), delayMs);
    this.#arm();
  }

  #remainingMs(): number {
    const { clock } = this.#options;
    return this.#dueAt === undefined ? this.#renewAt - clock.wall() : this.#dueAt - clock.now();
  }

  #arm(): void {
    if (this.#closed || this.#isRenewing) return;
    this.#timer?.cancel();
    const { clock } = this.#options;
    const wait = Math.min(RENEW_TIMER_MS_MAX, Math.max(0, this.#remainingMs()));
    this.#timer = clock.after(wait, () => {
      if (this.#remainingMs() > 0) this.#arm();
      else void this.#renew();
    });
  }

  async #renew(): Promise<void> {
    this.#isRenewing = true;
    const before = this.#identity.certificatePem;
    const reason = await this.#requestRenewal().catch((error: unknown) => String(error));
    this.#isRenewing = false;
    if (this.#closed) return;
    const { clock, log, metrics } = this.#options;
    metrics.count("skein_identity_renewals_total", 1, {
      result: reason === undefined ? "ok" : "failed",
    });
    // A certificate that was adopted meanwhile needs no retry.
    if (reason === undefined || this.#identity.certificatePem !== before) {
      this.#failures = 0;
      this.#renewAt = this.#pickRenewalTime();
      // If the issuer's clock is far behind, the new certificate is due already. Do not loop.
      const isDue = this.#renewAt <= clock.wall();
      this.#dueAt = isDue ? later(clock.now(), RENEW_RETRY_MS_MAX) : undefined;
    } else {
      const pause = Math.min(RENEW_RETRY_MS_MAX, RENEW_RETRY_MS_MIN * 2 ** this.#failures);
      this.#failures += 1;
      this.#dueAt = later(clock.now(), pause);
      log.write("warn", "certificate not renewed", { reason, againInMs: pause });
    }
    this.#arm();
  }

  /** Returns undefined if a manager renewed the certificate, or else the last error. */
  async #requestRenewal(): Promise<string | undefined> {
    const { managers, addresses } = this.#options;
    let reason = "no manager is known";
    for (const manager of managers()) {
      const renewed = await renewNodeCertificate(this.#identity, manager, addresses);
      if (this.#closed) return "closed";
      if (renewed.ok) {
        this.#saveStoreKey(renewed.value.issued);
        if (!this.#install(renewed.value.identity)) return "the new certificate is damaged";
        this.#notifyChanged(true);
        return undefined;
      }
      reason = renewed.error.message;
    }
    return reason;
  }

  #saveStoreKey({ role, storeKey }: IssuedCertificate): void {
    const { directory } = this.#options;
    const key = storeKey === undefined ? undefined : storeKeyFromJson(storeKey);
    if (key?.ok === true) writeStoreKey(directory, key.value);
    if (role === "worker") removeStoreKeys(directory);
  }

  #install(pems: IdentityPems): boolean {
    const identity = parseNodeIdentity(pems);
    if (!identity.ok) return false;
    writeNodeIdentity(this.#options.directory, pems);
    this.#identity = identity.value;
    return true;
  }

  #notifyChanged(isNewCertificate: boolean): void {
    const { log, changed } = this.#options;
    const { role, notAfter } = this.#identity;
    log.write("info", "identity renewed", { role, until: new Date(notAfter).toISOString() });
    changed(this.#identity, isNewCertificate);
  }
}

function isSignedBy(certificatePem: string, rootPem: string): boolean {
  try {
    return new X509Certificate(certificatePem).verify(new X509Certificate(rootPem).publicKey);
  } catch {
    return true; // A root that cannot be read is no reason to renew.
  }
}
