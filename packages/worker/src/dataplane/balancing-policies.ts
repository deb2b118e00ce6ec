/**
 * Balancing policies, which choose the eligible backend that gets the next connection. Each is a
 * function of `BalancingInput`. The only state is the round-robin position and the random
 * generator.
 */
import type { BalancingPolicy } from "@skein/common/model/ingress-options";
import type { RouteBackend } from "@skein/common/model/routes";

interface BalancingInput {
  readonly backends: readonly RouteBackend[];
  /** The round-robin position. */
  readonly next: number;
  readonly isEligible: (backend: RouteBackend) => boolean;
  /** Connections and requests that this node has open with the task. */
  readonly load: (backend: RouteBackend) => number;
  /** Returns an integer from 0 up to, but not including, `bound`. */
  readonly random: (bound: number) => number;
  /** The client's address, for a policy that keeps clients with their tasks. */
  readonly source: string;
}

/** Each policy returns the chosen backend's index, or undefined if none is eligible. */
export const BALANCING_POLICIES: Readonly<
  Record<BalancingPolicy, (input: BalancingInput) => number | undefined>
> = {
  "round-robin": roundRobin,
  "least-connections": leastConnections,
  "power-of-two": powerOfTwo,
  "source-hash": sourceHash,
};

function roundRobin({ backends, next, isEligible }: BalancingInput): number | undefined {
  for (let step = 0; step < backends.length; step += 1) {
    const index = (next + step) % backends.length;
    const backend = backends[index];
    if (backend !== undefined && isEligible(backend)) return index;
  }
  return undefined;
}

/** Ties go round robin. Otherwise an idle service would always use its first task. */
function leastConnections({
  backends,
  next,
  isEligible,
  load,
}: BalancingInput): number | undefined {
  let best: number | undefined;
  let least = Number.POSITIVE_INFINITY;
  for (let step = 0; step < backends.length; step += 1) {
    const index = (next + step) % backends.length;
    const backend = backends[index];
    if (backend === undefined || !isEligible(backend)) continue;
    const current = load(backend);
    if (current >= least) continue;
    [best, least] = [index, current];
  }
  return best;
}

/** Picks the less loaded of two random backends (Mitzenmacher), which is nearly optimal. */
function powerOfTwo({ backends, isEligible, load, random }: BalancingInput): number | undefined {
  const open = backends.filter(isEligible);
  const pick = random(open.length);
  const first = open[pick];
  const second = open[(pick + 1 + random(Math.max(open.length - 1, 1))) % open.length];
  return first && second && backends.indexOf(load(second) < load(first) ? second : first);
}

/**
 * Rendezvous hashing (Thaler, Ravishankar): removing a task moves only that task's clients, and all
 * nodes agree without coordination.
 */
function sourceHash({ backends, isEligible, source }: BalancingInput): number | undefined {
  let best: number | undefined;
  let highest = -1;
  backends.forEach((backend, index) => {
    if (!isEligible(backend)) return;
    const weight = hashText(`${source} ${backend.taskId}`);
    if (weight > highest) [best, highest] = [index, weight];
  });
  return best;
}

/** 32-bit FNV-1a with a final mix, without which the last characters barely affect high bits. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
