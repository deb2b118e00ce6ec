/**
 * The frames that wait for one link. Flows are served in turn, and a flow that has just become
 * active goes first: the deficit round robin of RFC 8290.
 *
 * Invariants:
 *   Q1. Each frame leaves once or is dropped, and those of a flow leave in order.
 *   Q2. The room grows with the flows, up to `FLOW_QUEUE_BYTES_MAX`. The longest flow makes room.
 *   Q3. A frame that has waited too long is dropped, unless it is among the last of its flow.
 */

/** Bounds the memory of one link's queue. */
export const FLOW_QUEUE_BYTES_MAX = 16 * 1024 * 1024;
const FLOW_QUEUE_BYTES_MIN = 4 * 1024 * 1024;
/** Each flow adds room for two full frames. TCP backs off for seconds if it loses all of them. */
const FLOW_ROOM_BYTES = 64 * 1024;
/** Flows that take turns of their own. Further ones share as many turns, by their hash. */
const OWN_FLOWS_MAX = 1024;
/** The longest wait of a frame. The drop makes its sender slow down. */
export const FLOW_WAIT_MS_MAX = 250;
/** A longer pause is a stall of either node, which says nothing about the senders' rate. */
const STEP_MS_MAX = 50;
/** TCP needs some packets after a lost one to notice the loss without a timeout. */
export const FLOW_TAIL_FRAMES = 4;
/** The bytes that a flow may send in one turn. */
const QUANTUM_BYTES = 4096;
/** About the memory of an empty frame, so that the bound also holds for small frames. */
const FRAME_OVERHEAD_BYTES = 256;
/** A full queue drops this many bytes at once, because the search for the longest flow is slow. */
const EVICTION_BYTES = 32 * 1024;

interface Flow {
  readonly id: number;
  readonly frames: { readonly frame: Uint8Array; readonly queuedAt: number }[];
  bytes: number;
  credit: number;
}

export class FlowQueue {
  readonly #dropped: () => void;
  /** Each of these flows is in one of the two lists. */
  readonly #flows = new Map<number, Flow>();
  readonly #new: Flow[] = [];
  readonly #old: Flow[] = [];
  #bytes = 0;
  /** The time for which the link has made progress. Waits are measured on this clock. */
  #serviceMs = 0;
  #advancedAt = 0;

  constructor(dropped: () => void) {
    this.#dropped = dropped;
  }

  /** Records that the link has made progress. */
  advance(now: number): void {
    this.#serviceMs += Math.min(now - this.#advancedAt, STEP_MS_MAX);
    this.#advancedAt = now;
  }

  /** `hash` identifies the frame's flow, and is not negative. */
  push(hash: number, frame: Uint8Array): void {
    const id = this.#chooseId(hash);
    let flow = this.#flows.get(id);
    if (flow === undefined) {
      flow = { id, frames: [], bytes: 0, credit: QUANTUM_BYTES };
      this.#flows.set(id, flow);
      this.#new.push(flow);
    }

    flow.frames.push({ frame, queuedAt: this.#serviceMs });
    flow.bytes += frame.length + FRAME_OVERHEAD_BYTES;
    this.#bytes += frame.length + FRAME_OVERHEAD_BYTES;

    const room = FLOW_QUEUE_BYTES_MIN + this.#flows.size * FLOW_ROOM_BYTES;
    while (this.#bytes > Math.min(room, FLOW_QUEUE_BYTES_MAX)) this.#evict(); // Q2
  }

  shift(): Uint8Array | undefined {
    for (;;) {
      const list = this.#new.length > 0 ? this.#new : this.#old;
      const flow = list[0];
      if (flow === undefined) return undefined;

      while (this.#isOverdue(flow)) this.#drop(flow); // Q3
      const frame = flow.credit > 0 ? this.#take(flow) : undefined;
      if (frame !== undefined) {
        flow.credit -= frame.length;
        return frame;
      }

      // An empty new flow waits one round too, or it could go first again and again.
      list.shift();
      if (list === this.#old && flow.credit > 0) this.#flows.delete(flow.id);
      else this.#old.push(flow);
      if (flow.credit <= 0) flow.credit += QUANTUM_BYTES;
    }
  }

  #chooseId(hash: number): number {
    if (this.#flows.has(hash)) return hash;

    // Q1. The flow's earlier frames may wait in the shared one.
    const sharedId = -1 - (hash % OWN_FLOWS_MAX);
    return this.#flows.has(sharedId) || this.#flows.size >= OWN_FLOWS_MAX ? sharedId : hash;
  }

  #isOverdue({ frames }: Flow): boolean {
    const waitedMs = this.#serviceMs - (frames[0]?.queuedAt ?? 0);
    return frames.length > FLOW_TAIL_FRAMES && waitedMs > FLOW_WAIT_MS_MAX;
  }

  #evict(): void {
    const longest = [...this.#flows.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    const remaining = Math.max(0, longest.bytes - EVICTION_BYTES);
    while (longest.bytes > remaining) this.#drop(longest);
  }

  #drop(flow: Flow): void {
    this.#take(flow);
    this.#dropped();
  }

  #take(flow: Flow): Uint8Array | undefined {
    const frame = flow.frames.shift()?.frame;
    if (frame === undefined) return undefined;
    flow.bytes -= frame.length + FRAME_OVERHEAD_BYTES;
    this.#bytes -= frame.length + FRAME_OVERHEAD_BYTES;
    return frame;
  }
}
