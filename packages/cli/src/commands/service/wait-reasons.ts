/**
 * Tells the user what a rollout waits for. The progress line cannot do that: it is cut to the
 * terminal's width, has no remedy, and is not shown in a pipe.
 */
import type { SpecRollout } from "@skein/common/api/rollout";
import type { ClusterProblem } from "@skein/common/api/status-response";

/** A reason is printed once it has lasted this long, and the next one no sooner. */
const REASON_DELAY_MS = 3000;
/** The most reasons that one wait prints. They contain counts, which may keep changing. */
const REASONS_MAX = 5;
/** A health check's output may differ at every run, so a new one is printed at most this often. */
const SLOW_START_PAUSE_MS = 60_000;
/** For these causes the service lists a problem, which has a remedy. */
const REMEDIED = ["no-node", "no-address", "limits-unsupported", "majority"];
/** These waits are part of an ordinary rollout, so they need no remedy. */
const AWAITED = ["dependency", "running-job", "node-down"];

export class WaitReasons {
  readonly #name: string;
  readonly #printed = new Set<string>();
  #since: number | undefined;
  #slowStart: { readonly text: string; readonly at: number } | undefined;

  constructor(name: string) {
    this.#name = name;
  }

  /** Returns the lines to print. Call it at every poll. */
  check(
    now: number,
    { cause = "", reason = "" }: Pick<SpecRollout, "cause" | "reason">,
    problems: readonly ClusterProblem[] = [],
  ): readonly string[] {
    const isAwaited = AWAITED.includes(cause);
    this.#since = isAwaited || REMEDIED.includes(cause) ? (this.#since ?? now) : undefined;
    if (now - (this.#since ?? now) < REASON_DELAY_MS) return [];
    this.#since = now;
    return this.describe(isAwaited ? [{ problem: reason }] : problems);
  }

  /** Like `check`, for the `slowStart` of the service's explanation. */
  checkSlowStart(now: number, text: string | undefined): readonly string[] {
    const last = this.#slowStart;
    if (text === undefined || text === last?.text) return [];
    if (last !== undefined && now - last.at < SLOW_START_PAUSE_MS) return [];
    this.#slowStart = { text, at: now };
    return [`${this.#name}: ${text}`];
  }

  /** Returns the lines for the first problem that is new, and its remedy. */
  describe(problems: readonly { problem: string; remedy?: string }[] = []): readonly string[] {
    const found = problems.find(({ problem }) => !this.#printed.has(problem));
    if (found === undefined || this.#printed.size >= REASONS_MAX) return [];
    this.#printed.add(found.problem);
    const remedy = found.remedy === undefined ? [] : [`  Remedy: ${found.remedy}`];
    return [`${this.#name}: ${found.problem}`, ...remedy];
  }
}
