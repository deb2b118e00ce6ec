/** What a manager knows of Raft and of the other managers. */
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { LogEnd } from "./peer-messages.ts";

export interface ManagerLog {
  readonly nodeId: string;
  readonly address: string;
  /** Undefined until the manager has reported it. */
  readonly end: LogEnd | undefined;
}

/** The logs that none is newer than, by Raft's comparison: last term, then last index. */
export function listNewestLogs(logs: readonly ManagerLog[] = []): readonly ManagerLog[] {
  const isNewer = (a: LogEnd, b: LogEnd): boolean =>
    a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm;
  return logs.filter(
    ({ end }) => end && !logs.some((other) => other.end && isNewer(other.end, end)),
  );
}

/** A Raft member as one manager sees it. */
export interface RaftMemberInfo {
  readonly raftId: string;
  readonly nodeId: string;
  readonly address: string;
  /** Where the member is now, until the leader has recorded it. */
  readonly movedTo?: string;
  readonly voter: boolean;
  readonly answers: boolean;
  /** The member cannot write its log, so it does not count towards a write's majority. */
  readonly diskFull?: true;
  /** Milliseconds without a message or link. Absent if the member responds, or if unknown. */
  readonly silentMs?: number;
}

export interface ReplicationStatus {
  readonly role: string;
  readonly term: number;
  readonly leader?: { readonly nodeId: string; readonly name?: string; readonly address: string };
  /** True on a leader that has applied its term's first entry and can therefore serve. */
  readonly ready: boolean;
  /** Whether each manager responded recently, by node id. A missing entry means unknown. */
  readonly reachable: ReadonlyMap<string, boolean>;
  /** Raft's members as this manager knows them. */
  readonly members: readonly RaftMemberInfo[];
  /** The logs of this manager and of those that it reaches. */
  readonly logs?: readonly ManagerLog[];
  /** The managers of another side that leads too (split-brain.ts). */
  readonly rivals?: readonly string[];
  /** By node id. Only the leader has them. */
  readonly writeFaults?: ReadonlyMap<string, MachineFault | undefined> | undefined;
  readonly quorum: { readonly voters: number; readonly contact: number };
  readonly commit: number;
  readonly applied: number;
}
