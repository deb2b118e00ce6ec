/**
 * Virtual time, with one event queue for the whole simulated world. Events at the same instant run
 * in the order they were scheduled, so a run depends only on its seed. Events may fall between
 * milliseconds, but `now` returns whole milliseconds like the real clock.
 *
 * Each simulated process has its own clock (`process`), with its own monotonic origin and wall
 * time. A process can be killed, stopped (SIGSTOP) and continued.
 */
import { assert } from "@skein/common/assert";
import type { Clock, Timer } from "@skein/common/io/clock";
import { type Instant, instant, type WallTime, wallTime } from "@skein/common/time";
import { type Event, EventQueue } from "./event-queue.ts";

/** The default wall time at the start: 2026-01-01T00:00:00Z. */
const WALL_START = Date.UTC(2026, 0, 1);

/** Larger than the floating-point error of multiplying and dividing an instant by a pace. */
const ROUNDING_MS = 0.001;

/** More events than this at one instant indicate an endless loop. */
const AT_ONCE_MAX = 100_000;

export class SimClock implements Clock {
  readonly #events = new EventQueue();
  #wallStart: number;
  #now = 0;
  #order = 0;
  #cancelled = 0;
  #ran = 0;
  /** The number of events run at the current instant. */
  #atOnce = 0;

  constructor(options: { readonly wallStart?: number } = {}) {
    this.#wallStart = options.wallStart ?? WALL_START;
  }

  now(): Instant {
    return instant(Math.floor(this.#now));
  }

  /** The unrounded time, for computing when an event is due. */
  exactNow(): number {
    return this.#now;
  }

  wall(): WallTime {
    return wallTime(this.#wallStart + Math.floor(this.#now));
  }

  /** Sets every wall clock forward. No timer notices. */
  skipWall(milliseconds: number): void {
    this.#wallStart += milliseconds;
  }

  after(delayMs: number, what: () => void): Timer {
    const event = this.#add(this.#now + Math.max(0, delayMs), what);
    return { cancel: () => this.#cancel(event) };
  }

  /** Schedules an event without allocating a timer. A large world has millions per second. */
  post(at: number, what: () => void): void {
    assert(at >= this.#now, () => `an event at ${at}, and it is ${this.#now}`);
    this.#add(at, what);
  }

  /** Runs the next event, if there is one. */
  runNext(): boolean {
    for (let event = this.#events.pop(); event !== undefined; event = this.#events.pop()) {
      const what = event.what;
      if (what === undefined) {
        this.#cancelled -= 1;
        continue;
      }
      event.what = undefined;
      assert(event.at >= this.#now, () => `time goes back from ${this.#now} to ${event.at}`);
      this.#atOnce = event.at === this.#now ? this.#atOnce + 1 : 0;
      assert(
        this.#atOnce < AT_ONCE_MAX,
        () => `${AT_ONCE_MAX} events at ${this.#now}: something spins`,
      );
      this.#now = event.at;
      this.#ran += 1;
      what();
      return true;
    }
    return false;
  }

  /**
   * Runs all events due by `until`, then sets the time to `until`. `eventsMax` turns an endless
   * loop into a failure.
   */
  runUntil(until: Instant, eventsMax = 10_000_000): void {
    const stopAt = this.#ran + eventsMax;
    for (let next = this.nextAt(); next !== undefined && next <= until; next = this.nextAt()) {
      assert(this.#ran < stopAt, () => `more than ${eventsMax} events before ${until}`);
      this.runNext();
    }
    this.#now = Math.max(this.#now, until);
  }

  runFor(milliseconds: number, eventsMax?: number): void {
    this.runUntil(instant(this.#now + milliseconds), eventsMax);
  }

  /** Runs until `done` holds. Returns false if `limitMs` passes or the events run out first. */
  runWhileNot(done: () => boolean, limitMs: number): boolean {
    const limit = this.#now + limitMs;
    while (!done()) {
      const next = this.nextAt();
      if (next === undefined || next > limit) return false;
      this.runNext();
    }
    return true;
  }

  nextAt(): Instant | undefined {
    let next = this.#events.first();
    while (next !== undefined && next.what === undefined) {
      this.#events.pop();
      this.#cancelled -= 1;
      next = this.#events.first();
    }
    return next === undefined ? undefined : instant(next.at);
  }

  /** The number of waiting events, not counting cancelled ones. */
  pending(): number {
    return this.#events.size() - this.#cancelled;
  }

  /** Events run so far. */
  ran(): number {
    return this.#ran;
  }

  process(options: SimProcessOptions = {}): SimProcessClock {
    return new SimProcessClock(this, options);
  }

  #add(at: number, what: () => void): Event {
    assert(Number.isFinite(at), () => `an event at ${at} ms`);
    this.#order += 1;
    const event: Event = { at, order: this.#order, what };
    this.#events.push(event);
    return event;
  }

  #cancel(event: Event): void {
    if (event.what === undefined) return;
    event.what = undefined;
    this.#cancelled += 1;
    if (this.#cancelled < 1024 || this.#cancelled * 2 < this.#events.size()) return;
    this.#events.keep(({ what }) => what !== undefined);
    this.#cancelled = 0;
  }
}

export interface SimProcessOptions {
  /** How far this machine's wall clock is off. */
  readonly wallOffsetMs?: number;
  /** A further error, which a fault changes while the process runs. */
  readonly wallShift?: { readonly ms: number };
  /** Monotonic time when the world began: instants of two processes must never be compared. */
  readonly instantOffsetMs?: number;
  /** The speed of the process's clocks: 1.1 gains six seconds a minute. */
  readonly pace?: number;
}

export type SimProcessState = "running" | "stopped" | "dead";

/** The clock of one simulated process. A restarted process gets a new clock. */
export class SimProcessClock implements Clock {
  readonly #world: SimClock;
  readonly #wallOffsetMs: number;
  readonly #wallShift: { readonly ms: number };
  readonly #instantOffsetMs: number;
  readonly #pace: number;
  #state: SimProcessState = "running";
  #heldInputs: (() => void)[] = [];
  #heldTimers: (() => void)[] = [];

  constructor(world: SimClock, options: SimProcessOptions) {
    this.#world = world;
    this.#wallOffsetMs = options.wallOffsetMs ?? 0;
    this.#wallShift = options.wallShift ?? { ms: 0 };
    this.#instantOffsetMs = options.instantOffsetMs ?? 0;
    this.#pace = options.pace ?? 1;
  }

  now(): Instant {
    return instant(Math.floor(this.#world.exactNow() * this.#pace) + this.#instantOffsetMs);
  }

  wall(): WallTime {
    const driftMs = Math.floor(this.#world.exactNow() * (this.#pace - 1));
    return wallTime(this.#world.wall() + driftMs + this.#wallOffsetMs + this.#wallShift.ms);
  }

  after(delayMs: number, what: () => void): Timer {
    let cancelled = false;
    const run = () => {
      if (!cancelled) what();
    };
    // Round up, so that two readings of `now` around the timer differ by at least the delay.
    const wholeMs = Math.ceil(delayMs);
    const worldMs = this.#pace === 1 ? wholeMs : wholeMs / this.#pace + ROUNDING_MS;
    const timer = this.#world.after(worldMs, () => this.#call(run, this.#heldTimers));
    return {
      cancel: () => {
        cancelled = true;
        timer.cancel();
      },
    };
  }

  /** Delivers an outside event, such as a message or an I/O completion, after the delay. */
  deliver(delayMs: number, what: () => void): Timer {
    return this.#world.after(delayMs, () => this.#call(what, this.#heldInputs));
  }

  /** Like `deliver`, but runs within the current event instead of scheduling another. */
  hand(what: () => void): void {
    this.#call(what, this.#heldInputs);
  }

  state(): SimProcessState {
    return this.#state;
  }

  /** Kills the process. None of its timers or inputs will ever run. */
  kill(): void {
    this.#state = "dead";
    this.#heldInputs = [];
    this.#heldTimers = [];
  }

  stop(): void {
    if (this.#state === "running") this.#state = "stopped";
  }

  /** Resumes the process. Queued inputs run before overdue timers, as with the real clock. */
  continue(): void {
    if (this.#state !== "stopped") return;
    this.#state = "running";
    // Run the backlog within this event, or an event that is due now could overtake it.
    while (this.state() === "running") {
      const what = this.#heldInputs.shift() ?? this.#heldTimers.shift();
      if (what === undefined) return;
      what();
    }
  }

  #call(what: () => void, held: (() => void)[]): void {
    if (this.#state === "running") what();
    else if (this.#state === "stopped") held.push(what);
  }
}
