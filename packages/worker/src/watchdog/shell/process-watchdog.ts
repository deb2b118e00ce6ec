/** Pings a helper process or thread, and replaces it if it has stalled (stall-detector.ts). */
import type { Clock, Timer } from "@skein/common/io/clock";
import { systemClock } from "@skein/common/system/system-clock";
import { untilTickMs } from "@skein/common/time";
import { STALL_CHECK_MS, StallDetector, type ThreadSample } from "../stall-detector.ts";
import type { HelperName, StallReporter } from "../stall-reports.ts";

/** Each ping wakes an idle process, so those that traffic does not wait for get fewer. */
const CHECKS_PER_PING: Readonly<Record<HelperName, number>> = {
  "data plane": 1,
  "socket broker": 3,
  spawner: 3,
};

export interface WatchedProcess {
  readonly name: HelperName;
  /** Asks for a message. It is called again at each check until one arrives. */
  ping(): void;
  sample(): ThreadSample | undefined;
  /** Ends the sampled process or thread. Its owner starts another, as after a crash. */
  kill(id: number): void;
}

export class ProcessWatchdog {
  readonly #watched: WatchedProcess;
  readonly #stalls: StallReporter;
  readonly #clock: Clock;
  readonly #detector = new StallDetector();
  #timer: Timer | undefined;
  #isWaiting = false;
  #isReported = false;
  #checks = 0;

  constructor(watched: WatchedProcess, stalls: StallReporter, clock = systemClock()) {
    this.#watched = watched;
    this.#stalls = stalls;
    this.#clock = clock;
    this.#schedule();
  }

  /** Call for every message of the process. */
  heard(): void {
    this.#isWaiting = false;
    this.#detector.reset();
    if (this.#isReported) this.#stalls.responding(this.#watched.name);
    this.#isReported = false;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #schedule(): void {
    const since = this.#clock.now();
    this.#timer = this.#clock.after(untilTickMs(since, STALL_CHECK_MS), () => {
      this.#schedule();
      // Whatever delayed this process has probably delayed the other one too (S1).
      if (this.#clock.now() - since > 3 * STALL_CHECK_MS) this.#detector.reset();
      else if (this.#isWaiting) this.#check();
      this.#checks += 1;
      this.#isWaiting ||= this.#checks % CHECKS_PER_PING[this.#watched.name] === 0;
      if (this.#isWaiting) this.#watched.ping();
    });
  }

  #check(): void {
    const { name } = this.#watched;
    const sample = this.#watched.sample();
    const decision = this.#detector.check(this.#clock.now(), sample);
    if (decision.kind === "replace" && sample !== undefined) {
      this.#stalls.replaced(name, decision.cause);
      this.#watched.kill(sample.id);
    } else if (decision.kind === "report" && !this.#isReported) {
      this.#isReported = true;
      this.#stalls.silent(name);
    }
  }
}
