/**
 * Replaces this manager's certificate when it has expired, or is not valid yet because a clock was
 * wrong. The manager signs a temporary one, with which the managers can elect a leader. The leader
 * then issues an ordinary one, if the node still is a member.
 *
 * Invariants:
 *   R1. A self-issued certificate is never written to disk. So the old one is still there when a
 *       wrong clock is corrected, and only a leader's decision lasts.
 *   R2. The node's key stays, so the files match whatever the worker process writes meanwhile.
 */
import { errorMessage } from "@skein/common/error-message";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { NodeConfig } from "@skein/common/model/node-config";
import { listCertifiedAddresses } from "@skein/common/model/node-config";
import type { Result } from "@skein/common/result";
import { signKeyProof } from "@skein/common/system/tls/ca-client";
import { signNodeCertificate, toNodeKeyPair } from "@skein/common/system/tls/certificates";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { installCertificate } from "@skein/common/system/tls/rejoin";
import { untilTickMs } from "@skein/common/time";
import { isValidAt } from "@skein/common/trust/expiry";
import type { CaRequest, IssuedCertificate } from "@skein/common/wire/ca-messages";
import type { OwnAuthority } from "./own-authority.ts";

/** How often a manager compares its certificate with its clock, and how often once that failed. */
const VALIDITY_CHECK_MS = 1000;
const RECOVERY_STEP_MS = 200;
/** The life of a self-issued certificate. It allows for clocks that differ by hours. */
const SELF_ISSUED_LIFE_MS = 24 * 60 * 60 * 1000;

export interface SelfRenewalDeps {
  /** The node's identity directory. */
  readonly directory: string;
  readonly config: Pick<NodeConfig, "address">;
  readonly identity: NodeIdentity;
  readonly clock: Clock;
  readonly log: Log;
  readonly authority: (identity: NodeIdentity) => OwnAuthority | undefined;
  readonly hasLeader: () => boolean;
  readonly askLeader: (request: CaRequest) => Promise<Result<IssuedCertificate, string>>;
  /** Sets the identity that this manager shows to its peers. */
  readonly show: (identity: NodeIdentity) => void;
}

export class SelfRenewal {
  readonly #deps: SelfRenewalDeps;
  #stored: NodeIdentity;
  #selfIssued: NodeIdentity | undefined;
  #lastFailure = "";

  constructor(deps: SelfRenewalDeps) {
    this.#deps = deps;
    this.#stored = deps.identity;
  }

  /** The identity on disk. */
  get stored(): NodeIdentity {
    return this.#stored;
  }

  get isSelfIssued(): boolean {
    return this.#selfIssued !== undefined;
  }

  start(): void {
    const { clock } = this.#deps;
    const next = (): void => {
      const period = this.#isValid() ? VALIDITY_CHECK_MS : RECOVERY_STEP_MS;
      clock.after(untilTickMs(clock.now(), period), () => this.start());
    };
    void this.step().then(next);
  }

  setStored(identity: NodeIdentity): void {
    this.#stored = identity;
    this.#selfIssued = undefined;
    this.#deps.show(identity);
  }

  /** Never rejects. */
  async step(): Promise<void> {
    if (this.#isValid()) {
      if (this.#selfIssued !== undefined) this.setStored(this.#stored); // R1
      return;
    }
    const reason = await this.#recover().catch(errorMessage);
    if (reason === undefined || reason === this.#lastFailure) return;
    this.#lastFailure = reason;
    this.#deps.log.write("warn", "expired certificate not replaced", { reason });
  }

  #isValid(): boolean {
    return isValidAt(this.#stored, this.#deps.clock.wall());
  }

  /** Returns why it failed. */
  async #recover(): Promise<string | undefined> {
    const { directory, config, clock, log, hasLeader, askLeader } = this.#deps;
    const stored = this.#stored;
    const own = this.#selfIssued;
    const isFresh = own && isValidAt(own, clock.wall() + SELF_ISSUED_LIFE_MS / 2);
    if (!isFresh || !isValidAt(own, clock.wall())) return this.#issue(stored);
    if (!hasLeader()) return undefined;
    const proof = signKeyProof("renew", toNodeKeyPair(stored.privateKeyPem)); // R2
    const request = { ...proof, addresses: listCertifiedAddresses(config) };
    const issued = await askLeader({ kind: "renew", nodeId: stored.nodeId, request });
    if (!issued.ok) return issued.error;
    if (this.#stored !== stored || this.#isValid()) return undefined;
    const renewed = installCertificate(directory, stored, issued.value, clock.wall());
    if (!renewed.ok) return renewed.error;
    log.write("info", "expired certificate replaced");
    this.setStored(renewed.value);
    return undefined;
  }

  async #issue(stored: NodeIdentity): Promise<string | undefined> {
    const { config, clock, log, authority, show } = this.#deps;
    const found = authority(stored);
    if (found === undefined) {
      if (this.#selfIssued !== undefined) this.setStored(stored);
      return "this manager has no usable key of the CA for the present date";
    }
    const signed = await signNodeCertificate(found.signer, {
      ...stored,
      ...toNodeKeyPair(stored.privateKeyPem),
      addresses: listCertifiedAddresses(config),
      now: clock.wall(),
      lifeMs: SELF_ISSUED_LIFE_MS,
      isSelfIssued: true,
    });
    if (this.#stored !== stored) return undefined;
    const certificatePem = `${signed.certificatePem}${found.chainPem}`;
    this.#selfIssued = { ...stored, ...signed, certificatePem };
    log.write("warn", "certificate expired or not valid yet, using a self-issued one");
    show(this.#selfIssued);
    return undefined;
  }
}
