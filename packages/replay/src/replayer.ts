/** What a replay needs from one kind of machine, and the cursor that runs one chunk of it. */
import { must } from "@skein/common/assert";
import { errorMessage } from "@skein/common/error-message";
import type { Random } from "@skein/common/io/random";
import { type Instant, instant } from "@skein/common/time";
import type { RecordingChunk } from "./chunks.ts";

export const REPLAY_MARKER_KINDS = [
  "election",
  "vote",
  "commit",
  "verdict",
  "task",
  "failure",
  "fault",
] as const;

/** Something that happened in a step, and that one can go to. */
export interface ReplayMarker {
  readonly kind: Exclude<(typeof REPLAY_MARKER_KINDS)[number], "failure">;
  readonly text: string;
  /** A node, a task or the leader was lost. A `fault`, in contrast, is a bug in Skein. */
  readonly isFailure?: boolean;
}

export function hasMarkerKind(marker: ReplayMarker, kind: string): boolean {
  return kind === "failure" ? marker.isFailure === true : marker.kind === kind;
}

/** Labels and values, so that several nodes can be shown side by side. */
export type StateMachineView = readonly (readonly [label: string, value: string])[];

export interface ReplayerStep {
  /** As `RecordableStateMachine.outcome` makes it. */
  readonly outcome: readonly number[];
  readonly markers: readonly ReplayMarker[];
  /** Messages between nodes, each as a text that sender and receiver both arrive at. */
  readonly sent: readonly string[];
  readonly received: string | undefined;
  /** Describes the input, and then each effect. */
  lines(): readonly string[];
}

/** A machine that runs again from a recorded state. Any call may throw. */
export interface StateMachineReplayer {
  step(now: Instant, recordedInput: unknown): ReplayerStep;
  view(): StateMachineView;
}

/** Hands back what the machine drew in the recorded step, in order. */
export interface RecordedRandom extends Random {
  next(): unknown;
}

export type ReplayerFactory<Running extends StateMachineReplayer = StateMachineReplayer> = (
  state: unknown,
  draws: RecordedRandom,
) => Running;

export class ReplayCursor<Running extends StateMachineReplayer = StateMachineReplayer> {
  readonly chunk: RecordingChunk;
  readonly #start: ReplayerFactory<Running>;
  #running: Running | undefined;
  #done = 0;
  #draws: unknown[] = [];
  #last: ReplayerStep | undefined;

  constructor(chunk: RecordingChunk, start: ReplayerFactory<Running>) {
    this.chunk = chunk;
    this.#start = start;
  }

  /** The machine after `steps` steps. Going back means running again from the chunk's start. */
  at(steps: number): Running {
    if (this.#running === undefined || steps < this.#done) {
      const next = (): unknown => this.#draws.shift();
      const draws = { next, below: () => Number(next()), id: () => String(next()) };
      this.#running = this.#start(this.chunk.state, draws);
      this.#done = 0;
    }
    while (this.#done < steps) this.#last = this.#step(this.#running);
    return this.#running;
  }

  /** Runs step `index`, counted from 0. */
  step(index: number): ReplayerStep {
    this.at(index + 1);
    return must(this.#last, "a step");
  }

  #step(running: Running): ReplayerStep {
    const [at, input, draws] = must(this.chunk.steps[this.#done], "a recorded step");
    this.#done += 1;
    this.#draws = [...draws];
    try {
      return running.step(instant(at), input);
    } catch (error) {
      const text = `stops: ${errorMessage(error)}`;
      const markers = [{ kind: "fault", text }] as const;
      return { outcome: [], markers, sent: [], received: undefined, lines: () => [] };
    }
  }
}
