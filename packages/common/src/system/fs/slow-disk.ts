/**
 * Simulates a slow disk for `skein slow --disk`: every sync of this process takes longer. The state
 * is global because all of a process's files are on the same simulated disk.
 */
import { DISK_HANG_MS } from "../../limits.ts";
import { DelayQueue } from "../delay-queue.ts";
import { systemClock } from "../system-clock.ts";

const syncs = new DelayQueue(systemClock());

let hasFailed = false;

export function isHangInjected(): boolean {
  return syncs.delayMs >= DISK_HANG_MS;
}

/** The worker has found that its disk hangs or takes no writes. */
export function setDiskFailed(isFailed: boolean): void {
  hasFailed = isFailed;
}

/** Call before a synchronous write, which would block the event loop while the disk hangs. */
export function requireWorkingDisk(): void {
  if (hasFailed || isHangInjected()) throw new Error("the node's disk takes no writes");
}

export function setFsyncDelay(delayMs: number): void {
  syncs.setDelay(delayMs);
}

/** Call after an asynchronous sync. Without a delay, `done` is called synchronously. */
export function afterFsyncDelay(done: () => void): void {
  syncs.run(done);
}

/** Call after a synchronous sync. It blocks the thread, as that sync does on a slow disk. */
export function blockForFsyncDelay(): void {
  const { delayMs } = syncs;
  if (delayMs > 0 && !isHangInjected())
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
}
