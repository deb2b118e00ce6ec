/**
 * How Raft is recorded. Raft never reads a command, so only its length and a mark are kept. That
 * keeps users' data out of the ring, and costs a write next to nothing.
 */
import type { Wake } from "@skein/common/host/machine";
import type { Term } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import type { SavedGraph } from "@skein/common/recording/object-graph";
import { restoreGraph, saveGraph } from "@skein/common/recording/object-graph";
import type { Recordable, Recorder } from "@skein/common/recording/recorder";
import { RAFT_ENTRY_BYTES_MAX } from "../limits.ts";
import type { LogWrites } from "../raft/log.ts";
import { RaftLog, toIndex } from "../raft/log.ts";
import type { Entry, RaftEffect, RaftInput } from "../raft/protocol.ts";
import type { CreateRaftOptions, Raft, RaftParts } from "../raft/raft.ts";
import { RaftMachine, startingParts } from "../raft/raft.ts";

/** A command starts with its version and two times. No user's data comes this early. */
const MARKED_BYTES = 36;
const MARKS = 2 ** 10;

/** Consecutive entries. A command is one number for its length and mark. Others are kept whole. */
type PackedEntries = readonly [terms: readonly Term[], contents: readonly (number | Entry)[]];

interface SavedRaft {
  readonly graph: SavedGraph | undefined;
  readonly base: RaftLog["base"];
  readonly entries: PackedEntries;
  readonly writes: LogWrites;
}

type PackedInput =
  | Exclude<RaftInput, { readonly kind: "propose" | "propose-all" }>
  | Wake
  | { readonly kind: "proposals"; readonly tokens: readonly number[]; readonly commands: number[] }
  | {
      readonly kind: "append";
      readonly from: Received["from"];
      readonly message: Append;
      readonly entries: PackedEntries;
    };
type Received = Extract<RaftInput, { readonly kind: "receive" }>;
type Append = Extract<Received["message"], { readonly kind: "append" }>;

export const RECORDED_RAFT: Recordable<RaftMachine, RaftInput, RaftEffect> = {
  name: "raft",
  save: ({ parts }): SavedRaft => {
    const { log, random } = parts.state;
    const graph = saveGraph(parts, { classes: {}, outside: { log, random } });
    return { graph, base: log.base, entries: packEntries(log.all()), writes: log.writes() };
  },
  input: packInput,
  outcome: ({ parts: { state } }, effects) => {
    const vote = state.votedFor === undefined ? 0 : 1 + markOfText(state.votedFor);
    // Raft announces an equal configuration again if it is another object. In a replay it may be.
    let count = 0;
    for (const { kind } of effects) if (kind !== "configuration") count += 1;
    return [state.term, vote, state.commit, state.log.last, count];
  },
  isRoutine: isRoutineStep,
};

export function createRecordedRaft(recorder: Recorder, options: CreateRaftOptions): Raft {
  const track = recorder.track(RECORDED_RAFT);
  const raft = new RaftMachine(startingParts({ ...options, random: track.random(options.random) }));
  return { ...track.record(raft), status: () => raft.status(), log: () => raft.log() };
}

/** Whether the step was a timer or heartbeat that only sent heartbeats or their answers. */
export function isRoutineStep(input: RaftInput | Wake, effects: readonly RaftEffect[]): boolean {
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
  const log = new RaftLog(base, unpackEntries(base.index, entries));
  log.resume(writes);
  const parts = restoreGraph(graph, { classes: {}, outside: { log, random } });
  return new RaftMachine(parts as RaftParts);
}

export function restoreRaftInput(recorded: unknown): RaftInput | Wake {
  const input = recorded as PackedInput;
  if (input.kind === "proposals") {
    const proposals = input.tokens.map((token, at) => ({
      token,
      data: standIn(input.commands[at] ?? 0),
    }));
    return { kind: "propose-all", proposals };
  }
  if (input.kind !== "append") return input;
  const entries = unpackEntries(input.message.prevIndex, input.entries);
  return { kind: "receive", from: input.from, message: { ...input.message, entries } };
}

function packInput(input: RaftInput | Wake): PackedInput {
  if (input.kind === "propose" || input.kind === "propose-all") {
    const proposals = input.kind === "propose" ? [input] : input.proposals;
    const commands = proposals.map(({ data }) => packCommand(data));
    return { kind: "proposals", tokens: proposals.map(({ token }) => token), commands };
  }
  if (input.kind !== "receive" || input.message.kind !== "append") return input;
  const { from, message } = input;
  const entries = packEntries(message.entries);
  return { kind: "append", from, message: { ...message, entries: [] }, entries };
}

function packEntries(entries: readonly Entry[]): PackedEntries {
  return [
    entries.map(({ term }) => term),
    entries.map((entry) => (entry.kind === "command" ? packCommand(entry.data) : entry)),
  ];
}

function unpackEntries(before: number, [terms, contents]: PackedEntries): Entry[] {
  return terms.map((term, at) => {
    const content = contents[at] ?? 0;
    if (typeof content !== "number") return content;
    return { index: toIndex(before + 1 + at), term, kind: "command", data: standIn(content) };
  });
}

function packCommand(data: Uint8Array): number {
  let hash = 0;
  const end = Math.min(data.length, MARKED_BYTES);
  for (let at = 0; at < end; at += 1) hash = (hash * 31 + (data[at] ?? 0)) | 0;
  return data.length * MARKS + (hash & (MARKS - 1));
}

function markOfText(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1) hash = (hash * 31 + text.charCodeAt(at)) | 0;
  return hash & 0xffff;
}

let standIns: Uint8Array | undefined;

/** Bytes of the command's length, which differ by its mark. They all share one buffer. */
function standIn(command: number): Uint8Array {
  standIns ??= new Uint8Array(RAFT_ENTRY_BYTES_MAX + MARKS).map((_, at) => (at * at) % 251);
  const mark = command % MARKS;
  return standIns.subarray(mark, mark + Math.floor(command / MARKS));
}
