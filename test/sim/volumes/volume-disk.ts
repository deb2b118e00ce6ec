/** The named volumes of one simulated machine. They survive every crash, as synced files do. */

import type { NodeId } from "@skein/common/ids";
import type { FoundVolume } from "@skein/common/model/volume";
import type { VolumeDisk } from "@skein/worker/engine/volumes/disk";
import type { SimProcessClock } from "../sim-clock.ts";
import type { World } from "../world/world.ts";

/** What a task appends to each of its volumes when it starts. */
export interface Line {
  /** "db.1". Empty for files that no task wrote. */
  readonly replica: string;
  /** When the task was placed, or the files were put there. */
  readonly at: number;
  /** `Placement.order` of the task. */
  readonly order?: number;
}

export interface Directory {
  readonly name: string;
  readonly machine: string;
  readonly identity: string;
  readonly lines: Line[];
  /** When a leader first confirmed a report that listed it with files. */
  reportedAt: number;
  /** The node that sent the last such report. */
  reportedBy?: NodeId | undefined;
}

export class SimVolumeDisk {
  readonly present = new Map<string, Directory>();
  /** Directories that are out of reach, as on a file system that is not mounted. */
  readonly hidden = new Map<string, Directory>();
  readonly #world: World;
  readonly #machine: string;
  readonly #removed = new Set<string>();
  readonly #removedSinceScan = new Set<string>();
  #created = 0;
  #changed: (() => void) | undefined;

  constructor(world: World, machine: string) {
    this.#world = world;
    this.#machine = machine;
  }

  /** The disk as one worker process sees it. */
  attach(clock: SimProcessClock): VolumeDisk {
    let filled: readonly Directory[] = [];
    return {
      scan: (done) => {
        this.#removedSinceScan.clear();
        const all = [...this.present.values()];
        filled = all.filter(({ lines }) => lines.length > 0);
        const report = { found: all.map(toFound), removed: [...this.#removed] };
        clock.deliver(2, () => done(report));
      },
      inspect: (name) => {
        const directory = this.present.get(name);
        return directory && toFound(directory);
      },
      confirmRemovals: (names) => {
        for (const name of names) if (!this.#removedSinceScan.has(name)) this.#removed.delete(name);
        const now = this.#world.clock.now();
        const node = this.#world.nodes.find(({ name }) => name === this.#machine);
        for (const directory of filled) {
          directory.reportedAt = Math.min(directory.reportedAt, now);
          directory.reportedBy = node?.config.nodeId;
        }
      },
      onChange: (listener) => {
        this.#changed = () => clock.deliver(0, listener);
      },
    };
  }

  /** Creates the directory if there is none, as the engine does. */
  open(name: string): Directory {
    this.#changed?.();
    const known = this.present.get(name);
    if (known !== undefined) return known;
    this.#created += 1;
    const machine = this.#machine;
    const identity = `${machine}-${this.#created}`;
    const directory: Directory = { name, machine, identity, lines: [], reportedAt: Infinity };
    this.present.set(name, directory);
    return directory;
  }

  remove(name: string): void {
    this.present.delete(name);
    this.hidden.delete(name);
    this.#removed.add(name);
    this.#removedSinceScan.add(name);
    this.#changed?.();
  }

  /** Nothing tells the worker. */
  hide(directory: Directory): void {
    this.present.delete(directory.name);
    this.hidden.set(directory.name, directory);
  }

  /** Returns false if the user gave the directory up, and its place has new data. */
  reveal(directory: Directory): boolean {
    const { name } = directory;
    if (this.hidden.get(name) !== directory) return false;
    this.hidden.delete(name);
    if (this.present.get(name)?.lines.length) return false;
    this.present.set(name, directory);
    return true;
  }
}

function toFound({ name, identity, lines }: Directory): FoundVolume {
  return { name, identity, ...(lines.length > 0 && { hasData: true }) };
}
