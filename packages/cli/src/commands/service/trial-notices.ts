/** Shows a trial: its start and its end as lines that stay in a log, and its progress between. */
import type { TrialProgress } from "@skein/common/api/rollout";

export class TrialNotices {
  readonly #name: string;
  #isOpen = false;

  constructor(name: string) {
    this.#name = name;
  }

  /** A trial that had ended before the first call belongs to an earlier deployment. */
  check(trial: TrialProgress | undefined): readonly string[] {
    if (trial === undefined || this.#isOpen === !trial.ended) return [];
    this.#isOpen = !trial.ended;
    return trial.ended
      ? [`${this.#name}: the trial has ended: ${trial.seen}`]
      : [`${this.#name}: the new version is on trial for ${trial.durationMs / 1000} s`];
  }
}

export function formatTrialProgress({ elapsedMs, durationMs, seen }: TrialProgress): string {
  return `its trial at ${Math.floor(elapsedMs / 1000)} of ${durationMs / 1000} s (${seen})`;
}
