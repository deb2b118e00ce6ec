/**
 * Follows the Raft log for a client of the live stream. Reports the entries added since the last
 * call of `poll`, with their terms and command names. Entries that a new leader overwrote are
 * reported again; committed entries never are.
 */
import type { LiveStreamLine, RaftEntryRange } from "@skein/common/api/live";
import { text } from "@skein/common/schema";
import { decode } from "@skein/common/wire/codec";
import type { RaftEntry } from "@skein/raft/protocol";
import type { RaftLogView } from "@skein/raft/status";
import * as v from "valibot";
import { LIVE_ENTRIES_MAX } from "./limits.ts";

/** Most log entries per live update whose command is named. Decoding each takes microseconds. */
export const LIVE_NAMED_ENTRIES_MAX = 128;

const namedSchema = v.object({ command: v.object({ kind: text }) });

export class RaftLogTailer {
  /** The last entry reported. `#committed` is the commit index at that time. */
  #reported: Pick<RaftEntry, "index" | "term"> | undefined;
  #committed = 0;

  /** Returns undefined if nothing is new. */
  poll({ baseIndex, baseTerm, entries }: RaftLogView, commit: number): LiveStreamLine["log"] {
    const reported = this.#reported;
    const last = entries.at(-1) ?? { index: baseIndex, term: baseTerm };
    if (reported?.index === last.index && reported.term === last.term) return undefined;
    const existing = reported && entries[reported.index - baseIndex - 1];
    // If index and term match, the log is unchanged up to there. Otherwise only the committed part
    // is sure to be unchanged.
    const unchanged =
      existing !== undefined && existing.term === reported?.term ? reported.index : this.#committed;
    this.#reported = last;
    this.#committed = commit;
    const from = Math.max(unchanged, baseIndex, last.index - LIVE_ENTRIES_MAX) + 1;
    return { from, plies: groupRaftEntryRanges(entries.slice(from - baseIndex - 1)) };
  }
}

/** Groups entries into ranges by term and command. Only the newest are decoded for their name. */
export function groupRaftEntryRanges(entries: readonly RaftEntry[]): readonly RaftEntryRange[] {
  const runs: [first: number, last: number, term: number, name: string][] = [];
  for (const [at, entry] of entries.entries()) {
    const name = entries.length - at > LIVE_NAMED_ENTRIES_MAX ? "" : getCommandName(entry);
    const before = runs.at(-1);
    if (before?.[2] === entry.term && before[3] === name) before[1] = entry.index;
    else runs.push([entry.index, entry.index, entry.term, name]);
  }
  return runs;
}

function getCommandName({ kind, data }: RaftEntry): string {
  if (kind !== "command") return kind;
  const read = decode(namedSchema, data);
  return read.ok ? read.value.command.kind : "unknown";
}
