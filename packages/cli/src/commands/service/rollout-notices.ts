/** The lines of a rollout that stay in a log: its downtime, and the start and end of its trial. */
import type { SpecRollout, TrialProgress } from "@skein/common/api/rollout";
import { SUCCESSOR_WAIT_MS } from "@skein/common/limits";

const DOWNTIME_TEXTS: Readonly<Record<NonNullable<SpecRollout["downtime"]>, string>> = {
  waits: `requests wait up to ${SUCCESSOR_WAIT_MS / 1000} s for the new one`,
  fails: "connections fail until the new one is ready",
};

export class RolloutNotices {
  readonly #name: string;
  #hasAnnounced = false;
  #isTrialOpen = false;

  constructor(name: string) {
    this.#name = name;
  }

  check({ downtime, trial }: Pick<SpecRollout, "downtime" | "trial">): readonly string[] {
    return [...this.#checkDowntime(downtime), ...this.#checkTrial(trial)];
  }

  #checkDowntime(downtime: SpecRollout["downtime"]): readonly string[] {
    if (downtime === undefined || this.#hasAnnounced) return [];
    this.#hasAnnounced = true;
    return [`${this.#name}: the old version stops first, so ${DOWNTIME_TEXTS[downtime]}`];
  }

  /** A trial that had ended before the first call belongs to an earlier deployment. */
  #checkTrial(trial: TrialProgress | undefined): readonly string[] {
    if (trial === undefined || this.#isTrialOpen === !trial.ended) return [];
    this.#isTrialOpen = !trial.ended;
    return trial.ended
      ? [`${this.#name}: the trial has ended: ${trial.seen}`]
      : [`${this.#name}: the new version is on trial for ${trial.durationMs / 1000} s`];
  }
}

export function formatTrialProgress({ elapsedMs, durationMs, seen }: TrialProgress): string {
  return `its trial at ${Math.floor(elapsedMs / 1000)} of ${durationMs / 1000} s (${seen})`;
}
