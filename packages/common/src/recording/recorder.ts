/**
 * Records the inputs of a process's machines, so that a replay can run them again
 * (docs/internals/api.md). A step only adds to a list. A timer encodes the list and hands it
 * to the ring, which never makes anybody wait.
 *
 * Invariants:
 *   R1. Recording changes no step: a machine gets the same inputs and draws, and its effects are
 *       returned as they are. A fault while recording ends the recording and nothing else.
 *   R2. A machine's steps are numbered, and each segment has its state before its first step there.
 *       So a reader notices every gap, and can go on after it.
 */
import type { Machine, Wake } from "../host/machine.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Random } from "../io/random.ts";
import { type Instant, untilTickMs } from "../time.ts";
import { RECORDING_SEGMENT_MS } from "./limits.ts";
import type { Redactor } from "./redact.ts";
import { encodeRecordingFrame, RECORDING_FORMAT, type WrittenRecordingFrame } from "./segment.ts";
import { type FlatInputSink, RecordedStepList } from "./step-list.ts";

/** A segment ends at this size, so that the smallest ring holds more than one. */
const RECORDING_SEGMENT_BYTES = 3 * 1024 * 1024;
/** Steps are written after this time. A killed process loses those that still wait. */
export const RECORDING_FLUSH_MS = 50;
/** The least time between two writes. A write costs more than hundreds of steps. */
export const RECORDING_FLUSH_GAP_MS = 300;
/** Heartbeats and probes wait longer, because each write wakes an idle process. */
export const RECORDING_ROUTINE_FLUSH_MS = 5000;

/** Where segments go. Neither call waits or throws. A ring drops what it cannot write. */
export interface RecordingSink {
  begin(): void;
  write(frame: Uint8Array): void;
}

/** How one kind of machine is recorded. */
export interface RecordableStateMachine<Subject, Input, Effect> {
  readonly name: string;
  /** The state as plain data, or undefined if it is too large. */
  save(machine: Subject, redactor: Redactor): unknown;
  /** Writes a frequent input as plain values, which are not redacted. Writes nothing for others. */
  readonly flatten?: (input: Input | Wake, into: FlatInputSink) => void;
  /** What is written for any other input. It is called later, so the input must not change. */
  input(input: Input | Wake, redactor: Redactor): unknown;
  /** A few numbers that sum up a step. A replay must arrive at the same. */
  outcome(machine: Subject, effects: readonly Effect[]): readonly number[];
  /** True for the steps of an idle cluster, which need not reach the disk soon. */
  isRoutine(input: Input | Wake, effects: readonly Effect[]): boolean;
}

export interface RecorderDeps {
  readonly clock: Clock;
  readonly ring: RecordingSink;
  readonly redactor: Redactor;
  readonly version: string;
  readonly run: string;
  failed(error: unknown): void;
}

/** What a track needs from its recorder. */
interface TrackOwner {
  readonly redactor: Redactor;
  opened(track: OpenTrack): void;
  stepped(now: Instant, isRoutine: boolean): void;
  closed(track: OpenTrack): void;
}

interface OpenTrack {
  stateFrame(at: Instant): WrittenRecordingFrame;
  takeSteps(): WrittenRecordingFrame | undefined;
  mute(): void;
}

export class Recorder {
  readonly #deps: RecorderDeps;
  readonly #open = new Set<OpenTrack>();
  #tracks = 0;
  #segmentAt = Number.NEGATIVE_INFINITY;
  #segmentBytes = 0;
  #timer: Timer | undefined;
  #timerAt = Number.POSITIVE_INFINITY;
  #flushedAt = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(deps: RecorderDeps) {
    this.#deps = deps;
  }

  track<Subject extends Machine<Input, Effect>, Input, Effect>(
    kind: RecordableStateMachine<Subject, Input, Effect>,
  ): StateMachineRecording<Subject, Input, Effect> {
    this.#tracks += 1;
    return new StateMachineRecording(this.#tracks, kind, {
      redactor: this.#deps.redactor,
      opened: (track) => this.#opened(track),
      stepped: (now, isRoutine) => this.#stepped(now, isRoutine),
      closed: (track) => this.#guarded(() => this.#closed(track)),
    });
  }

  /** Hands all steps to the ring. */
  flush(): void {
    this.#timer?.cancel();
    this.#timerAt = Number.POSITIVE_INFINITY;
    this.#guarded(() => {
      for (const track of this.#open) this.#write(track.takeSteps());
    });
  }

  /** Writes the last steps. The machines may run on, unrecorded. */
  close(): void {
    this.flush();
    this.#stop();
  }

  #stop(): void {
    this.#isStopped = true;
    for (const track of this.#open) track.mute();
  }

  #opened(track: OpenTrack): void {
    if (this.#isStopped) return track.mute();
    this.#open.add(track);
    if (this.#isSegmentFull()) this.#flushAndRotate();
    else this.#guarded(() => this.#write(track.stateFrame(this.#deps.clock.now())));
  }

  #closed(track: OpenTrack): void {
    if (this.#open.delete(track)) this.#write(track.takeSteps());
    track.mute();
  }

  #stepped(now: Instant, isRoutine: boolean): void {
    if (this.#isStopped || (isRoutine && this.#timerAt !== Number.POSITIVE_INFINITY)) return;
    const delayMs = isRoutine
      ? untilTickMs(now, RECORDING_ROUTINE_FLUSH_MS)
      : Math.max(RECORDING_FLUSH_MS, this.#flushedAt + RECORDING_FLUSH_GAP_MS - now);
    if (now + delayMs >= this.#timerAt) return;
    this.#timer?.cancel();
    this.#timerAt = now + delayMs;
    this.#timer = this.#deps.clock.after(delayMs, () => {
      this.#flushedAt = this.#timerAt;
      this.#flushAndRotate();
    });
  }

  #isSegmentFull(): boolean {
    const isOld = this.#deps.clock.now() - this.#segmentAt >= RECORDING_SEGMENT_MS;
    return isOld || this.#segmentBytes >= RECORDING_SEGMENT_BYTES;
  }

  /** Writes the steps, and begins the next segment if this one is over (R2). */
  #flushAndRotate(): void {
    this.flush();
    if (!this.#isSegmentFull()) return;
    const { clock, ring, version, run } = this.#deps;
    const now = clock.now();
    this.#guarded(() => {
      ring.begin();
      const offsetMs = clock.wall() - now;
      this.#write({ kind: "head", format: RECORDING_FORMAT, version, run, offsetMs });
      for (const track of this.#open) this.#write(track.stateFrame(now));
    });
    this.#segmentAt = now;
    // States do not count, or a large one would end every segment at once.
    this.#segmentBytes = 0;
  }

  #write(frame: WrittenRecordingFrame | undefined): void {
    if (frame === undefined) return;
    const bytes = encodeRecordingFrame(frame);
    this.#segmentBytes += bytes.length;
    this.#deps.ring.write(bytes);
  }

  /** R1 */
  #guarded(work: () => void): void {
    if (this.#isStopped) return;
    try {
      work();
    } catch (error) {
      this.#stop();
      this.#deps.failed(error);
    }
  }
}

const THREW: readonly number[] = [];
/** Most steps draw nothing, and share this list. */
const NO_DRAWS: unknown[] = [];

/** The recording of one machine, from its creation to `close`. */
export class StateMachineRecording<Subject extends Machine<Input, Effect>, Input, Effect> {
  readonly #number: number;
  readonly #kind: RecordableStateMachine<Subject, Input, Effect>;
  readonly #owner: TrackOwner;
  #open: OpenTrack | undefined;
  /** False while the machine's state is not in the segment. Its steps would be of no use. */
  #isOn = false;
  #count = 0;
  #pending: RecordedStepList<Input | Wake> | undefined;
  /** The draws of the step that is running. */
  #draws: unknown[] | undefined;

  constructor(
    number: number,
    kind: RecordableStateMachine<Subject, Input, Effect>,
    owner: TrackOwner,
  ) {
    this.#number = number;
    this.#kind = kind;
    this.#owner = owner;
  }

  /** Notes a value that the machine reads from outside during a step, and returns it. */
  drawn<Value>(value: Value): Value {
    if (this.#draws === NO_DRAWS) this.#draws = [value];
    else this.#draws?.push(value);
    return value;
  }

  /** Returns a source whose draws are noted. */
  random(source: Random): Random {
    return { below: (bound) => this.drawn(source.below(bound)), id: () => this.drawn(source.id()) };
  }

  /** Saves the machine's state. Returns the machine that the driver must run in its place. */
  record(machine: Subject): Machine<Input, Effect> {
    this.#open = {
      stateFrame: (at) => this.#stateFrame(machine, at),
      takeSteps: () => this.#takeSteps(),
      mute: () => {
        this.#isOn = false;
        this.#pending = undefined;
      },
    };
    this.#owner.opened(this.#open);
    return {
      step: (now, input) => this.#step(machine, now, input),
      wakeAt: () => machine.wakeAt(),
    };
  }

  close(): void {
    if (this.#open !== undefined) this.#owner.closed(this.#open);
  }

  #step(machine: Subject, now: Instant, input: Input | Wake): readonly Effect[] {
    let outcome = THREW;
    let isRoutine = !this.#isOn;
    this.#draws = NO_DRAWS;
    try {
      const effects = machine.step(now, input);
      outcome = this.#kind.outcome(machine, effects);
      isRoutine ||= this.#kind.isRoutine(input, effects);
      return effects;
    } finally {
      // A step that throws is in the recording too.
      if (this.#isOn) {
        this.#pending ??= new RecordedStepList(this.#kind.flatten);
        this.#pending.add(now, input, this.#draws, outcome);
      }
      this.#count += 1;
      this.#draws = undefined;
      this.#owner.stepped(now, isRoutine);
    }
  }

  #stateFrame(machine: Subject, at: Instant): WrittenRecordingFrame {
    const state = this.#kind.save(machine, this.#owner.redactor);
    this.#isOn = state !== undefined;
    const missing = this.#isOn ? {} : { lack: "its state is too large" };
    const which = { track: this.#number, machine: this.#kind.name };
    return { kind: "state", ...which, at, steps: this.#count, state, ...missing };
  }

  #takeSteps(): WrittenRecordingFrame | undefined {
    const steps = this.#pending;
    if (steps === undefined) return undefined;
    this.#pending = undefined;
    const { redactor } = this.#owner;
    const values = steps.finish({
      input: (input) => this.#kind.input(input, redactor),
      draws: (draws) => redactor.copy(draws),
    });
    return { kind: "flat-steps", track: this.#number, first: this.#count - steps.length, values };
  }
}
