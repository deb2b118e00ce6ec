/** The volumes, standbys and locks of one simulated machine. Every change is durable at once. */

import type { FoundVolume } from "@skein/common/model/volume";
import type { VolumeDirectory } from "@skein/common/model/volume-job";
import type { RetiredCopy } from "@skein/common/model/volume-set";
import type { VolumeDisk } from "@skein/worker/engine/volumes/disk";
import { findVolumeLock } from "@skein/worker/engine/volumes/locks";
import type { StandbyState } from "@skein/worker/volume-jobs/standby/rules";
import type { SimProcessClock } from "../sim-clock.ts";

/** The writes in each volume, by its name. Writes are numbered across the cluster. */
export type Content = ReadonlyMap<string, readonly number[]>;

/** The operator uses this word only for volumes of global services. */
export const PER_NODE = "cache";

export function isPerNode(name: string): boolean {
  return name.includes(PER_NODE) && !name.includes("-copy");
}

/** Names one history of writes. A global service has one on each machine. */
export function getLineage(name: string, machine: string | undefined): string {
  return isPerNode(name) ? `${name} on ${machine}` : name;
}

export interface Directory {
  readonly name: string;
  readonly machine: string;
  readonly identity: string;
  readonly writes: number[];
  /** A task has written to this very directory. */
  isWritten: boolean;
  /** Of its newest snapshot. */
  sequence: number;
}

export interface SimStandby {
  state: StandbyState;
  files: Content | undefined;
  /** What each queued patch makes of the files, by sequence number. */
  readonly patches: Map<number, Content>;
}

export class SetDisk {
  readonly machine: string;
  readonly present = new Map<string, Directory>();
  readonly retired = new Set<Directory>();
  readonly standbys = new Map<string, SimStandby>();
  /** What each standby has acknowledged to this machine. */
  readonly indexes = new Map<string, { sequence: number; suffix: string; content: Content }>();
  /** The volumes that a standalone container could write to. Only backups notice it. */
  readonly containers = new Set<string>();
  /** Until then it has no room for a snapshot or a restore. */
  fullUntil = 0;
  /** The volumes that the user has removed since the last confirmed report. */
  removed: readonly string[] = [];
  locks: readonly VolumeDirectory[] = [];
  changed: (() => void) | undefined;
  readonly #serial: string;
  #created = 0;

  /** Identities begin with `serial`, because two clusters may have machines of one name. */
  constructor(machine: string, serial: string) {
    this.machine = machine;
    this.#serial = serial;
  }

  get directories(): readonly Directory[] {
    return [...this.present.values(), ...this.retired];
  }

  /** The disk as one worker process sees it. */
  attach(clock: SimProcessClock): VolumeDisk {
    return {
      scan: (done) => {
        const found = [...this.present.keys()].flatMap((name) => this.inspect(name) ?? []);
        const removed = [...this.removed];
        clock.deliver(2, () => done({ found, removed }));
      },
      inspect: (name) => this.inspect(name),
      findLock: (name) => this.findLock(name),
      confirmRemovals: (names) => {
        this.removed = this.removed.filter((name) => !names.includes(name));
      },
      onChange: (listener) => {
        this.changed = () => clock.deliver(0, listener);
      },
    };
  }

  inspect(name: string): FoundVolume | undefined {
    const found = this.present.get(name);
    if (found === undefined) return undefined;
    return { name, identity: found.identity, ...(found.writes.length > 0 && { hasData: true }) };
  }

  findLock(name: string): string | undefined {
    return findVolumeLock(this.locks, name, (one) => this.inspect(one));
  }

  /** Creates the directory if there is none, as the engine does. */
  open(name: string): Directory {
    this.changed?.();
    this.#created += 1;
    return this.present.get(name) ?? this.put(name, `${this.#serial}-${this.#created}`, []);
  }

  put(name: string, identity: string, writes: readonly number[]): Directory {
    const { machine } = this;
    const directory = {
      name,
      machine,
      identity,
      writes: [...writes],
      isWritten: false,
      sequence: 0,
    };
    this.present.set(name, directory);
    return directory;
  }
}

export function getDigest(content: Content): string {
  const sum = (writes: readonly number[]): number => writes.reduce((all, one) => all + one, 0);
  return [...content].map(([name, writes]) => `${name}:${writes.length}:${sum(writes)}`).join();
}

/** Undefined if the disk does not have all of it. */
export function readRetiredCopy(disk: SetDisk, copy: RetiredCopy): Content | undefined {
  const standby = disk.standbys.get(copy.id);
  if (copy.standby) return standby && getNewestFiles(standby);
  const found = disk.directories.filter((one) =>
    copy.volumes.some(({ identity }) => identity === one.identity),
  );
  if (found.length < copy.volumes.length) return undefined;
  return new Map(found.map(({ name, writes }) => [name, [...writes]]));
}

/** The files once all queued patches are applied. */
export function getNewestFiles({ state, files, patches }: SimStandby): Content | undefined {
  return patches.get(state.queue.at(-1)?.sequence ?? 0) ?? files;
}
