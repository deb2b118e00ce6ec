/**
 * A set for short-lived members, each of which stores its own position. A `Set` would keep removed
 * members alive until a full collection (id-map.ts explains why). A member is in one set at most.
 */

export interface ArraySetMember {
  /** Belongs to the set. */
  position?: number;
}

export class ArraySet<Member extends ArraySetMember> {
  readonly #members: Member[] = [];

  get size(): number {
    return this.#members.length;
  }

  has(member: Member): boolean {
    return member.position !== undefined && this.#members[member.position] === member;
  }

  add(member: Member): void {
    if (!this.has(member)) member.position = this.#members.push(member) - 1;
  }

  delete(member: Member): void {
    const { position } = member;
    if (position === undefined || !this.has(member)) return;
    const last = this.#members.pop();
    if (last === undefined || last === member) return;
    this.#members[position] = last;
    last.position = position;
  }

  /** In no fixed order. Skips members that are deleted meanwhile, and those that are added. */
  *[Symbol.iterator](): Iterator<Member> {
    for (const member of [...this.#members]) if (this.has(member)) yield member;
  }
}
