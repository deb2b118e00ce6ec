/** Counts the bytes that were deleted, until the file system shows them as free. */
import type { DiskSpace } from "@skein/common/disk-policy";

/** Btrfs commits every 30 s. What is not free after this time is in a snapshot, or was shared. */
const PENDING_MS_MAX = 60_000;

export class PendingSpace {
  private bytes = 0;
  private deletedAt = 0;
  private lastFreeBytes = 0;

  /** `apply` must have seen the disk before the deletion, and not since. */
  add(bytes: number, now: number): void {
    if (bytes === 0) return;
    this.bytes += bytes;
    this.deletedAt = now;
  }

  /** Returns the space as it will be. Any rise of the free space is taken for pending bytes. */
  apply(space: DiskSpace, now: number): DiskSpace {
    const freed = Math.max(0, space.freeBytes - this.lastFreeBytes);
    this.bytes = now - this.deletedAt > PENDING_MS_MAX ? 0 : Math.max(0, this.bytes - freed);
    this.lastFreeBytes = space.freeBytes;
    return { ...space, freeBytes: space.freeBytes + this.bytes };
  }
}
