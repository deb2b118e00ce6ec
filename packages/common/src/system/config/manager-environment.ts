/** The environment in which a manager process starts. */
import { NODE_THREAD_POOL } from "../../limits.ts";

/** A manager's buffers of this size go back to the system when freed. Smaller ones are reused. */
const MANAGER_MAPPED_BYTES_MIN = 256 * 1024;

/**
 * Makes glibc return large buffers to the system when they are freed. By default it raises this
 * threshold to the largest buffer so far, and then keeps the memory of every snapshot (mallopt(3)).
 */
export function buildManagerEnvironment(inherited: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return {
    MALLOC_MMAP_THRESHOLD_: String(MANAGER_MAPPED_BYTES_MIN),
    ...NODE_THREAD_POOL,
    ...inherited,
  };
}
