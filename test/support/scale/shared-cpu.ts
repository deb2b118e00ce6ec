/**
 * Runs the task work of a host's nodes in short slices. On real machines one node's work cannot
 * delay another node's heartbeat, so it must not do so here.
 */
const SLICE_MS = 20;

const queue: (() => void)[] = [];

/** Runs `work` in a later turn of the event loop, in the order of the calls. */
export function runInTurn(work: () => void): void {
  if (queue.push(work) === 1) setImmediate(runSlice);
}

function runSlice(): void {
  const end = performance.now() + SLICE_MS;
  let done = 0;
  for (; done < queue.length && performance.now() < end; done += 1) queue[done]?.();
  queue.splice(0, done);
  if (queue.length > 0) setImmediate(runSlice);
}
