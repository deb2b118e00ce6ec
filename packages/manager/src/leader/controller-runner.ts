/**
 * Runs all of the leader's controllers after each store change, and whenever a controller's
 * deadline is due. They run in time slices, so heartbeats, reports and Raft messages are handled in
 * between, however large the cluster is. A controller is skipped while its commands are pending.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import type { ProposalCallback } from "../replication/proposals.ts";
import type { StoreClock } from "../replication/store-clock.ts";
import type { Command } from "../store/command.ts";
import type { ColdStart } from "../store/decision.ts";
import type { ClusterView } from "../store/view.ts";
import type { Controller } from "./controllers.ts";

/** Shortest pause between two controller runs, so that close changes are handled together. */
export const CONTROLLERS_PAUSE_MS = 2;
/** Time after which the controllers yield to heartbeats, reports and Raft. */
export const CONTROLLERS_SLICE_MS = 10;

export interface ControllerRunnerOptions {
  readonly view: ClusterView;
  readonly clock: Clock;
  readonly time: StoreClock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly coldStart?: ColdStart | undefined;
  propose(command: Command, done: ProposalCallback): void;
}

export class ControllerRunner {
  readonly #options: ControllerRunnerOptions;
  readonly #controllers: readonly Controller[];
  readonly #leaderSince: number;
  readonly #busy = new Set<string>();
  /** The index of the controller that starts the next time slice, or 0 between rounds. */
  #next = 0;
  /** True if the store changed during this round, so another round must follow. */
  #changed = false;
  /** The earliest deadline that a controller returned in this round, on the leader's clock. */
  #deadline: number | undefined;
  #timer: Timer | undefined;
  #deadlineTimer: Timer | undefined;
  #pauseMs = CONTROLLERS_PAUSE_MS;
  #closed = false;

  constructor(options: ControllerRunnerOptions, controllers: readonly Controller[]) {
    this.#options = options;
    this.#controllers = controllers;
    this.#leaderSince = options.time.now();
    this.changed();
  }

  changed(): void {
    if (this.#closed) return;
    if (this.#next > 0) this.#changed = true;
    else this.#timer ??= this.#after(this.#pauseMs);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#deadlineTimer?.cancel();
  }

  #after(delayMs: number): Timer {
    return this.#options.clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#slice();
    });
  }

  #slice(): void {
    const { clock } = this.#options;
    const since = clock.now();
    if (this.#next === 0) this.#beginRound();
    while (this.#next < this.#controllers.length) {
      const controller = this.#controllers[this.#next];
      this.#next += 1;
      if (controller !== undefined && !this.#busy.has(controller.name)) this.#run(controller);
      if (clock.now() - since >= CONTROLLERS_SLICE_MS) break;
    }
    // Use at most half of the time, and leave the rest for heartbeats, reports and Raft.
    this.#pauseMs = Math.max(CONTROLLERS_PAUSE_MS, clock.now() - since);
    if (this.#next < this.#controllers.length) this.#timer = this.#after(this.#pauseMs);
    else this.#endRound();
  }

  #beginRound(): void {
    this.#deadlineTimer?.cancel();
    this.#deadlineTimer = undefined;
    this.#deadline = undefined;
  }

  #endRound(): void {
    this.#next = 0;
    if (this.#changed) this.#timer = this.#after(this.#pauseMs);
    this.#changed = false;
    if (this.#deadline === undefined) return;
    const waitMs = Math.max(this.#pauseMs, this.#deadline - this.#options.clock.now());
    this.#deadlineTimer = this.#options.clock.after(waitMs, () => {
      if (this.#timer === undefined) this.#slice();
    });
  }

  #run({ name, decide }: Controller): void {
    const { view, clock, time, random, metrics, coldStart } = this.#options;
    const newId = (): string => random.id();
    const leaderSince = this.#leaderSince;
    const context = { view, now: time.now(), wall: clock.wall(), newId, leaderSince, coldStart };
    const { commands, again } = decide(context);
    metrics.count("skein_controller_runs_total", 1, { controller: name });
    if (commands.length > 0) this.#propose(name, commands);
    if (again === undefined) return;
    const at = time.instantOf(again);
    this.#deadline = this.#deadline === undefined ? at : Math.min(this.#deadline, at);
  }

  #propose(name: string, commands: readonly Command[]): void {
    const { metrics, log, propose } = this.#options;
    this.#busy.add(name);
    let pending = commands.length;
    for (const command of commands) {
      metrics.count("skein_controller_commands_total", 1, { controller: name });
      propose(command, (result) => {
        pending -= 1;
        if (this.#closed) return;
        if (!result.ok) {
          const reason = result.error.message;
          log.write("warn", "controller command failed", { controller: name, reason });
        }
        if (pending > 0) return;
        this.#busy.delete(name);
        this.changed();
      });
    }
  }
}
