/** One simulated gossip member: the production state machine and driver in a simulated process. */

import { StateMachineDriver } from "@skein/common/host/driver";
import type { NodeId } from "@skein/common/ids";
import type { LinkCloseInfo } from "@skein/common/io/network";
import type { GossipMessage } from "@skein/common/wire/gossip-messages";
import { describeGossip } from "@skein/gossip/describe";
import { createGossip, type Gossip, type GossipOptions } from "@skein/gossip/gossip";
import { checkGossipInvariants } from "@skein/gossip/invariants";
import type { GossipEffect, GossipInput } from "@skein/gossip/protocol";
import type { SimProcessClock } from "../sim-clock.ts";
import type { Fabric, Pair } from "./fabric.ts";

/** The documented guarantee: a process paused for less than this is not declared dead. */
const WELL_MS = 3000;
/** The epoch of processes that start together with the world. */
export const FIRST_EPOCH = 1_000_000;

export interface MemberHooks {
  readonly find: (id: NodeId) => SimMember | undefined;
  readonly noted: (member: SimMember, effect: GossipEffect) => void;
}

export class SimMember {
  readonly id: NodeId;
  /** This member's phase within the network's read interval (`Fabric.turnMs`), from 0 to 1. */
  readonly place: number;
  readonly #fabric: Fabric;
  readonly #hooks: MemberHooks;
  readonly #pairs = new Map<number, Pair>();
  #clock: SimProcessClock | undefined;
  #driver: StateMachineDriver<GossipInput, GossipEffect> | undefined;
  #gossip: Gossip | undefined;
  #incoming = 0;
  #lives = 0;
  stoppedAt: number | undefined;
  sent = 0;

  constructor(id: NodeId, fabric: Fabric, hooks: MemberHooks) {
    this.id = id;
    this.#fabric = fabric;
    this.place = fabric.nextPlace();
    this.#hooks = hooks;
  }

  get gossip(): Gossip {
    if (this.#gossip === undefined) throw new Error(`${this.id} was never started`);
    return this.#gossip;
  }

  /** `knows` is the member's initial state. By default it starts empty. */
  start(knows?: GossipOptions["knows"], sharesClock = false): void {
    this.#lives += 1;
    const clock = this.#fabric.clock.process({ instantOffsetMs: 1000 * this.#lives });
    const random = this.#fabric.random.fork(`${this.id} ${this.#lives}`);
    const epoch = FIRST_EPOCH + Math.floor(this.#fabric.clock.exactNow());
    this.#clock = clock;
    const options = { self: this.id, epoch, now: clock.now(), random, sharesClock };
    this.#gossip = createGossip(knows === undefined ? options : { ...options, knows });
    const host = {
      timing: () => "now" as const,
      perform: (effect: GossipEffect) => this.#perform(effect),
    };
    this.#driver = new StateMachineDriver(this.#gossip, host, clock);
    this.#driver.submit({ kind: "wake" });
  }

  submit(input: GossipInput): void {
    if (this.isUp()) this.#driver?.submit(input);
  }

  isUp(): boolean {
    return this.#clock !== undefined && this.#clock.state() !== "dead";
  }

  isRunning(): boolean {
    return this.#clock?.state() === "running";
  }

  /** kill -9. */
  kill(): void {
    this.#driver?.close();
    for (const pair of this.#pairs.values()) pair.close(this);
    this.#pairs.clear();
    this.#clock?.kill();
  }

  /** Pauses the process, like SIGSTOP or a blocked event loop. */
  stop(): void {
    this.stoppedAt ??= this.#fabric.clock.exactNow();
    this.#clock?.stop();
  }

  continue(): void {
    this.stoppedAt = undefined;
    this.#clock?.continue();
  }

  /** Whether the member is running, or has been paused too briefly to be declared dead. */
  isWell(): boolean {
    const { stoppedAt } = this;
    return this.isUp() && (stoppedAt === undefined || this.#now() - stoppedAt < WELL_MS);
  }

  #now(): number {
    return this.#fabric.clock.exactNow();
  }

  /** The clock of the current process, or of the last one if the member is dead. */
  get clock(): SimProcessClock {
    if (this.#clock === undefined) throw new Error(`${this.id} was never started`);
    return this.#clock;
  }

  deliver(delayMs: number, what: () => void): void {
    this.#clock?.deliver(delayMs + this.#fabric.slownessOf(this), what);
  }

  incoming(): number {
    this.#incoming += 2;
    return this.#incoming;
  }

  opened(pair: Pair, link: number, peer: SimMember, dialled: boolean): void {
    this.#pairs.set(link, pair);
    this.submit({ kind: "opened", link, nodeId: peer.id, dialled });
  }

  received(link: number, message: GossipMessage): void {
    this.submit({ kind: "received", link, message });
  }

  closed(link: number, end: LinkCloseInfo["kind"]): void {
    this.#pairs.delete(link);
    this.submit({ kind: "closed", link, end });
  }

  /** Checks the invariants. A failure includes the member's whole state. */
  check(): void {
    try {
      checkGossipInvariants(this.gossip);
    } catch (error) {
      throw new Error(describeGossip(this.gossip), { cause: error });
    }
  }

  #perform(effect: GossipEffect): void {
    switch (effect.kind) {
      case "dial": {
        const peer = this.#hooks.find(effect.nodeId);
        if (peer !== undefined) this.#fabric.dial(this, peer, effect.link);
        return;
      }
      case "send":
        this.sent += 1;
        this.#pairs.get(effect.link)?.send(this, effect.message);
        return;
      case "close":
        this.#pairs.get(effect.link)?.close(this);
        this.#pairs.delete(effect.link);
        return;
      default:
        this.#hooks.noted(this, effect);
    }
  }
}
