/**
 * Messages between members on `/gossip`. Either side may dial. Both begin with `hello`.
 *
 * hello            the sender's epoch and round, and a hash of its state
 * ping, ack        a probe and its reply; an ack carries the hash, so differences are noticed
 * ping-req, nack   asks a helper to probe a member; the helper is alive but has no reply yet
 * news             statements on members and deltas of namespaces, passed on once
 * digest           versions of everything, row by row; answered with what the other lacks
 * have, graft,     the broadcast tree of large clusters: announced here, please send, please only
 * prune            announce
 */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { GOSSIP_DELTA_CHARACTERS_MAX } from "../limits.ts";
import { count, type Decoded, flag, id, shortText, text, variant } from "../schema.ts";

/** Items in one list of a gossip message: liveness statements, data updates or version rows. */
const GOSSIP_ROWS_MAX = 20_002;
export const GOSSIP_VERSION = 1;

const rows = <S extends v.GenericSchema>(row: S) =>
  v.pipe(v.array(row), v.maxLength(GOSSIP_ROWS_MAX));

/** A hash in two 32-bit halves. Members with the same state have the same hash. */
const rootSchema = v.strictTuple([count, count]);

export const memberStateUpdateSchema = v.object({
  subject: id<NodeId>(),
  /** `epoch` is the subject's process start (wall ms). `round` counts its refutations since. */
  epoch: count,
  round: count,
  state: v.picklist(["alive", "suspect", "dead"]),
  /** The member that observed this. Absent in statements that are only forwarded. */
  observer: v.exactOptional(id<NodeId>()),
  evidence: v.exactOptional(v.picklist(["silent", "refused", "left"])),
});
export type MemberStateUpdate = Decoded<typeof memberStateUpdateSchema>;

export const gossipRecordSchema = v.object({
  key: shortText,
  /** Absent: deleted. The route of a large service is as long as a message allows. */
  value: v.exactOptional(text),
  seq: count,
});
export type GossipRecord = Decoded<typeof gossipRecordSchema>;

/** A manager's certificate as PEM, and its signature on a whole table of the store, in base64. */
export const tableSignatureSchema = v.object({ certificate: text, signature: shortText });
export type TableSignature = Decoded<typeof tableSignatureSchema>;

export interface SignedTable {
  /** One of gossip's STORE_NAMESPACES. */
  readonly owner: NodeId;
  readonly index: number;
  readonly rows: ReadonlyMap<string, string>;
  readonly signed: TableSignature;
}

/** Everything the owner wrote after `base` and up to `to`; base 0 is the whole namespace. */
export const gossipDeltaSchema = v.object({
  owner: id<NodeId>(),
  epoch: count,
  base: count,
  to: count,
  records: rows(gossipRecordSchema),
  /** In a whole namespace: deletions up to this sequence number are missing from `records`. */
  floor: v.exactOptional(count),
  /** For routes and members: the signature on the table at `to`. */
  signed: v.exactOptional(tableSignatureSchema),
  /** True if the table continues in a later delta, which carries the signature. */
  more: v.exactOptional(v.literal(true)),
});
export type GossipDelta = Decoded<typeof gossipDeltaSchema>;

/** The version of one namespace: its owner, the owner's epoch and the last sequence number. */
export const versionRowSchema = v.strictTuple([id<NodeId>(), count, count]);
export type GossipVersionRow = Decoded<typeof versionRowSchema>;

/** A version row, then the member's epoch, round, and 1 when it is dead. */
export const digestRowSchema = v.strictTuple([id<NodeId>(), count, count, count, count, count]);
export type GossipDigestRow = Decoded<typeof digestRowSchema>;

export const gossipMessageSchema = variant("kind", [
  v.object({
    kind: v.literal("hello"),
    version: count,
    epoch: count,
    round: count,
    root: rootSchema,
  }),
  v.object({
    kind: v.literal("ping"),
    seq: count,
    /** Tells the receiver that it is suspected, so it can refute at once. */
    suspected: v.exactOptional(v.object({ epoch: count, round: count })),
  }),
  v.object({ kind: v.literal("ack"), seq: count, root: rootSchema, health: count }),
  v.object({ kind: v.literal("ping-req"), seq: count, subject: id<NodeId>() }),
  v.object({ kind: v.literal("nack"), seq: count }),
  v.object({
    kind: v.literal("news"),
    statements: rows(memberStateUpdateSchema),
    deltas: rows(gossipDeltaSchema),
  }),
  v.object({ kind: v.literal("digest"), rows: rows(digestRowSchema), answer: flag }),
  v.object({ kind: v.literal("have"), rows: rows(versionRowSchema) }),
  v.object({ kind: v.literal("graft"), rows: rows(versionRowSchema) }),
  v.object({ kind: v.literal("prune") }),
]);
export type GossipMessage = Decoded<typeof gossipMessageSchema>;

/** Splits deltas into messages of bounded length, so that no frame delays a ping for long. */
export function splitDeltas(deltas: readonly GossipDelta[]): readonly (readonly GossipDelta[])[] {
  const messages: GossipDelta[][] = [];
  let remaining = 0;
  for (const delta of deltas) {
    const size = sizeOfDelta(delta);
    let last = messages.at(-1);
    if (last === undefined || size > remaining) {
      last = [];
      messages.push(last);
      remaining = GOSSIP_DELTA_CHARACTERS_MAX;
    }
    last.push(delta);
    remaining -= size;
  }
  return messages;
}

export function sizeOfDelta({ records }: GossipDelta): number {
  let size = 64;
  for (const { key, value } of records) size += 32 + key.length + (value?.length ?? 0);
  return size;
}
