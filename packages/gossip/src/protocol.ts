/**
 * Inputs and effects of the gossip machine. The host gives incoming links even numbers, and the
 * machine gives dialled links odd numbers. Input for a closed link is ignored.
 */
import { type NodeId, nodeId } from "@skein/common/ids";
import type { LogLevel } from "@skein/common/io/log";
import type { LinkCloseInfo } from "@skein/common/io/network";
import type { Instant } from "@skein/common/time";
import type { GossipMessage } from "@skein/common/wire/gossip-messages";

/**
 * Owners of the store's namespaces, which are versioned by Raft index: the members (keyed by node
 * id) and the published routes (keyed by service id).
 */
export const MEMBERS_NAMESPACE: NodeId = nodeId("members");
export const ROUTES_NAMESPACE: NodeId = nodeId("routes");
export const STORE_NAMESPACES: readonly NodeId[] = [MEMBERS_NAMESPACE, ROUTES_NAMESPACE];

/** The store's record of a member, kept under its node id. */
export interface MemberInfo {
  readonly name: string;
  readonly role: "manager" | "worker";
  /** Where `/gossip` is served: "127.0.1.4:7946". */
  readonly address: string;
}

export type FailureEvidence = "silent" | "refused" | "left";

export interface GossipEntry {
  readonly key: string;
  readonly value: string;
}

export type GossipInput =
  | {
      readonly kind: "opened";
      readonly link: number;
      readonly nodeId: NodeId;
      /** False if the peer dialled. */
      readonly dialled: boolean;
    }
  | { readonly kind: "received"; readonly link: number; readonly message: GossipMessage }
  | { readonly kind: "closed"; readonly link: number; readonly end: LinkCloseInfo["kind"] }
  /** A table from the leader or saved by an earlier process. If `complete`, `put` is all of it. */
  | {
      readonly kind: "store";
      /** One of STORE_NAMESPACES. */
      readonly owner: NodeId;
      readonly index: number;
      readonly complete: boolean;
      readonly put: readonly GossipEntry[];
      readonly remove: readonly string[];
    }
  /** Writes a key in this node's own namespace. Without a value, deletes the key. */
  | { readonly kind: "write"; readonly key: string; readonly value?: string }
  /** Announces a planned shutdown, so the other members need not detect it. */
  | { readonly kind: "leave" };

export type GossipEffect =
  | {
      readonly kind: "dial";
      readonly link: number;
      readonly nodeId: NodeId;
      readonly address: string;
    }
  | { readonly kind: "send"; readonly link: number; readonly message: GossipMessage }
  | { readonly kind: "close"; readonly link: number; readonly reason: string }
  /** The data of these owners has changed. If `members` is true, so has the set of live members. */
  | { readonly kind: "changed"; readonly owners: readonly NodeId[]; readonly members: boolean }
  /** This member itself has declared a node dead. The verdict is to be reported to the leader. */
  | { readonly kind: "verdict"; readonly nodeId: NodeId; readonly evidence: FailureEvidence }
  | {
      readonly kind: "note";
      readonly level: LogLevel;
      readonly message: string;
      readonly fields?: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: "count"; readonly name: string };

/** The context of one step: the current time and the collector of effects. */
export interface GossipStep {
  readonly now: Instant;
  emit(effect: GossipEffect): void;
}
