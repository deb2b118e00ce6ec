/** What a replay needs from one kind of machine, and the cursor that runs one piece of it. */
import { must } from "@skein/common/assert";
import type { Random } from "@skein/common/io/random";
import type { Instant } from "@skein/common/time";
import { instant } from "@skein/common/time";
import type { Piece } from "./pieces.ts";

export const LANDMARK_KINDS = ["election", "vote", "commit", "verdict", "task", "fault"] as const;

/** Something that happened in a step, and that one can go to. */
export interface Landmark {
  readonly kind: (typeof LANDMARK_KINDS)[number];
  readonly text: string;
}

/** Labels and values, so that several nodes can be shown side by side. */
export type MachineView = readonly (readonly [label: string, value: string])[];

export interface RerunStep {
  /** As `Recordable.outcome` makes it. */
  readonly outcome: readonly number[];
  readonly landmarks: readonly Landmark[];
  /** Messages between nodes, each as a text that sender and receiver both arrive at. */
  readonly sent: readonly string[];
  readonly received: string | undefined;
  /** Describes the input, and then each effect. */
  lines(): readonly string[];
}

/** A machine that runs again from a recorded state. Any call may throw. */
export interface Rerun {
  step(now: Instant, recordedInput: unknown): RerunStep;
  view(): MachineView;
}

/** Hands back what the machine drew in the recorded step, in order. */
export interface Draws extends Random {
  next(): unknown;
}

export type StartRerun<Running extends Rerun = Rerun> = (state: unknown, draws: Draws) => Running;

export class Cursor<Running extends Rerun = Rerun> {
  readonly piece: Piece;
  readonly #start: StartRerun<Running>;
  #running: Running | undefined;
  #done = 0;
  #draws: unknown[] = [];
  #last: RerunStep | undefined;

  constructor(piece: Piece, start: StartRerun<Running>) {
    this.piece = piece;
    this.#start = start;
  }

  /** The machine after `steps` steps. Going back means running again from the piece's start. */
  at(steps: number): Running {
    if (this.#running === undefined || steps < this.#done) {
      const next = (): unknown => this.#draws.shift();
      const draws = { next, below: () => Number(next()), id: () => String(next()) };
      this.#running = this.#start(this.piece.state, draws);
      this.#done = 0;
    }
    while (this.#done < steps) this.#last = this.#step(this.#running);
    return this.#running;
  }

  /** Runs step `index`, counted from 0. */
  step(index: number): RerunStep {
    this.at(index + 1);
    return must(this.#last, "a step");
  }

  #step(running: Running): RerunStep {
    const [at, input, draws] = must(this.piece.steps[this.#done], "a recorded step");
    this.#done += 1;
    this.#draws = [...draws];
    try {
      return running.step(instant(at), input);
    } catch (error) {
      const text = `stops: ${error instanceof Error ? error.message : String(error)}`;
      const landmarks = [{ kind: "fault", text }] as const;
      return { outcome: [], landmarks, sent: [], received: undefined, lines: () => [] };
    }
  }
}
