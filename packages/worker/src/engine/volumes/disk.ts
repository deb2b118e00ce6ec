/** The agent's view of a node's volumes. inventory.ts implements it, as does the simulator. */
import type { FoundVolume, VolumeReport } from "@skein/common/model/volume";

/** The named volumes on a node's disk. */
export interface VolumeDisk {
  /**
   * The callback gets undefined if the disk cannot be read. With `names`, the report may be a
   * partial one: of those volumes, the removed ones, and those that have got their first file.
   */
  scan(done: (report: VolumeReport | undefined) => void, names?: ReadonlySet<string>): void;
  inspect(name: string): FoundVolume | undefined;
  /** Describes the volume's lock (locks.ts), if it has one. */
  findLock?(name: string): string | undefined;
  /** Forgets the removals that the last scan listed, unless they have happened again. */
  confirmRemovals(names: readonly string[]): void;
  /** The listener gets the name of the volume, if only one has changed. */
  onChange(listener: (name?: string) => void): void;
}
