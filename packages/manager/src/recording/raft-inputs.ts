/**
 * Raft's inputs in a recording. Raft never reads a command, so only its length and a mark are kept.
 * That keeps users' data out of the ring. The four inputs that every write causes are flattened.
 */
import type { Wake } from "@skein/common/host/machine";
import type { LogIndex, RaftId, Term } from "@skein/common/ids";
import type { FlatInputSink } from "@skein/common/recording/step-list";
import { RAFT_ENTRY_BYTES_MAX } from "@skein/raft/limits";
import { toLogIndex } from "@skein/raft/log";
import type { RaftEntry, RaftInput, RaftMessageOf } from "@skein/raft/protocol";

/** A command starts with its version and two times. No user's data comes this early. */
const MARKED_BYTES = 36;
const MARKS = 2 ** 10;

/** Consecutive entries. A command is one number for its length and mark. Others are kept whole. */
export type PackedRaftEntries = readonly [
  terms: readonly Term[],
  contents: readonly (number | RaftEntry)[],
];

const PERSISTED = 0;
const PROPOSALS = 1;
const APPEND = 2;
const APPEND_RESPONSE = 3;

/** A token and a command follow for each proposal, a term and a command for each entry. */
type FlatInput =
  | [typeof PERSISTED, upTo: number]
  | [typeof PROPOSALS, ...number[]]
  | [typeof APPEND, RaftId, Term, prev: LogIndex, prevTerm: Term, commit: LogIndex, ...number[]]
  | [typeof APPEND_RESPONSE, RaftId, Term, accepted: boolean, LogIndex, hint: LogIndex, Term];

type PackedInput =
  | RaftInput
  | Wake
  /** Only format 1 has this one. */
  | { readonly kind: "proposals"; readonly tokens: number[]; readonly commands: number[] }
  | {
      readonly kind: "append";
      readonly from: RaftId;
      readonly message: RaftMessageOf<"append">;
      readonly entries: PackedRaftEntries;
    };

export function flattenRaftInput(input: RaftInput | Wake, into: FlatInputSink): void {
  if (input.kind === "persisted") into.push(PERSISTED, input.upTo);
  else if (input.kind === "propose") into.push(PROPOSALS, input.token, packCommand(input.data));
  else if (input.kind === "propose-all") {
    into.push(PROPOSALS);
    for (const { token, data } of input.proposals) into.push(token, packCommand(data));
  }
  if (input.kind !== "receive") return;
  const { from, message } = input;
  if (message.kind === "append-response") {
    const { term, accepted, index, hintIndex, hintTerm } = message;
    into.push(APPEND_RESPONSE, from, term, accepted, index, hintIndex, hintTerm);
  } else if (message.kind === "append" && message.entries.every(isCommand)) {
    into.push(APPEND, from, message.term, message.prevIndex, message.prevTerm, message.commit);
    for (const { term, data } of message.entries) into.push(term, packCommand(data));
  }
}

/** For an input that was not flattened. Of those, only an append can hold a command. */
export function packRaftInput(input: RaftInput | Wake): PackedInput {
  if (input.kind !== "receive" || input.message.kind !== "append") return input;
  const { from, message } = input;
  const entries = packRaftEntries(message.entries);
  return { kind: "append", from, message: { ...message, entries: [] }, entries };
}

export function restoreRaftInput(recorded: unknown): RaftInput | Wake {
  // A recording is trusted this far. A replay reports whatever a wrong one throws.
  const input = recorded as FlatInput | PackedInput;
  if (Array.isArray(input)) return unflatten(input);
  if (input.kind === "proposals") return toProposals(input.tokens, input.commands);
  if (input.kind !== "append") return input;
  const entries = unpackRaftEntries(input.message.prevIndex, input.entries);
  return { kind: "receive", from: input.from, message: { ...input.message, entries } };
}

function unflatten(flat: FlatInput): RaftInput {
  if (flat[0] === PERSISTED) return { kind: "persisted", upTo: flat[1] };
  if (flat[0] === PROPOSALS) return toProposals(...unzip(flat.slice(1)));
  if (flat[0] === APPEND_RESPONSE) {
    const [, from, term, accepted, index, hintIndex, hintTerm] = flat;
    const fields = { term, accepted, index, hintIndex, hintTerm };
    return { kind: "receive", from, message: { kind: "append-response", ...fields } };
  }
  const [, from, term, prevIndex, prevTerm, commit, ...pairs] = flat;
  const [terms, commands] = unzip(pairs);
  const entries = unpackRaftEntries(prevIndex, [terms as Term[], commands]);
  const fields = { term, prevIndex, prevTerm, commit, entries };
  return { kind: "receive", from, message: { kind: "append", ...fields } };
}

function unzip(pairs: readonly number[]): [number[], number[]] {
  return [pairs.filter((_, at) => at % 2 === 0), pairs.filter((_, at) => at % 2 === 1)];
}

function toProposals(tokens: readonly number[], commands: readonly number[]): RaftInput {
  const proposals = tokens.map((token, at) => ({
    token,
    data: placeholderBytes(commands[at] ?? 0),
  }));
  return { kind: "propose-all", proposals };
}

export function packRaftEntries(entries: readonly RaftEntry[]): PackedRaftEntries {
  return [
    entries.map(({ term }) => term),
    entries.map((entry) => (isCommand(entry) ? packCommand(entry.data) : entry)),
  ];
}

export function unpackRaftEntries(
  before: number,
  [terms, contents]: PackedRaftEntries,
): RaftEntry[] {
  return terms.map((term, at) => {
    const content = contents[at] ?? 0;
    if (typeof content !== "number") return content;
    return {
      index: toLogIndex(before + 1 + at),
      term,
      kind: "command",
      data: placeholderBytes(content),
    };
  });
}

function isCommand({ kind }: RaftEntry): boolean {
  return kind === "command";
}

function packCommand(data: Uint8Array): number {
  let hash = 0;
  const end = Math.min(data.length, MARKED_BYTES);
  for (let at = 0; at < end; at += 1) hash = (hash * 31 + (data[at] ?? 0)) | 0;
  return data.length * MARKS + (hash & (MARKS - 1));
}

let placeholders: Uint8Array | undefined;

/** Bytes of the command's length, which differ by its mark. They all share one buffer. */
function placeholderBytes(command: number): Uint8Array {
  placeholders ??= new Uint8Array(RAFT_ENTRY_BYTES_MAX + MARKS).map((_, at) => (at * at) % 251);
  const mark = command % MARKS;
  return placeholders.subarray(mark, mark + Math.floor(command / MARKS));
}
