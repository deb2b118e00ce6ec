/** Which volumes a `lock` job keeps from being used. */
import type { FoundVolume } from "@skein/common/model/volume";
import type { VolumeDirectory } from "@skein/common/model/volume-job";

/**
 * Describes the lock on a volume, if it has one. A directory with another identity has replaced the
 * locked one, and is free.
 */
export function findVolumeLock(
  locks: readonly VolumeDirectory[],
  name: string,
  inspect: (name: string) => FoundVolume | undefined,
): string | undefined {
  const named = locks.filter((lock) => lock.name === name);
  if (named.length === 0) return undefined;
  const identity = inspect(name)?.identity;
  if (identity !== undefined && named.every((lock) => lock.identity !== identity)) return undefined;
  return `volume ${name} is locked by a move, restore or standby promotion; see skein volume ls`;
}
