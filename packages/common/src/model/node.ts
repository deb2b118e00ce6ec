/**
 * A node of the cluster. The user writes its spec, and the system writes its description and
 * status.
 */

import * as v from "valibot";
import type { NodeId, ServiceId, SessionId } from "../ids.ts";
import { count, type Decoded, id, shortText, stringMap, strings } from "../schema.ts";
import { attachmentSchema } from "./attachment.ts";
import { backupReportSchema, offsiteReportSchema } from "./backup-schedule.ts";
import { hasCapability } from "./capabilities.ts";
import { machineFaultsSchema } from "./machine-fault.ts";
import { hasMessageCode } from "./message-codes.ts";

export const roleSchema = v.picklist(["manager", "worker"]);
export const availabilitySchema = v.picklist(["active", "pause", "drain"]);
export type Availability = v.InferOutput<typeof availabilitySchema>;

export const nodeSpecSchema = v.object({
  name: v.exactOptional(shortText),
  labels: stringMap,
  role: roleSchema,
  availability: availabilitySchema,
});
export type NodeSpec = Decoded<typeof nodeSpecSchema>;

/** A paused node with this label is reserved for the tasks whose constraints select it. */
export function isNodeReserved(spec: Pick<NodeSpec, "availability" | "labels">): boolean {
  return spec.availability === "pause" && spec.labels["skein.reserved"] === "true";
}

/** The issuer of a node's certificate and the roots it trusts: digests, as in join tokens. */
export const nodeTlsSchema = v.object({ issuer: shortText, roots: strings });
export type NodeTls = Decoded<typeof nodeTlsSchema>;

/** False for a server, and for a machine that has joined a local cluster. */
export function isLocalNode(node: Pick<Node, "description">): boolean {
  return hasCapability(node, "local-files");
}

/** Bounds the size of a node's description. */
export const UNNAMED_MOUNTS_MAX = 200;

const unnamedMountSchema = v.object({
  /** A bind mount's source, or the owner and target of an anonymous volume: "db:/data". */
  name: shortText,
  /** Absent for a standalone container. */
  serviceId: v.exactOptional(id<ServiceId>()),
});
export type UnnamedMount = Decoded<typeof unnamedMountSchema>;

/** What a node reports about itself at the start of each session and on each change. */
export const nodeDescriptionSchema = v.object({
  hostname: shortText,
  architecture: shortText,
  os: shortText,
  nanoCpus: count,
  memoryBytes: count,
  engineVersion: shortText,
  /** Host part for people and for dialling, such as "127.0.1.4". */
  address: shortText,
  /** Where this node's worker process listens: `/ping`, `/logs`. "127.0.1.4:7946". */
  controlAddress: shortText,
  /** Where its data-plane thread listens: `/stream`. "127.0.1.4:4789". */
  dataAddress: shortText,
  /** Where the node serves the API to clients with certificates, if it does: "127.0.1.4:2376". */
  apiAddress: v.exactOptional(shortText),
  /** Kernel boot id and network namespace: equal for nodes that share one machine's loopback. */
  hostKey: shortText,
  /** The task limits that the node can enforce: "cpu", "memory", "pids". Absent means none. */
  limits: v.exactOptional(strings),
  /** The node's capabilities (capabilities.ts). Absent means none. */
  namespaces: v.exactOptional(strings),
  /** The node cannot write to its state directory and takes no new tasks. */
  diskFull: v.exactOptional(v.literal(true)),
  /** The disk of its state directory is nearly full. Since command version 6. */
  diskLow: v.exactOptional(v.literal(true)),
  /** Only the disk's reserve is left, so it unpacks nothing new. Since command version 16. */
  diskReserve: v.exactOptional(v.literal(true)),
  /** Why the node lacks a limit or a kind of isolation. Stored since command version 6. */
  faults: v.exactOptional(machineFaultsSchema),
  /** The bind mounts and anonymous volumes that hold data. Since command version 13. */
  mounts: v.exactOptional(v.pipe(v.array(unnamedMountSchema), v.maxLength(UNNAMED_MOUNTS_MAX))),
  /** The anonymous volumes of which it keeps retired copies. Since command version 16. */
  retiredMounts: v.exactOptional(v.pipe(v.array(shortText), v.maxLength(UNNAMED_MOUNTS_MAX))),
  /** Absent if the node did not report it. */
  tls: v.exactOptional(nodeTlsSchema),
});
export type NodeDescription = Decoded<typeof nodeDescriptionSchema>;

export const nodeStateSchema = v.picklist(["unknown", "ready", "down"]);
export type NodeState = v.InferOutput<typeof nodeStateSchema>;

/**
 * Why a node is down. `silent`: it does not respond, and may only be slow or cut off. `ended`: its
 * worker process is gone, and its tasks may still run. `stopped`: its worker stops its tasks.
 */
export const downCauseSchema = v.picklist(["silent", "ended", "stopped"]);
export type DownCause = v.InferOutput<typeof downCauseSchema>;

export const nodeStatusSchema = v.object({
  state: nodeStateSchema,
  /**
   * Set while the node is down, since command version 5. On a ready node, `ended` means that its
   * worker announced a restart.
   */
  cause: v.exactOptional(downCauseSchema),
  /** The message says why its worker exits at every start. */
  keepsExiting: v.exactOptional(v.literal(true)),
  /** The reason shown to users: "worker process exited: connection refused". Empty when ready. */
  message: shortText,
  /**
   * The session that made the node ready. A `down` status names the session that failed, so a newer
   * session overrides it.
   */
  session: v.exactOptional(id<SessionId>()),
  /**
   * When `state` last changed, on the store's replicated clock. A node that stays down for long
   * releases its tasks.
   */
  since: v.exactOptional(count),
});

/** True if the node was marked down only because it stopped responding. */
export function isNodeUnresponsive({ state, cause, message }: Node["status"]): boolean {
  if (state !== "down") return false;
  return hasMessageCode({ code: cause, message }, "silent");
}

export function isWorkerExiting({ keepsExiting, message }: Node["status"]): boolean {
  return keepsExiting ?? hasMessageCode({ message }, "keeps-exiting");
}

/** Present on managers only; the Raft member's address. */
export const managerStatusSchema = v.object({ raftId: shortText, address: shortText });

export const nodeSchema = v.object({
  id: id<NodeId>(),
  version: count,
  /** Raft index of the spec's last write. An update based on an older version is refused. */
  specIndex: v.exactOptional(count),
  createdAt: count,
  updatedAt: count,
  spec: nodeSpecSchema,
  description: nodeDescriptionSchema,
  status: nodeStatusSchema,
  manager: v.exactOptional(managerStatusSchema),
  /** When the node's certificate got its current issuer, on the store's replicated clock. */
  issuerSince: v.exactOptional(count),
  /** The addresses of its standalone containers on overlay networks. Absent if there are none. */
  attachments: v.exactOptional(v.array(attachmentSchema)),
  /** A manager's latest scheduled backup. */
  backup: v.exactOptional(backupReportSchema),
  /** Its latest use of the off-site destination. Since command version 11. */
  offsite: v.exactOptional(offsiteReportSchema),
});
export type Node = Decoded<typeof nodeSchema>;
