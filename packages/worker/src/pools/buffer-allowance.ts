/**
 * Decides how much each connection of a service may buffer. The more of the node's budget a service
 * holds, the less each of its connections gets. No connection waits for another's bytes, so stalled
 * clients starve nobody, and a proxy and its backend cannot deadlock.
 */
import { READ_BUFFER_BYTES, SPLICE_QUEUE_BYTES_MAX, STREAM_WINDOW_BYTES } from "../limits.ts";
import { BUFFER_BUDGET_BYTES_MAX, BUFFER_BUDGET_BYTES_MIN } from "./limits.ts";

/** The budget is this part of the node's memory. Garbage and TLS sessions come on top. */
const MEMORY_PER_BUDGET = 16;

export interface Allowance {
  /** It applies from this share of the pool on. */
  readonly fromShare: number;
  /** The size of one read. */
  readonly readBytes: number;
  /** A longer write queue pauses its source. */
  readonly queueBytes: number;
  /** What another node may send on a stream before its reader has taken any. */
  readonly windowBytes: number;
}

export const FULL_ALLOWANCE: Allowance = {
  fromShare: 0,
  readBytes: READ_BUFFER_BYTES,
  queueBytes: SPLICE_QUEUE_BYTES_MAX,
  windowBytes: STREAM_WINDOW_BYTES,
};
const REDUCED_ALLOWANCE: Allowance = {
  fromShare: 1 / 6,
  readBytes: 32 * 1024,
  queueBytes: 0,
  windowBytes: 128 * 1024,
};
export const LEAST_ALLOWANCE: Allowance = {
  fromShare: 1 / 3,
  readBytes: 8 * 1024,
  queueBytes: 0,
  windowBytes: 16 * 1024,
};

export function chooseBudgetBytes(memoryBytes: number): number {
  const bytes = Math.floor(memoryBytes / MEMORY_PER_BUDGET);
  return Math.min(Math.max(bytes, BUFFER_BUDGET_BYTES_MIN), BUFFER_BUDGET_BYTES_MAX);
}

/** An allowance shrinks at once. It grows late, because each change costs a frame per stream. */
export function chooseAllowance(current: Allowance, share: number): Allowance {
  if (share >= LEAST_ALLOWANCE.fromShare) return LEAST_ALLOWANCE;
  if (current !== FULL_ALLOWANCE && share >= (current.fromShare * 3) / 4) return current;
  return share >= REDUCED_ALLOWANCE.fromShare ? REDUCED_ALLOWANCE : FULL_ALLOWANCE;
}
