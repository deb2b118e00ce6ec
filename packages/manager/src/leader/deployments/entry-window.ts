/**
 * The last seconds at one port or domain of the site, while the same versions serve it.
 *
 * Visitors are the better evidence. Probes are sent only while there are too few of them, and end
 * with the first success.
 */
import type { ProbeOutcome } from "@skein/common/api/site";
import type { RequestTally } from "@skein/common/model/trial";
import {
  failsMostly,
  sumTallies,
  tallyProbe,
  weighRefusals,
} from "../orchestrator/trial-evidence.ts";

/** An entry is judged by its last seconds, or by more of them while it has too few requests. */
export const WINDOW = { ms: 5000, msMax: 10_000, requests: 8 };
/** Probes of one entry that wait for their response. */
const OPEN_PROBES_MAX = 16;

interface Sample extends RequestTally {
  readonly at: number;
}

export class EntryWindow {
  /** When the last round of probes was sent. */
  probedAt: number | undefined;
  /** One for each poll, newest first. */
  #samples: readonly Sample[] = [];
  /** The probes that have ended since the last poll. */
  #probed: RequestTally[] = [];
  #openProbes = 0;
  /** The last outcome of each version, by `taskIndex`. */
  readonly #outcomes = new Map<number, ProbeOutcome>();

  /** Takes the visitors' requests since the last poll, and returns them with the probes. */
  addSample(now: number, visits: readonly RequestTally[]): RequestTally {
    const sample = sumTallies([...visits, ...this.#probed]);
    this.#probed = [];

    const kept: Sample[] = [];
    let requests = 0;
    for (const row of [{ ...sample, at: now }, ...this.#samples]) {
      const ageMsMax = requests < WINDOW.requests ? WINDOW.msMax : WINDOW.ms;
      if (now - row.at > ageMsMax) break;
      requests += row.requests;
      kept.push(row);
    }
    this.#samples = kept;
    return sample;
  }

  /** Requests that have waited long, and still wait, count as failed. */
  read(stalled: number): RequestTally {
    return sumTallies([...this.#samples, { requests: stalled, failures: stalled }]);
  }

  isBusy(now: number): boolean {
    const latest = this.#samples.filter(({ at }) => now - at <= WINDOW.ms);
    return weighRefusals(sumTallies(latest)).requests >= WINDOW.requests;
  }

  /** True if the probes have shown that the entry answers, or that they can show nothing. */
  isSettledByProbes(recent: RequestTally): boolean {
    const outcomes = [...this.#outcomes.values()];
    if (outcomes.length === 0 || this.#openProbes > 0) return false;
    if (outcomes.every((outcome) => outcome === "unknown")) return true;
    return (
      outcomes.every((outcome) => outcome === "answered" || outcome === "unknown") &&
      answers(recent)
    );
  }

  forgetOutcomes(): void {
    this.#outcomes.clear();
  }

  hasRoomForProbes(): boolean {
    return this.#openProbes < OPEN_PROBES_MAX;
  }

  /** Returns the function that takes the probe's outcome. */
  startProbe(version: number): (outcome: ProbeOutcome) => void {
    this.#openProbes += 1;
    return (outcome) => {
      this.#openProbes -= 1;
      this.#outcomes.set(version, outcome);
      this.#probed.push(tallyProbe(outcome));
    };
  }

  /** An entry without a task has failed as if it were probed. */
  failProbes(count: number): void {
    this.#probed = [{ requests: count, failures: count }];
  }
}

export function answers(recent: RequestTally): boolean {
  return recent.requests > 0 && !failsMostly(weighRefusals(recent));
}
