/**
 * The first write of a leader whose log or backup is from an old release. The entry that raises the
 * command version also migrates the rows, so the leader serves only after it is applied.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Command } from "../store/command.ts";
import { COMMAND_VERSION_MIN } from "../store/command-version.ts";
import type { ClusterView } from "../store/view.ts";
import type { ProposalCallback } from "./proposals.ts";

/** The pause after a write that failed, for example on a full disk. */
const RAISE_RETRY_MS = 1000;

interface FloorRaiserDeps {
  readonly clock: Pick<Clock, "after">;
  readonly log: Log;
  propose(command: Command, done: ProposalCallback): void;
  raised(): void;
}

export function isClusterBelowFloor({ cluster }: ClusterView): boolean {
  return cluster !== undefined && cluster.clusterVersion < COMMAND_VERSION_MIN;
}

/** Lives for one term. */
export class FloorRaiser {
  readonly #deps: FloorRaiserDeps;
  #timer: Timer;
  #isClosed = false;

  constructor(deps: FloorRaiserDeps) {
    this.#deps = deps;
    this.#timer = deps.clock.after(0, () => this.#raise());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
  }

  #raise(): void {
    const { clock, log, propose, raised } = this.#deps;
    propose({ kind: "raise-version", version: COMMAND_VERSION_MIN }, (result) => {
      if (this.#isClosed) return;
      if (result.ok) {
        // The result arrives while the store is applying entries.
        this.#timer = clock.after(0, raised);
        return;
      }
      log.write("warn", "cannot raise the command version", { why: result.error.message });
      this.#timer = clock.after(RAISE_RETRY_MS, () => this.#raise());
    });
  }
}
