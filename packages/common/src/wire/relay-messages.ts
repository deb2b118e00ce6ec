/**
 * Messages on `/relay`, on a manager's port. The query gives the purpose of a connection:
 *
 * attend           the persistent link of a node that cannot be dialled, or asks whether it can
 * to, path …       a caller that wants a link to another node; the first message confirms it
 * answer           the called node's own link, to be joined with the caller's
 *
 * A called node that can dial the caller connects to `/back`, which every node serves.
 */
import * as v from "valibot";
import type { LinkPath, PeerIdentity } from "../io/network.ts";
import { roleSchema } from "../model/node.ts";
import { fail, ok, type Result } from "../result.ts";
import { type Decoded, decodeWith, flag, id, shortText } from "../schema.ts";

/** The paths that can be relayed between nodes that cannot dial each other. */
const RELAYED = [
  "/gossip",
  "/stream",
  "/logs",
  "/node",
  "/ping",
  "/identity",
  "/standby",
] as const satisfies LinkPath[];
const relayedPathSchema = v.picklist(RELAYED);
export type RelayedPath = (typeof RELAYED)[number];

export function toRelayedPath(path: LinkPath): RelayedPath | undefined {
  return RELAYED.find((known) => known === path);
}

const callSchema = v.object({
  /** A fresh id that the caller chooses for this call. */
  call: id<string>(),
  path: relayedPathSchema,
  query: shortText,
  /** The caller's address for dialling back. Empty if the caller cannot be dialled. */
  back: shortText,
});

/** Sent to the manager in the query of the caller's link. */
const callRequestSchema = v.object({
  ...callSchema.entries,
  to: id<PeerIdentity["nodeId"]>(),
  /** Where the called node listens. */
  address: shortText,
  /** "yes" if the called node is known to be unreachable at `address`. */
  shut: v.picklist(["", "yes"]),
  /** The caller's own handshake has stalled. The call is for a responsive node only. */
  stalled: v.exactOptional(v.literal("yes")),
});
export type RelayCallRequest = Decoded<typeof callRequestSchema>;

/** Sent to a node on the link that it keeps open to the manager. */
export const toRelayClientSchema = v.variant("kind", [
  /** Whether this manager could dial the node's ports. */
  v.object({ kind: v.literal("checked"), isReachable: flag }),
  v.object({
    kind: v.literal("call"),
    ...callSchema.entries,
    caller: v.object({ nodeId: id<PeerIdentity["nodeId"]>(), role: roleSchema }),
  }),
]);
export type MessageToRelayClient = Decoded<typeof toRelayClientSchema>;
export type RelayCall = Extract<MessageToRelayClient, { readonly kind: "call" }>;

/** The called node's error: it does not serve the path, or not to this caller. */
export const fromRelayClientSchema = v.object({ call: id<string>(), refused: shortText });
export type MessageFromRelayClient = Decoded<typeof fromRelayClientSchema>;

/** The manager's first message to a caller. All later messages come from the called node. */
export const relayJoinedSchema = v.object({ role: roleSchema });

export function formatRelayQuery(request: RelayCallRequest): string {
  return new URLSearchParams(Object.entries(request)).toString();
}

export function parseRelayQuery(query: URLSearchParams): Result<RelayCallRequest, string> {
  const decoded = decodeWith(callRequestSchema, Object.fromEntries(query));
  return decoded.ok ? ok(decoded.value) : fail(decoded.error.reason);
}

/** The query parameter that names the real caller when a manager dials on its behalf. */
const ON_BEHALF = "on-behalf-of";

export function addRelayCaller(query: string, { nodeId, role }: RelayCall["caller"]): string {
  const all = new URLSearchParams(query);
  all.set(ON_BEHALF, `${role} ${nodeId}`);
  return all.toString();
}

/** True if a manager dialled on behalf of another node. */
export function hasRelayCaller(query: URLSearchParams): boolean {
  return query.has(ON_BEHALF);
}

/** The node that wants the link: the peer itself, or the node that a manager speaks for. */
export function resolveRelayCaller(
  peer: PeerIdentity,
  query: URLSearchParams,
): PeerIdentity | undefined {
  const named = query.get(ON_BEHALF);
  if (named === null) return peer;
  const [role, nodeId] = named.split(" ");
  const decoded = decodeWith(callerSchema, { role, nodeId });
  if (peer.role !== "manager" || !decoded.ok) return undefined;
  return { ...decoded.value, clusterId: peer.clusterId };
}

const callerSchema = v.object({ role: roleSchema, nodeId: id<PeerIdentity["nodeId"]>() });
