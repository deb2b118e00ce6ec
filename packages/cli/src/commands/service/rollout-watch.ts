/**
 * Follows the rollout of one command's change, and says when the command stops waiting. The manager
 * decides the rollout's state. This adds only what the command knows: its spec, and its patience.
 */
import type { Rollout, SpecDigests, SpecRollout } from "@skein/common/api/rollout";

/** Without `--timeout`, a command gives up when the rollout has been blocked this long. */
const BLOCKED_MS_MAX = 300_000;
/** Replaces it where only a change helps. Some programs open a debug port before their own. */
const MISCONFIGURED_MS_MAX = 8000;
const MISCONFIGURED: ReadonlySet<string | undefined> = new Set([
  "wrong-address",
  "limits-unsupported",
]);

/**
 * Names the spec that a command wrote. An update is accepted only if the spec is unchanged since
 * the version that it read, so its spec is the first `after` that version. A new service's is the
 * first after 0. A stack's deployment returns the digest, which is null if it removes the service.
 */
export type RequestedSpec = { readonly after: number } | { readonly digest: string | null };

export interface WatchOptions {
  /** Without it, the newest spec counts. */
  readonly requested?: RequestedSpec | undefined;
  /** Limits the whole wait, and replaces the limit on being blocked. 0 means no limit. */
  readonly timeoutMs?: number | undefined;
}

export interface WatchResult {
  readonly kind: "waiting" | "complete" | "failed" | "superseded" | "timed-out";
  /** The rollout that the command waits for. After a rollback, that of the restored spec. */
  readonly rollout: SpecRollout;
  /** Set if the cluster rolled the command's change back. */
  readonly rollback?: SpecRollout;
}

export class RolloutWatch {
  readonly #timeoutMs: number | undefined;
  readonly #startedAt: number;
  #requested: RequestedSpec | undefined;
  #checkedAt: number;
  #blockedMs = 0;
  #doneMax = 0;
  #misconfiguredSince: number | undefined;

  constructor({ requested, timeoutMs }: WatchOptions, startedAt: number) {
    this.#requested = requested;
    this.#timeoutMs = timeoutMs;
    this.#startedAt = startedAt;
    this.#checkedAt = Number.POSITIVE_INFINITY;
  }

  /** The limit that a `timed-out` result has reached. */
  get limitMs(): number {
    return this.#timeoutMs ?? BLOCKED_MS_MAX;
  }

  /** `isPortTentative`: the command still looks for the port, so another one is no mistake. */
  check(
    reported: Rollout,
    digests: SpecDigests,
    now: number,
    isPortTentative = false,
  ): WatchResult {
    const own = this.#findOwn(reported, digests);
    if (own === undefined) return { kind: "superseded", rollout: reported };
    const { state, cause, ready } = own.rollout;
    if (state === "failed") return { kind: "failed", ...own };
    if (state === "complete") return { kind: own.rollback ? "failed" : "complete", ...own };
    const isMisconfigured =
      state === "blocked" &&
      MISCONFIGURED.has(cause) &&
      (cause === "wrong-address" ? !isPortTentative : ready === 0);
    this.#misconfiguredSince = isMisconfigured ? (this.#misconfiguredSince ?? now) : undefined;
    if (now - (this.#misconfiguredSince ?? now) >= MISCONFIGURED_MS_MAX) {
      return { kind: "failed", ...own };
    }
    const blockedMs = this.#countBlocked(own.rollout, now);
    const spentMs = this.#timeoutMs === undefined ? blockedMs : now - this.#startedAt;
    return { kind: this.limitMs > 0 && spentMs >= this.limitMs ? "timed-out" : "waiting", ...own };
  }

  /** Returns undefined if another change has replaced the command's. */
  #findOwn(rollout: Rollout, digests: SpecDigests): Omit<WatchResult, "kind"> | undefined {
    const current = rollout.current ?? rollout;
    const asReported =
      rollout.cause === "rolled-back" ? { rollout: current, rollback: rollout } : { rollout };
    const digest = this.#resolveDigest(digests);
    const [inForce, previous] = digests.versions;
    // A service that is created held has the same spec twice.
    if (digest === digests.held) return asReported;
    if (digest === inForce?.digest) return { rollout: current };
    if (digest === null) return rollout.current && !digests.held ? asReported : undefined;
    const isUndone = rollout.cause === "rolled-back" || rollout.cause === "rollback-paused";
    return isUndone && digest === previous?.digest ? asReported : undefined;
  }

  #resolveDigest({ versions, held }: SpecDigests): string | null {
    const requested = this.#requested;
    if (requested !== undefined && "digest" in requested) return requested.digest;
    const written = versions.findLast(({ version }) => requested && version > requested.after);
    const digest = written?.digest ?? held ?? versions[0]?.digest ?? "";
    this.#requested = { digest };
    return digest;
  }

  /** Only a further slot that is done resets the count. A slot that keeps restarting does not. */
  #countBlocked({ state, ready, completed }: SpecRollout, now: number): number {
    if (ready + completed > this.#doneMax) this.#blockedMs = 0;
    else if (state === "blocked") this.#blockedMs += Math.max(0, now - this.#checkedAt);
    this.#doneMax = Math.max(this.#doneMax, ready + completed);
    this.#checkedAt = now;
    return this.#blockedMs;
  }
}
