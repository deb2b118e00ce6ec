/** How Raft is recorded. The forms of its inputs and entries are in raft-inputs.ts. */
import type { Wake } from "@skein/common/host/machine";
import type { Random } from "@skein/common/io/random";
import type { SavedObjectGraph } from "@skein/common/recording/object-graph";
import { restoreObjectGraph, saveObjectGraph } from "@skein/common/recording/object-graph";
import type { RecordableStateMachine, Recorder } from "@skein/common/recording/recorder";
import { RaftLog, type RaftLogWrites } from "@skein/raft/log";
import type { RaftEffect, RaftInput } from "@skein/raft/protocol";
import type { CreateRaftOptions, Raft, RaftMachineParts } from "@skein/raft/raft";
import { createRaftParts, RaftMachine } from "@skein/raft/raft";
import { createTimeoutSlack } from "@skein/raft/slack";
import {
  flattenRaftInput,
  type PackedRaftEntries,
  packRaftEntries,
  packRaftInput,
  unpackRaftEntries,
} from "./raft-inputs.ts";

interface SavedRaft {
  readonly graph: SavedObjectGraph | undefined;
  readonly base: RaftLog["base"];
  readonly entries: PackedRaftEntries;
  readonly writes: RaftLogWrites;
}

type Received = Extract<RaftInput, { readonly kind: "receive" }>;

export const RECORDED_RAFT: RecordableStateMachine<RaftMachine, RaftInput, RaftEffect> = {
  name: "raft",
  save: ({ parts }): SavedRaft => {
    const { log, random } = parts.state;
    const graph = saveObjectGraph(parts, { classes: {}, outside: { log, random } });
    return { graph, base: log.base, entries: packRaftEntries(log.all()), writes: log.writes() };
  },
  flatten: flattenRaftInput,
  input: packRaftInput,
  outcome: ({ parts: { state } }, effects) => {
    const vote = state.votedFor === undefined ? 0 : 1 + hashText(state.votedFor);
    // Raft announces an equal configuration again if it is another object. In a replay it may be.
    let count = 0;
    for (const { kind } of effects) if (kind !== "configuration") count += 1;
    return [state.term, vote, state.commit, state.log.last, count];
  },
  isRoutine: isHeartbeatOnlyStep,
};

export function createRecordedRaft(recorder: Recorder, options: CreateRaftOptions): Raft {
  const track = recorder.track(RECORDED_RAFT);
  const raft = new RaftMachine(
    createRaftParts({ ...options, random: track.random(options.random) }),
  );
  return { ...track.record(raft), status: () => raft.status(), log: () => raft.log() };
}

/** Whether the step was a timer or heartbeat that only sent heartbeats or their responses. */
export function isHeartbeatOnlyStep(
  input: RaftInput | Wake,
  effects: readonly RaftEffect[],
): boolean {
  const isBeat = input.kind === "wake" || (input.kind === "receive" && isHeartbeat(input.message));
  return isBeat && effects.every((effect) => effect.kind === "send" && isHeartbeat(effect.message));
}

function isHeartbeat({ kind }: Received["message"]): boolean {
  return kind === "heartbeat" || kind === "heartbeat-response";
}

/** Builds the machine of a saved state. Throws if the state is not one that `save` made. */
export function restoreRaft(state: unknown, random: Random): RaftMachine {
  // A recording is trusted this far. A replay reports whatever a wrong one throws.
  const { graph = [], base, entries, writes } = state as SavedRaft;
  const log = new RaftLog(base, unpackRaftEntries(base.index, entries));
  log.resume(writes);
  const parts = restoreObjectGraph(graph, {
    classes: {},
    outside: { log, random },
  }) as RaftMachineParts;
  if (!Object.hasOwn(parts.state, "slack")) {
    // A saved incident may lack this part. Its timeouts were fixed.
    const limits = { ...parts.state.limits, electionSlackMsMax: 0, contactSlackMsMax: 0 };
    Object.assign(parts.state, { slack: createTimeoutSlack(), limits });
  }
  return new RaftMachine(parts);
}

function hashText(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1) hash = (hash * 31 + text.charCodeAt(at)) | 0;
  return hash & 0xffff;
}
