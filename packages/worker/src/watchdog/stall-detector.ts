/**
 * Decides whether a helper process that does not answer a ping has stalled. Time alone cannot tell
 * a stalled process from a busy or a starved one, so the kernel's view of it decides.
 *
 * Invariants:
 *   S1. Only checks are counted, so a stall of the checking process or of the machine adds nothing.
 *   S2. A process that reads, or that waits for a CPU or a disk, is not replaced.
 *   S3. The pause between two replacements doubles, until the process has run well for a while.
 */

/** Interval between the checks of a helper process. */
export const STALL_CHECK_MS = 1000;
/** A silent helper process is replaced if it is stopped or asleep at this many checks in a row. */
export const STALL_BLOCKED_CHECKS = 5;
/** A silent helper process is replaced after it has used this much CPU time without any input. */
export const STALL_CPU_MS = 10_000;
/** A helper process that is silent at this many checks is reported, whatever the cause. */
export const STALL_REPORT_CHECKS = 20;
/** The pause after the first replacement. */
const REPLACE_BACKOFF_MS_MIN = 10_000;
const REPLACE_BACKOFF_MS_MAX = 5 * 60_000;
/** A replacement is reported, and lengthens the next pause, for this long. */
export const STALL_MEMORY_MS = 15 * 60_000;

/** What the kernel shows of the thread that runs the event loop. */
export interface ThreadSample {
  readonly id: number;
  /** `active`: it, or a thread that it may wait for, runs or waits for a CPU or a disk. */
  readonly state: "active" | "asleep" | "stopped";
  readonly cpuMs: number;
  /** The number of read system calls. It is 0 if the kernel does not count them. */
  readonly reads: number;
}

export type StallCause = "stopped" | "blocked" | "looping";

export type StallDecision =
  | { readonly kind: "wait" }
  /** It is not replaced now: it may be working, or it was replaced too recently. */
  | { readonly kind: "report" }
  | { readonly kind: "replace"; readonly cause: StallCause };

export class StallDetector {
  #silentChecks = 0;
  #blockedChecks = 0;
  #loopCpuMs = 0;
  #previous: ThreadSample | undefined;
  #replacedAt = Number.NEGATIVE_INFINITY;
  #backoffMs = 0;

  /** Forgets the evidence: the process has answered, or the checks were interrupted (S1). */
  reset(): void {
    this.#silentChecks = 0;
    this.#blockedChecks = 0;
    this.#loopCpuMs = 0;
    this.#previous = undefined;
  }

  /** A check found a ping unanswered. `sample` is undefined if the kernel shows nothing. */
  check(now: number, sample: ThreadSample | undefined): StallDecision {
    this.#silentChecks += 1;
    const cause = this.#observe(sample);
    if (cause === undefined) {
      return { kind: this.#silentChecks >= STALL_REPORT_CHECKS ? "report" : "wait" };
    }
    const sinceMs = now - this.#replacedAt;
    if (sinceMs < this.#backoffMs) return { kind: "report" }; // S3
    this.#backoffMs =
      sinceMs >= STALL_MEMORY_MS
        ? REPLACE_BACKOFF_MS_MIN
        : Math.min(2 * this.#backoffMs, REPLACE_BACKOFF_MS_MAX);
    this.#replacedAt = now;
    this.reset();
    return { kind: "replace", cause };
  }

  #observe(sample: ThreadSample | undefined): StallCause | undefined {
    const previous = this.#previous;
    this.#previous = sample;
    if (sample === undefined) return undefined;
    const isSame = sample.id === previous?.id && sample.reads === previous.reads; // S2
    const usedMs = isSame ? sample.cpuMs - previous.cpuMs : 0;
    const earlier = isSame && usedMs === 0 ? this.#blockedChecks : 0;
    this.#blockedChecks = sample.state === "active" ? 0 : earlier + 1; // S2
    this.#loopCpuMs = isSame ? this.#loopCpuMs + usedMs : 0;
    if (this.#loopCpuMs >= STALL_CPU_MS) return "looping";
    if (this.#blockedChecks < STALL_BLOCKED_CHECKS) return undefined;
    return sample.state === "stopped" ? "stopped" : "blocked";
  }
}
