/**
 * K hash rings over the members (Rapid, ATC 2018 §4.1), from which every member computes the same
 * observers. A node observes its successor on each ring and links with both neighbours. Dead
 * members are skipped, so the rings stay closed. Small clusters are a full mesh.
 *
 * Invariants:
 *   R1. Equal members and equal liveness give equal rings, whatever the order of arrival.
 *   R2. `observers` and `observed` are each other's inverse.
 */
import { must } from "@skein/common/assert";
import { hashText } from "@skein/common/hash";
import { compareIds, type NodeId } from "@skein/common/ids";
import { GOSSIP_RINGS } from "@skein/common/limits";

/** Up to this many members form a full mesh, which the rings would produce anyway. */
export const GOSSIP_MESH_MAX = 9;

/** The members sorted by id. Each ring holds indexes into `ids`, a few bytes per member. */
interface BuiltRings {
  readonly ids: readonly NodeId[];
  readonly rings: readonly Uint32Array[];
}

export type LivenessCheck = (id: NodeId) => boolean;

export class ObserverRings {
  private members = new Set<NodeId>();
  private isShared = false;
  private built: BuiltRings | undefined;

  /** Returns a copy-on-write copy. */
  share(): ObserverRings {
    const copy = new ObserverRings();
    copy.built = this.build();
    copy.members = this.members;
    copy.isShared = this.isShared = true;
    return copy;
  }

  put(id: NodeId): void {
    if (this.members.has(id)) return;
    this.change().add(id);
  }

  remove(id: NodeId): void {
    if (this.members.has(id)) this.change().delete(id);
  }

  size(): number {
    return this.members.size;
  }

  isMesh(): boolean {
    return this.members.size <= GOSSIP_MESH_MAX;
  }

  /** The members that `id` observes. */
  observed(id: NodeId, isLive: LivenessCheck): readonly NodeId[] {
    return this.isMesh() ? this.others(id, isLive) : this.next(id, isLive, 1);
  }

  /** The members that observe `id`. */
  observers(id: NodeId, isLive: LivenessCheck): readonly NodeId[] {
    return this.isMesh() ? this.others(id, isLive) : this.next(id, isLive, -1);
  }

  /** The predecessor and successor on every ring, without duplicates. */
  neighbours(id: NodeId, isLive: LivenessCheck): readonly NodeId[] {
    if (this.isMesh()) return this.others(id, isLive);
    return [...new Set([...this.next(id, isLive, 1), ...this.next(id, isLive, -1)])];
  }

  /** All members, in order of id. */
  ids(): readonly NodeId[] {
    return this.build().ids;
  }

  /** Lists the members of each ring in ring order, for display. */
  list(): readonly (readonly NodeId[])[] {
    const { ids, rings } = this.build();
    return rings.map((ring) => Array.from(ring, (at) => idAt(ids, at)));
  }

  private change(): Set<NodeId> {
    if (this.isShared) this.members = new Set(this.members);
    this.isShared = false;
    this.built = undefined;
    return this.members;
  }

  private others(id: NodeId, isLive: LivenessCheck): readonly NodeId[] {
    return [...this.members].filter((other) => other !== id && isLive(other)).toSorted(compareIds);
  }

  private next(id: NodeId, isLive: LivenessCheck, step: 1 | -1): readonly NodeId[] {
    const found = new Set<NodeId>();
    const { ids, rings } = this.build();
    for (const [number, ring] of rings.entries()) {
      const start = findPosition({ ids, ring, number }, id);
      for (let offset = 1; offset <= ring.length; offset += 1) {
        const other = idAt(ids, ring[(start + step * offset + ring.length * 2) % ring.length] ?? 0);
        if (other === id || !isLive(other)) continue;
        found.add(other);
        break;
      }
    }
    return [...found];
  }

  private build(): BuiltRings {
    if (this.built === undefined) {
      const ids = [...this.members].sort(compareIds);
      const numbers = Array.from({ length: GOSSIP_RINGS }, (_, number) => number);
      this.built = { ids, rings: numbers.map((number) => buildRing(ids, number)) };
    }
    return this.built;
  }
}

function buildRing(ids: readonly NodeId[], number: number): Uint32Array {
  const hashes = Int32Array.from(ids, (id) => ringHash(id, number));
  const indexes = Uint32Array.from(ids, (_, at) => at);
  // Ties are broken by index, which is the order of the ids.
  return indexes.sort((a, b) => (hashes[a] ?? 0) - (hashes[b] ?? 0) || a - b);
}

/** Finds the position that `id` has or would have, so a non-member also has neighbours. */
function findPosition(
  { ids, ring, number }: { ids: readonly NodeId[]; ring: Uint32Array; number: number },
  id: NodeId,
): number {
  const hash = ringHash(id, number);
  let low = 0;
  let high = ring.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = idAt(ids, ring[middle] ?? 0);
    const isBefore = ringHash(other, number) - hash || compareIds(other, id);
    if (isBefore < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function ringHash(id: NodeId, number: number): number {
  return hashText(id, number + 11);
}

function idAt(ids: readonly NodeId[], at: number): NodeId {
  return must(ids[at], `member ${at} of ${ids.length}`);
}
