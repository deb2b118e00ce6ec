/**
 * Simulates Raft alone: members with the production machine, driver and log on simulated disks, an
 * unreliable network, and clients that use registers. It is much faster than the whole-cluster
 * simulator, so it covers many more seeds.
 */
import { assert, must } from "@skein/common/assert";
import { type LogIndex, type RaftId, raftId } from "@skein/common/ids";
import type { RaftConfiguration } from "@skein/raft/protocol";
import { isMember, listMembers } from "@skein/raft/quorum";
import type { RaftLimits } from "../../../packages/raft/src/timing.ts";
import type { ClientNode, ClientWorld } from "../clients/server.ts";
import { SimClock } from "../sim-clock.ts";
import { SimRandom } from "../sim-random.ts";
import { RaftChecks } from "../world/raft-checks.ts";
import { RaftMember } from "./raft-member.ts";
import { RaftNetwork } from "./raft-network.ts";
import { drawConfiguration, drawLimits, drawPace, drawRates } from "./raft-rates.ts";

/** The number of new members that may join during one run. */
const JOINERS_MAX = 4;
/** How often the current leader is asked to remove a lost member. */
const REMOVAL_MS = 500;
/** After healing, a process that stopped itself is restarted after this delay. */
const STARTED_AGAIN_MS = 100;
const NOBODY: RaftConfiguration = { voters: [], learners: [], addresses: {} };

export class RaftWorld implements ClientWorld {
  readonly clock = new SimClock();
  readonly random: SimRandom;
  readonly network: RaftNetwork;
  readonly members: RaftMember[] = [];
  readonly raft = new RaftChecks();
  readonly trace: string[] = [];
  readonly first: RaftConfiguration;
  /** The number of members whose clocks run too fast or too slow. */
  drifting = 0;
  readonly #limits: Partial<RaftLimits>;
  readonly #digests = new Map<LogIndex, number>();
  /** True after healing. Clients then use only current members; removed ones never answer. */
  #ending = false;

  constructor(seed: number) {
    this.random = new SimRandom(seed);
    const draw = this.random.fork("world");
    this.first = drawConfiguration(draw);
    this.#limits = drawLimits(draw);
    this.network = new RaftNetwork({
      clock: this.clock,
      random: this.random.fork("network"),
      rates: drawRates(draw),
      member: (id) => this.members.find((member) => member.id === id),
    });
    for (const id of listMembers(this.first)) this.#add(id, this.first);
    this.note(`seed ${seed}: ${this.first.voters.join(" ")} ${JSON.stringify(this.network.rates)}`);
  }

  get clientNodes(): readonly ClientNode[] {
    const configuration = this.leader()?.process?.raft.status().configuration;
    if (!this.#ending || configuration === undefined) return this.members;
    return this.members.filter((member) => isMember(configuration, member.id));
  }

  /** The running leader with the highest term. */
  leader(): RaftMember | undefined {
    return this.leaders().toSorted((a, b) => getTerm(b) - getTerm(a))[0];
  }

  leaders(): readonly RaftMember[] {
    return this.members.filter((member) => member.running?.raft.status().role === "leader");
  }

  any(random: SimRandom): RaftMember {
    return must(this.members[random.below(this.members.length)], "a member");
  }

  start(member: RaftMember): void {
    if (member.lives) return;
    member.start();
    for (const other of this.members) {
      if (other === member) continue;
      other.deliver(5, (process) => process.submit({ kind: "peer-linked", peer: member.id }));
      member.deliver(5, (process) => process.submit({ kind: "peer-linked", peer: other.id }));
    }
  }

  /**
   * Kills the member's process. The others may or may not notice soon. Does nothing after healing,
   * even for a fault scheduled earlier, because nothing would restart the victim.
   */
  kill(member: RaftMember, loss: "process" | "random"): void {
    if (!member.lives || this.#ending) return;
    member.kill(loss);
    this.#spread(member);
  }

  /**
   * Whether the cluster can lose this member for good. Every member must know of at least three
   * voters, and no member may be lost already.
   */
  canLose(member: RaftMember): boolean {
    if (!member.lives || this.#ending || this.members.some((one) => one.isLost)) return false;
    return this.members.every(({ process }) => {
      const status = process?.raft.status();
      if (status === undefined) return false;
      const known = [status.configuration, status.committedConfiguration];
      return known.every(({ voters, outgoing }) => voters.length >= 3 && outgoing === undefined);
    });
  }

  /** Starts a new member. After `JOINERS_MAX`, picks any existing or removed member instead. */
  joiner(random: SimRandom): RaftId {
    const joined = this.members.length - listMembers(this.first).length;
    if (joined >= JOINERS_MAX) return this.any(random).id;
    const member = this.#add(raftId(`j${joined + 1}`), NOBODY);
    this.start(member);
    return member.id;
  }

  /** Ends all faults. From now on every current member must serve requests. */
  heal(): void {
    this.#ending = true;
    this.network.heal();
    for (const member of this.members) {
      member.disk.disk.setFault(undefined);
      member.disk.disk.observe(undefined);
      member.disk.slowness = 1;
      member.continue();
      this.start(member);
    }
  }

  note(line: string): void {
    this.trace.push(`${this.clock.exactNow().toFixed(3)} ${line}`);
  }

  until(what: string, limitMs: number, done: () => boolean): void {
    const reached = this.clock.runWhileNot(done, limitMs);
    assert(reached, () => `${what}: not within ${limitMs} ms of virtual time`);
    this.note(what);
  }

  #add(id: RaftId, bootstrap: RaftConfiguration): RaftMember {
    const random = this.random.fork(id);
    const pace = drawPace(random);
    if (pace !== 100) this.drifting += 1;
    const member: RaftMember = new RaftMember({
      id,
      bootstrap,
      clock: this.clock,
      random,
      limits: this.#limits,
      pace,
      wire: this.network,
      createRaft: this.raft.create,
      ended: (reason) => {
        this.note(`${id} ended: ${reason}`);
        this.#spread(member);
        // A disk failure from before healing may be noticed only afterwards. No fault's undo will
        // restart the process then, so restart it as a supervisor would.
        if (this.#ending) this.clock.after(STARTED_AGAIN_MS, () => this.start(member));
        if (member.isLost) this.#remove(id);
      },
      applied: (index, digest) => this.#applied(id, index, digest),
      roleChanged: ({ role, term, ready }) =>
        this.note(`${id} ${role} term ${term}${ready ? " ready" : ""}`),
    });
    this.members.push(member);
    return member;
  }

  /** Keeps asking the leader to remove a lost member, as real managers do when it is replaced. */
  #remove(id: RaftId): void {
    this.clock.after(REMOVAL_MS, () => {
      const leader = this.leader();
      const configuration = leader?.process?.raft.status().configuration;
      if (configuration !== undefined && isMember(configuration, id)) {
        leader?.deliver(0, (process) => process.change({ kind: "remove", id }));
      }
      this.#remove(id);
    });
  }

  #spread(member: RaftMember): void {
    const random = this.random.fork(`death of ${member.id} at ${this.clock.now()}`);
    for (const other of this.members) {
      if (other === member || random.once(2)) continue;
      other.deliver(random.between(0, 30), (process) => {
        if (!member.lives) process.submit({ kind: "peer-gone", peer: member.id });
      });
    }
  }

  /** Checks state machine safety by comparing the state machines' own digests. */
  #applied(id: RaftId, index: LogIndex, digest: number): void {
    const known = this.#digests.get(index) ?? digest;
    assert(known === digest, () => `${id} has another state at ${index}`);
    this.#digests.set(index, digest);
  }
}

function getTerm(member: RaftMember): number {
  return member.process?.raft.status().term ?? 0;
}
