/**
 * A simulated cluster of gossip members with one clock and one seed. It measures when members learn
 * of changes, and records every live member that was declared dead.
 */

import { isSameRootHash } from "@skein/common/hash";
import { type NodeId, nodeId } from "@skein/common/ids";
import { createGossip, type GossipOptions } from "@skein/gossip/gossip";
import { encodeMemberEntry } from "@skein/gossip/member-info";
import { type GossipEffect, type GossipEntry, MEMBERS_NAMESPACE } from "@skein/gossip/protocol";
import { computeRootHash } from "@skein/gossip/state";
import { SimClock } from "../sim-clock.ts";
import { SimRandom } from "../sim-random.ts";
import { Fabric } from "./fabric.ts";
import { FIRST_EPOCH, SimMember } from "./sim-member.ts";

export interface FalseDeath {
  readonly at: number;
  readonly by: NodeId;
  readonly subject: NodeId;
}

export class GossipWorld {
  readonly clock = new SimClock();
  readonly random: SimRandom;
  readonly fabric: Fabric;
  readonly members: SimMember[] = [];
  /** Members declared dead while running, or while paused for less than three seconds. */
  readonly falseDeaths: FalseDeath[] = [];
  readonly #byId = new Map<NodeId, SimMember>();
  #index = 0;
  readonly #roster = new Set<NodeId>();
  /**
   * The member list as key-value pairs. All members share this one array, or a large world would
   * not fit in memory.
   */
  #facts: readonly GossipEntry[] | undefined;
  /** Called whenever the state that a member exposes to its readers changes. */
  onChange: (member: SimMember, effect: Extract<GossipEffect, { kind: "changed" }>) => void = () =>
    undefined;

  /** With `isSettled`, all members know each other from the start, as they would after `admit`. */
  constructor(seed: number, count: number, isSettled = false) {
    this.random = new SimRandom(seed);
    this.fabric = new Fabric(this.clock, this.random);
    const knows = isSettled ? this.#commonKnowledge(count) : undefined;
    for (let number = 0; number < count; number += 1) this.add(knows);
  }

  /** Starts a process. It becomes a member with the next `admit`. */
  add(knows?: GossipOptions["knows"], sharesClock = false): SimMember {
    const id = idOf(this.members.length);
    const member = new SimMember(id, this.fabric, {
      find: (other) => this.#byId.get(other),
      noted: (by, effect) => this.#noted(by, effect),
    });
    this.members.push(member);
    this.#byId.set(id, member);
    this.#roster.add(id);
    this.#facts = undefined;
    member.start(knows, sharesClock);
    return member;
  }

  /**
   * Builds the state that all members of a settled world share, once, in a throwaway member. If
   * 5,000 members each built it, they would need ten gigabytes and an hour.
   */
  #commonKnowledge(count: number): GossipOptions["knows"] {
    const ids = Array.from({ length: count }, (_, number) => idOf(number));
    const now = this.clock.process({ instantOffsetMs: 1000 }).now();
    const epoch = FIRST_EPOCH;
    const self = nodeId("guest");
    const guest = createGossip({ self, epoch, now, random: this.random });
    this.#index = 1;
    const told = { kind: "store", owner: MEMBERS_NAMESPACE, complete: true, remove: [] } as const;
    guest.step(now, { ...told, index: this.#index, put: ids.map(toRosterEntry) });
    guest.step(now, { kind: "opened", link: 2, nodeId: idOf(0), dialled: false });
    const statements = ids.map(
      (subject) => ({ subject, epoch, round: 0, state: "alive" }) as const,
    );
    const deltas = ids.map((owner) => ({ owner, epoch, base: 0, to: 1, records: [] }));
    const message = { kind: "news", statements, deltas } as const;
    guest.step(now, { kind: "received", link: 2, message });
    const knows = guest.inspect();
    knows.spaces.drop(self); // Remove the throwaway member's own namespace.
    return knows;
  }

  member(number: number): SimMember {
    const member = this.members[number];
    if (member === undefined) throw new Error(`no member ${number}`);
    return member;
  }

  readonly named = (id: NodeId): SimMember | undefined => this.#byId.get(id);

  /** Delivers the store's roster to these members, by default to all. */
  admit(to: readonly SimMember[] = this.members): void {
    this.#index += 1;
    for (const member of to) this.tellRoster(member);
  }

  tellRoster(member: SimMember): void {
    this.#facts ??= Array.from(this.#roster, toRosterEntry);
    const put = this.#facts;
    const told = { kind: "store", owner: MEMBERS_NAMESPACE, complete: true, remove: [] } as const;
    member.submit({ ...told, index: this.#index, put });
  }

  remove(member: SimMember): void {
    this.#roster.delete(member.id);
    this.#facts = undefined;
  }

  settle(milliseconds = 5000): void {
    this.clock.runFor(milliseconds, 1e9);
  }

  live(): readonly SimMember[] {
    return this.members.filter((member) => member.isUp() && this.#roster.has(member.id));
  }

  believes(by: SimMember, subject: SimMember): "alive" | "suspect" | "dead" | "unknown" {
    return by.gossip.inspect().members.get(subject.id)?.state ?? "unknown";
  }

  /**
   * Milliseconds until all other running members believe the subject dead. Undefined on timeout.
   */
  untilAllBelieveDead(subject: SimMember, limitMs: number): number | undefined {
    const began = this.clock.exactNow();
    const knows = (by: SimMember): boolean =>
      by === subject || !by.isRunning() || this.believes(by, subject) === "dead";
    const done = allOf(this.live(), knows);
    return this.clock.runWhileNot(done, limitMs) ? this.clock.exactNow() - began : undefined;
  }

  /** Milliseconds until every live member shows this value. */
  untilAllSee(owner: SimMember, key: string, value: string, limitMs: number): number | undefined {
    const began = this.clock.exactNow();
    const sees = (by: SimMember): boolean =>
      by.gossip.inspect().spaces.value(owner.id, key) === value && !this.#isHidden(by, owner);
    const done = allOf(this.live(), sees);
    return this.clock.runWhileNot(done, limitMs) ? this.clock.exactNow() - began : undefined;
  }

  /** Describes a view that is wrong or differs from the others. Undefined if there is none. */
  difference(): string | undefined {
    const live = this.live();
    const [first] = live;
    if (first === undefined) return undefined;
    const root = computeRootHash(first.gossip.inspect());
    const other = live.find((by) => !isSameRootHash(computeRootHash(by.gossip.inspect()), root));
    if (other !== undefined) return `${other.id} differs from ${first.id}`;
    for (const by of live) {
      const found = this.#findMismatch(by, live.length);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #findMismatch(by: SimMember, live: number): string | undefined {
    const { members } = by.gossip.inspect();
    for (const id of this.#roster) {
      const subject = this.#byId.get(id);
      const up = subject?.isUp() === true;
      const state = members.get(id)?.state;
      if ((state === "alive") !== up) return `${by.id} takes ${id} for ${state}`;
      // Equal root hashes imply equal versions, so a large world compares only some values.
      const checksAt = live <= 200 || this.random.below(live) === 0;
      if (up && checksAt && this.#valuesAt(by, id) !== this.#valuesAt(subject, id)) {
        return `${by.id} has other values of ${id}`;
      }
    }
    return undefined;
  }

  /** Milliseconds until `difference` finds nothing, polled every 50 ms. */
  untilEqual(limitMs: number): number | undefined {
    const began = this.clock.exactNow();
    while (this.clock.exactNow() - began <= limitMs) {
      if (this.difference() === undefined) return this.clock.exactNow() - began;
      this.clock.runFor(50, 1e9);
    }
    return undefined;
  }

  check(): void {
    for (const member of this.live()) member.check();
  }

  #valuesAt(by: SimMember, owner: NodeId): string {
    return JSON.stringify(by.gossip.values(owner));
  }

  #isHidden(by: SimMember, owner: SimMember): boolean {
    return this.believes(by, owner) === "dead";
  }

  #noted(by: SimMember, effect: GossipEffect): void {
    if (effect.kind === "changed") {
      this.onChange(by, effect);
      if (!effect.members) return;
      for (const subject of effect.owners) this.#watch(by, subject);
    }
  }

  #watch(by: SimMember, subject: NodeId): void {
    if (subject === MEMBERS_NAMESPACE || this.#byId.get(subject)?.isWell() !== true) return;
    const { members } = by.gossip.inspect();
    const believed = members.get(subject);
    if (believed?.state !== "dead" || believed.evidence === "left") return;
    this.falseDeaths.push({ at: this.clock.exactNow(), by: by.id, subject });
  }
}

function idOf(number: number): NodeId {
  return nodeId(`n${String(number).padStart(4, "0")}`);
}

function toRosterEntry(id: NodeId): GossipEntry {
  return encodeMemberEntry(id, { name: id, role: "worker", address: id });
}

/**
 * A check that is true once each item has satisfied `holds`. It runs often, so it skips items that
 * already passed.
 */
function allOf<T>(items: readonly T[], holds: (item: T) => boolean): () => boolean {
  const missing = [...items];
  return () => {
    for (let last = missing.at(-1); last !== undefined; last = missing.at(-1)) {
      if (!holds(last)) return false;
      missing.pop();
    }
    return true;
  };
}
