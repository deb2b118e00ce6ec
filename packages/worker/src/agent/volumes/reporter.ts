/**
 * Keeps the leader informed of this node's volumes, and asks it which ones may be pruned.
 *
 * Invariant R1: the disk remembers a removal until the leader has stored it. Without that record,
 * the leader takes the volume for missing, and its tasks wait.
 *
 * A change is sent as a partial report, so that it stays cheap beside a thousand other volumes.
 */

import type { SessionId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { NODE_VOLUMES_MAX } from "@skein/common/model/limits";
import { type Instant, later } from "@skein/common/time";
import type { VolumeCall, VolumeResponse } from "@skein/common/wire/volume-messages";
import type { VolumeDisk } from "../../engine/volumes/disk.ts";

/** How often the volumes are listed, to notice what happens outside Skein, such as an unmount. */
const VOLUME_POLL_MS = 5000;
/** The pause after a report that was not stored. */
const VOLUME_RETRY_MS = 1000;
/** A call fails if the leader has not responded within this time. */
const VOLUME_CALL_TIMEOUT_MS = 10_000;

export interface VolumeSession {
  readonly id: SessionId;
  send(call: VolumeCall): void;
}

type Responded = (response?: VolumeResponse) => void;

interface DueReport {
  /** Undefined if the report must list all volumes. */
  names: Set<string> | undefined;
  readonly callbacks: (() => void)[];
}

export class VolumeReporter {
  readonly #disk: VolumeDisk;
  readonly #clock: Clock;
  readonly #calls = new Map<number, Responded>();
  #session: VolumeSession | undefined;
  #sequence = 0;
  /** The last report that the leader stored, as JSON. */
  #stored: string | undefined;
  #timer: Timer | undefined;
  #isBusy = false;
  #due: DueReport | undefined;
  /** When all volumes are listed next. Undefined unless the last report was stored. */
  #pollAt: Instant | undefined;

  constructor(disk: VolumeDisk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
    disk.onChange((name) => this.report(undefined, name === undefined ? undefined : [name]));
  }

  sessionBegan(session: VolumeSession): void {
    this.#session = session;
    this.report();
  }

  sessionEnded(): void {
    this.#session = undefined;
    this.#timer?.cancel();
    for (const responded of this.#calls.values()) responded();
  }

  received(response: VolumeResponse): void {
    this.#calls.get(response.sequence)?.(response);
  }

  /**
   * Reports now, even if nothing has changed. `done` is called after the attempt. With `names`, the
   * report may leave out other volumes.
   */
  report(done?: () => void, names?: readonly string[]): void {
    this.#due ??= { names: new Set(), callbacks: [] };
    if (names === undefined) this.#due.names = undefined;
    for (const name of names ?? []) this.#due.names?.add(name);
    if (done !== undefined) this.#due.callbacks.push(done);
    this.#run();
  }

  /** Selects the volumes that the cluster does not need. Undefined if no leader has said so. */
  findUnused(names: readonly string[], done: (unused?: readonly string[]) => void): void {
    if (names.length === 0) return done([]);
    const first = names.slice(0, NODE_VOLUMES_MAX);
    this.#call(
      (sequence) => ({ kind: "find-unused-volumes", sequence, names: first }),
      (response) => {
        const unused = response?.unused;
        if (unused === undefined) return done();
        this.findUnused(names.slice(first.length), (more) => done(more && [...unused, ...more]));
      },
    );
  }

  #run(): void {
    if (this.#isBusy) return;
    const due = this.#due;
    if (due !== undefined) this.#stored = undefined;
    this.#due = undefined;
    this.#isBusy = true;
    this.#timer?.cancel();
    const pollAt = this.#pollAt;
    const isPollDue = pollAt === undefined || pollAt <= this.#clock.now();
    const names = isPollDue ? undefined : due?.names;
    this.#attempt(names, (isStored) => {
      this.#isBusy = false;
      if (!isStored) this.#pollAt = undefined;
      else if (names === undefined) this.#pollAt = later(this.#clock.now(), VOLUME_POLL_MS);
      if (this.#due !== undefined) this.#run();
      else if (this.#session !== undefined) this.#schedulePoll();
      for (const done of due?.callbacks ?? []) done();
    });
  }

  #schedulePoll(): void {
    const pauseMs = this.#pollAt === undefined ? VOLUME_RETRY_MS : this.#pollAt - this.#clock.now();
    this.#timer = this.#clock.after(Math.max(0, pauseMs), () => this.#run());
  }

  #attempt(names: ReadonlySet<string> | undefined, done: (isStored: boolean) => void): void {
    if (this.#session === undefined) return done(false);
    this.#disk.scan((report) => {
      const text = JSON.stringify(report);
      if (report === undefined || text === this.#stored) return done(report !== undefined);
      this.#stored = undefined;
      this.#call(
        (sequence, session) => ({ kind: "report-volumes", sequence, session, report }),
        (response) => {
          if (response?.ok !== true) return done(false);
          this.#stored = text;
          this.#disk.confirmRemovals(report.removed); // R1
          done(true);
        },
      );
    }, names);
  }

  #call(build: (sequence: number, session: SessionId) => VolumeCall, done: Responded): void {
    if (this.#session === undefined) return done();
    this.#sequence += 1;
    const sequence = this.#sequence;
    const timer = this.#clock.after(VOLUME_CALL_TIMEOUT_MS, () => this.#calls.get(sequence)?.());
    this.#calls.set(sequence, (response) => {
      timer.cancel();
      this.#calls.delete(sequence);
      done(response);
    });
    this.#session.send(build(sequence, this.#session.id));
  }
}
