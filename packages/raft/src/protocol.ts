/**
 * The inputs, effects and messages of the Raft machine. Section numbers refer to Ongaro's thesis.
 * The machine uses no network, disk or clock: messages are values and time is an argument.
 */
import type { LogIndex, RaftId, Term } from "@skein/common/ids";
import {
  bytes,
  count,
  type Decoded,
  flag,
  id,
  indexNumber,
  shortText,
  termNumber,
  variant,
} from "@skein/common/schema";
import * as v from "valibot";

export const raftEntrySchema = v.object({
  index: indexNumber,
  term: termNumber,
  /** `noop`: a leader's first entry. `config`: a `RaftConfiguration`, in effect at append. */
  kind: v.picklist(["command", "config", "noop"]),
  data: bytes,
});
export type RaftEntry = Decoded<typeof raftEntrySchema>;

/** Term and vote are one record, durable before any message that depends on them. */
export interface HardState {
  readonly term: Term;
  readonly votedFor?: RaftId;
  readonly commit: LogIndex;
}

const members = v.array(id<RaftId>());
/** Id lists are sorted. `outgoing` is present only in a joint configuration (thesis 4.3). */
export const raftConfigurationSchema = v.object({
  voters: members,
  outgoing: v.exactOptional(members),
  learners: members,
  /**
   * The "address:port" and node id of every member, so a manager can dial members it learns of from
   * the log. A member draws its `incarnation` when it creates its log. A different incarnation
   * under the same id means that the member lost its disk, including its votes and acknowledged
   * entries.
   */
  addresses: v.record(
    v.string(),
    v.object({
      nodeId: shortText,
      address: shortText,
      incarnation: v.exactOptional(shortText),
    }),
  ),
  /** Tombstones: the ids of removed members, which may never rejoin. Oldest first. */
  removed: v.exactOptional(members),
});
export type RaftConfiguration = Decoded<typeof raftConfigurationSchema>;

/** A snapshot covers the log up to `index`; `configuration` is the one in effect there. */
export const snapshotMetaSchema = v.object({
  index: indexNumber,
  term: termNumber,
  configuration: raftConfigurationSchema,
});
export type SnapshotMeta = Decoded<typeof snapshotMetaSchema>;

const lastLog = { lastIndex: indexNumber, lastTerm: termNumber };
export const raftMessageSchema = variant("kind", [
  /**
   * Pre-vote (thesis 9.6). `term` is the term that the sender would campaign in. `force` says that
   * the sender saw the leader's process end. It shortens the receiver's vote lease but does not
   * override it.
   */
  v.object({ kind: v.literal("pre-vote"), term: termNumber, ...lastLog, force: flag }),
  v.object({ kind: v.literal("pre-vote-response"), term: termNumber, granted: flag }),
  /**
   * RequestVote (3.4). `force` overrides the vote lease. It is set in a leadership transfer (3.10)
   * and after a won pre-vote that had `force`.
   */
  v.object({ kind: v.literal("vote"), term: termNumber, ...lastLog, force: flag }),
  v.object({ kind: v.literal("vote-response"), term: termNumber, granted: flag }),
  /** AppendEntries (3.5). */
  v.object({
    kind: v.literal("append"),
    term: termNumber,
    prevIndex: indexNumber,
    prevTerm: termNumber,
    commit: indexNumber,
    entries: v.array(raftEntrySchema),
  }),
  v.object({
    kind: v.literal("append-response"),
    term: termNumber,
    accepted: flag,
    /** If accepted, the last index verified to match. If rejected, the append's `prevIndex`. */
    index: indexNumber,
    /** If rejected, the last index at or below `prevIndex` whose term may match. */
    hintIndex: indexNumber,
    hintTerm: termNumber,
  }),
  /**
   * Heartbeat. Responses to `round` confirm reads (6.4). `commit` is at most the peer's `match`.
   */
  v.object({ kind: v.literal("heartbeat"), term: termNumber, commit: indexNumber, round: count }),
  v.object({ kind: v.literal("heartbeat-response"), term: termNumber, round: count }),
  /** Leadership transfer: tells the receiver to campaign at once (3.10). */
  v.object({ kind: v.literal("timeout-now"), term: termNumber }),
  /** A follower's request for a read index, and the leader's response (6.4). */
  v.object({ kind: v.literal("read-index"), term: termNumber, id: count }),
  v.object({
    kind: v.literal("read-index-response"),
    term: termNumber,
    id: count,
    index: v.exactOptional(indexNumber),
  }),
]);
export type RaftMessage = Decoded<typeof raftMessageSchema>;
export type RaftMessageOf<Kind extends RaftMessage["kind"]> = Extract<
  RaftMessage,
  { readonly kind: Kind }
>;

export type RaftRole = "follower" | "pre-candidate" | "candidate" | "leader";

/** Why a proposal or a read is rejected before anything was appended. */
export type RaftRejectReason =
  /** This member is not the leader. */
  | "not-leader"
  /** The leader has lost contact with a quorum. */
  | "no-quorum"
  /** Too many uncommitted bytes or proposals. */
  | "overloaded"
  /** A leadership transfer is in progress. */
  | "transferring";

export interface Proposal {
  readonly token: number;
  readonly data: Uint8Array;
}

/** A change to one member. Every change of voters goes through a joint configuration. */
export type MemberChange =
  /** Adds a new id as a learner, which receives the log but does not count for a quorum. */
  | {
      readonly kind: "add-learner";
      readonly id: RaftId;
      readonly nodeId: string;
      readonly address: string;
      readonly incarnation?: string;
    }
  /** A learner that has caught up becomes a voter. */
  | { readonly kind: "promote"; readonly id: RaftId }
  /** A voter becomes a learner. */
  | { readonly kind: "demote"; readonly id: RaftId }
  /** Removes a member permanently. Its id can never be used again. */
  | { readonly kind: "remove"; readonly id: RaftId }
  /** Updates the address and incarnation that a member reports for itself. */
  | {
      readonly kind: "describe";
      readonly id: RaftId;
      readonly address: string;
      readonly incarnation?: string;
    };

/** Why a change of the configuration is rejected before it was appended. */
export type MemberChangeRejectReason =
  | RaftRejectReason
  /** This leader has not yet committed an entry of its own term. Retry at once. */
  | "not-ready"
  /** Another change is not committed, or the configuration is joint. */
  | "change-pending"
  | "unknown-member"
  /** The configuration already has the requested state. */
  | "no-change"
  /** The id belongs to a removed member. */
  | "removed-member"
  /** The learner's log is too far behind, or the learner does not respond. */
  | "not-caught-up"
  | "last-voter"
  /** Too few of the resulting voters respond, so the cluster would stall. */
  | "would-lose-quorum"
  | "too-many-members";

export type RaftInput =
  | { readonly kind: "receive"; readonly from: RaftId; readonly message: RaftMessage }
  /** `token` comes back in `appended` or `refused`. */
  | ({ readonly kind: "propose" } & Proposal)
  /** Several proposals in one step. They share one append per peer and one disk write. */
  | { readonly kind: "propose-all"; readonly proposals: readonly Proposal[] }
  /** `token` comes back in `appended`, when the change takes effect, or in `change-refused`. */
  | { readonly kind: "change"; readonly token: number; readonly change: MemberChange }
  /** A linearizable read. `token` comes back in `read-ready` once it is safe, or in `refused`. */
  | { readonly kind: "read"; readonly token: number }
  /** The first `upTo` persist effects are durable. */
  | { readonly kind: "persisted"; readonly upTo: number }
  /** The connection to this peer closed and one re-dial was refused: the process is gone. */
  | { readonly kind: "peer-gone"; readonly peer: RaftId }
  /** The link to this peer is new, so messages in flight on the old link may be lost. */
  | { readonly kind: "peer-linked"; readonly peer: RaftId }
  /** A local snapshot up to `meta.index` is durable. Entries before `keepFrom` may be dropped. */
  | { readonly kind: "compact"; readonly meta: SnapshotMeta; readonly keepFrom: LogIndex }
  /** A complete snapshot arrived from the leader of `term`. It may cause `install-snapshot`. */
  | {
      readonly kind: "snapshot-received";
      readonly from: RaftId;
      readonly term: Term;
      readonly meta: SnapshotMeta;
    }
  /** The transfer that `send-snapshot` requested has ended. */
  | { readonly kind: "snapshot-sent"; readonly to: RaftId; readonly delivered: boolean }
  /** The contact slack is at least this from now on (slack.ts, T4). */
  | { readonly kind: "base-slack"; readonly slackMs: number }
  /** Hands leadership to `to`, or to the most up-to-date voter. Used for a graceful stop. */
  | { readonly kind: "transfer"; readonly to?: RaftId };

export type RaftEffect =
  /**
   * Write as one group of records: term and vote first, then entries. An entry at an existing index
   * replaces that entry and all later entries. A change of the commit index alone needs no sync and
   * can go with the next write.
   */
  | {
      readonly kind: "persist";
      readonly hardState: HardState;
      readonly entries: readonly RaftEntry[];
      /** Present after `install-snapshot`. The log restarts after this snapshot. */
      readonly snapshot?: SnapshotMeta;
    }
  /** An `after-durable` message is sent only once all earlier persist effects are durable (D2). */
  | {
      readonly kind: "send";
      readonly to: RaftId;
      readonly message: RaftMessage;
      readonly timing: "now" | "after-durable";
    }
  /** Apply these entries in order. Each is committed, durable here, and delivered only once. */
  | { readonly kind: "apply"; readonly entries: readonly RaftEntry[] }
  /** Replace the state machine's state with the received snapshot. `apply` continues after it. */
  | { readonly kind: "install-snapshot"; readonly meta: SnapshotMeta }
  /**
   * Send the newest snapshot to this peer, over a separate connection. Label it with `term`, not
   * with the term at sending time: by then this member may be a follower in a later term.
   */
  | { readonly kind: "send-snapshot"; readonly to: RaftId; readonly term: Term }
  | {
      readonly kind: "appended";
      readonly token: number;
      readonly index: LogIndex;
      readonly term: Term;
    }
  | { readonly kind: "refused"; readonly token: number; readonly reason: RaftRejectReason }
  | {
      readonly kind: "change-refused";
      readonly token: number;
      readonly reason: MemberChangeRejectReason;
    }
  | { readonly kind: "read-ready"; readonly token: number; readonly index: LogIndex }
  /** The role, term or known leader changed. `ready`: this leader has applied its no-op. */
  | {
      readonly kind: "role";
      readonly role: RaftRole;
      readonly term: Term;
      readonly leader?: RaftId;
      readonly ready: boolean;
    }
  /** The effective configuration changed. Connect to its members. */
  | { readonly kind: "configuration"; readonly configuration: RaftConfiguration };

/** The state recovered from disk. Entries are contiguous and start right after the snapshot. */
export interface RecoveredRaftState {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  readonly entries: readonly RaftEntry[];
}
