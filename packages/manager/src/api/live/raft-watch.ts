/**
 * Wraps Raft for `GET /skein/v1/live`. Exposes its status and log, and records recent votes and
 * role changes, which are too brief to catch by polling.
 */
import type { LiveRaftEvent, LiveRaftStatus } from "@skein/common/api/live";
import type { Recorder } from "@skein/common/recording/recorder";
import type { RaftConfiguration, RaftEffect } from "@skein/raft/protocol";
import { type CreateRaftOptions, createRaft, type Raft } from "@skein/raft/raft";
import type { RaftStatus } from "@skein/raft/status";
import { createRecordedRaft, isHeartbeatOnlyStep } from "../../recording/raft-recording.ts";

/**
 * Votes and role changes kept for live clients that connect later: enough for several elections.
 */
const LIVE_EVENTS_MAX = 256;

export class RaftObserver {
  readonly #wall: () => number;
  #raft: Raft | undefined;
  readonly #events: LiveRaftEvent[] = [];
  #count = 0;
  readonly #watchers = new Set<() => void>();

  constructor(wall: () => number) {
    this.#wall = wall;
  }

  /** Creates the Raft instance and observes its steps. Pass it as `ManagerPorts.createRaft`. */
  readonly create = (options: CreateRaftOptions, recorder?: Recorder): Raft => {
    const raft =
      recorder === undefined ? createRaft(options) : createRecordedRaft(recorder, options);
    this.#raft = raft;
    const addresses = () => raft.status().configuration.addresses;
    return {
      step: (now, input) => {
        const effects = raft.step(now, input);
        for (const effect of effects) {
          const event = toLiveRaftEvent(effect, this.#wall, addresses);
          if (event !== undefined) this.#record(event);
        }
        if (this.#watchers.size > 0 && !isHeartbeatOnlyStep(input, effects)) {
          for (const changed of this.#watchers) changed();
        }
        return effects;
      },
      wakeAt: () => raft.wakeAt(),
      status: () => raft.status(),
      log: () => raft.log(),
    };
  };

  /** Undefined while the manager is starting. */
  get machine(): Raft | undefined {
    return this.#raft;
  }

  /** Calls `changed` after each step that may have changed the status. Most steps do not. */
  watch(changed: () => void): { cancel(): void } {
    this.#watchers.add(changed);
    return { cancel: () => void this.#watchers.delete(changed) };
  }

  /** The total number of events so far. */
  get count(): number {
    return this.#count;
  }

  /** Returns the events after the first `seen`, as far as they are still kept. */
  eventsAfter(seen: number): readonly LiveRaftEvent[] {
    return seen >= this.#count ? [] : this.#events.slice(seen - this.#count);
  }

  #record(event: LiveRaftEvent): void {
    this.#events.push(event);
    this.#count += 1;
    if (this.#events.length > LIVE_EVENTS_MAX) this.#events.shift();
  }
}

type Addresses = RaftConfiguration["addresses"];
type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

/** Maps a Raft id to its node id. Falls back to the Raft id if the node is no longer known. */
export function raftIdToNodeId(addresses: Addresses, id: string): string {
  return addresses[id]?.nodeId ?? id;
}

export function toLiveRaftStatus(status: RaftStatus): LiveRaftStatus {
  const { configuration, votedFor, leader, leading } = status;
  const { addresses } = configuration;
  const row: Writable<LiveRaftStatus> = {
    id: raftIdToNodeId(addresses, status.id),
    role: status.role,
    ready: leading !== undefined && status.applied >= leading.noopIndex,
    term: status.term,
    commit: status.commit,
    applied: status.applied,
    first: status.baseIndex + 1,
    last: status.lastIndex,
    voters: configuration.voters.map((id) => raftIdToNodeId(addresses, id)),
  };
  if (votedFor !== undefined) row.votedFor = raftIdToNodeId(addresses, votedFor);
  if (leader !== undefined) row.leader = raftIdToNodeId(addresses, leader);
  if (leading !== undefined) {
    row.followers = Object.fromEntries(
      leading.peers.map(({ id, match, next, state }) => [
        raftIdToNodeId(addresses, id),
        { match, next, state },
      ]),
    );
  }
  return row;
}

/**
 * Turns role changes and votes into events; the status shows everything else. `addresses` is a
 * function because most effects do not need it.
 */
export function toLiveRaftEvent(
  effect: RaftEffect,
  wall: () => number,
  addresses: () => Addresses,
): LiveRaftEvent | undefined {
  if (effect.kind === "role") {
    const { role, ready, term } = effect;
    return { kind: "role", at: wall(), role, ready, term };
  }
  if (effect.kind !== "send") return undefined;
  const { message } = effect;
  if (message.kind !== "vote-response" && message.kind !== "pre-vote-response") return undefined;
  const { term, granted } = message;
  const pre = message.kind === "pre-vote-response";
  const to = raftIdToNodeId(addresses(), effect.to);
  return { kind: "vote", at: wall(), term, to, granted, pre };
}
