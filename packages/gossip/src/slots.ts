/**
 * Probe slots, for a mesh whose members read one clock, as those of a local cluster do. Wake-ups
 * are most of what an idle process costs, so the pairs probe together at a few points of each
 * interval. The first point is the tick of all other routine work.
 *
 * n members that probe at random times first ask a frozen one after 1/n of an interval on average.
 * n/2 evenly spaced slots give the same average, and a shorter worst case.
 */
import type { NodeId } from "@skein/common/ids";
import { GOSSIP_PROBE_MS } from "@skein/common/limits";
import { type Instant, later, untilTickMs } from "@skein/common/time";

/** When it is the peer's turn to ping, a member waits this long for it and then pings itself. */
const GOSSIP_PEER_PING_WAIT_MS = 40;

export interface ProbeTimeSlot {
  /** The time from the start of each interval. Both members of a pair compute the same. */
  readonly offsetMs: number;
  /** This member pings in even (0) or odd (1) intervals, and its peer in the others. */
  readonly turn: number;
}

/** The slots of the pairs that `self` is part of. `live` lists the live members in order of id. */
export function assignProbeTimeSlots(
  self: NodeId,
  live: readonly NodeId[],
): ReadonlyMap<NodeId, ProbeTimeSlot> {
  const count = Math.ceil(live.length / 2);
  const own = live.indexOf(self);
  const slots = new Map<NodeId, ProbeTimeSlot>();
  if (own < 0) return slots;
  for (const [other, id] of live.entries()) {
    if (other === own) continue;
    const offsetMs = Math.floor((((own + other) % count) * GOSSIP_PROBE_MS) / count);
    slots.set(id, { offsetMs, turn: own < other ? 0 : 1 });
  }
  return slots;
}

/** When to probe next, unless the peer's ping comes first. */
export function nextProbeAt(now: Instant, { offsetMs, turn: parity }: ProbeTimeSlot): Instant {
  const at = later(now, untilTickMs(later(now, GOSSIP_PROBE_MS - offsetMs), GOSSIP_PROBE_MS));
  const isOwnInterval = Math.floor(at / GOSSIP_PROBE_MS) % 2 === parity;
  return isOwnInterval ? at : later(at, GOSSIP_PEER_PING_WAIT_MS);
}
