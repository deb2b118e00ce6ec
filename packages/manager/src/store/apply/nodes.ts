/** Commands that admit, change and remove nodes, and register their manager processes. */
import { compareIds, type NodeId } from "@skein/common/ids";
import type { Cluster } from "@skein/common/model/cluster";
import { FEATURES, hasFeature } from "@skein/common/model/features";
import type {
  Availability,
  Node,
  NodeDescription,
  NodeSpec,
  NodeState,
} from "@skein/common/model/node";
import type { ClusterTrust, RemovedNode } from "@skein/common/model/trust";
import type { CommandOf } from "../command.ts";
import { isDeepEqual, isSpecVersionCurrent } from "../compare.ts";
import type { ApplyContext, CommandHandler, StoreDraft } from "../draft.ts";
import {
  lastManagerError,
  nodeIsManager,
  nodeNotDown,
  nodeNotManager,
  nodeRemoved,
  objectNotFound,
  raftIdTaken,
  versionConflict,
} from "../errors.ts";
import { transitionTask } from "../task-writes.ts";
import type { ClusterView } from "../view.ts";
import { keepVolumeLabels, recordLabelChange, recordNodeRemoval } from "../volumes/writes.ts";

/** How long a removed node is remembered after its certificate expires, for clock skew. */
const REMOVED_NODE_MARGIN_MS = 7 * 24 * 60 * 60 * 1000;

/**
 * Creates the node row of a host that presented a join token, before its first session. A
 * machine that retries after a lost response gets the same node, because the node id is the digest
 * of its key. A removed node is rejected and must join with a new key.
 */
export const applyAdmitNode: CommandHandler<"admit-node"> = (draft, command) => {
  const { nodeId, role, name, address, availability } = command;
  if (isNodeRemoved(draft.view.cluster, nodeId)) return nodeRemoved(nodeId);
  if (draft.view.nodes.get(nodeId) !== undefined) draft.skip(nodeId, "known already");
  else draft.nodes.put(createNodeRow(draft, { nodeId, role, name, address, availability }));
  return draft.accept(nodeId);
};

/**
 * Records the start of a worker session. Only the first join sets the node's spec. After that the
 * spec belongs to the user. Otherwise a drained node would become active again on every restart.
 */
export const applyJoinNode: CommandHandler<"join-node"> = (draft, command) => {
  const { ctx } = draft;
  const { nodeId, description, session } = command;
  if (isNodeRemoved(draft.view.cluster, nodeId)) return nodeRemoved(nodeId);
  const old = draft.view.nodes.get(nodeId);
  const isFirst = old?.status.session === undefined;
  const manager = command.manager ?? old?.manager;
  const next: Node = {
    ...(old ?? draft.newRowMeta()),
    id: nodeId,
    specIndex: isFirst ? ctx.index : (old.specIndex ?? old.version),
    spec: isFirst ? firstSpec(old, command) : old.spec,
    description,
    status: {
      state: "ready",
      message: "",
      session,
      since: nextStateSince(old?.status, "ready", ctx),
    },
    ...(manager === undefined ? {} : { manager }),
    ...nextIssuerSince(old, description, ctx),
  };
  if (isDeepEqual(next, old)) draft.skip(nodeId, "unchanged");
  else draft.nodes.put(next);
  return draft.accept(nodeId);
};

/** An initial manager has a row before it joins, and that row's labels and role are kept. */
function firstSpec(old: Node | undefined, command: CommandOf<"join-node">): NodeSpec {
  const { name, availability } = command;
  return { labels: {}, role: command.role, ...old?.spec, name, availability };
}

/** Updates a node's description during its session. */
export const applySetNodeDescription: CommandHandler<"describe-node"> = (draft, command) => {
  const { nodeId, session, description } = command;
  const node = draft.view.nodes.get(nodeId);
  if (node === undefined) draft.skip(nodeId, "node is gone");
  else if (node.status.session !== session) draft.skip(nodeId, "node has another session");
  else if (isDeepEqual(description, node.description)) draft.skip(nodeId, "unchanged");
  else draft.nodes.put({ ...node, description, ...nextIssuerSince(node, description, draft.ctx) });
  return draft.accept(nodeId);
};

/**
 * Records the state that the leader has determined for a node. A command that names a session is
 * skipped if the node has a newer session by now.
 */
export const applySetNodeState: CommandHandler<"set-node-state"> = (draft, command) => {
  const node = draft.view.nodes.get(command.nodeId);
  const { session } = command;
  if (node === undefined) {
    draft.skip(command.nodeId, "node is gone");
  } else if (session !== undefined && session !== node.status.session) {
    draft.skip(command.nodeId, "node has another session");
  } else {
    const { state, message, cause, keepsExiting } = command;
    const since = nextStateSince(node.status, state, draft.ctx);
    const { cause: _previous, keepsExiting: _exits, ...rest } = node.status;
    const status = {
      ...rest,
      state,
      message,
      since,
      ...(cause && { cause }),
      ...(keepsExiting && { keepsExiting }),
    };
    if (isDeepEqual(status, node.status)) draft.skip(command.nodeId, "unchanged");
    else draft.nodes.put({ ...node, status });
  }
  return draft.accept(command.nodeId);
};

/** Changes the spec of a node: labels, availability and role. */
export const applyUpdateNode: CommandHandler<"update-node"> = (draft, command) => {
  const node = draft.view.nodes.get(command.nodeId);
  if (node === undefined) return objectNotFound("node", command.nodeId);
  const { version, specIndex = version } = node;
  if (!isSpecVersionCurrent(command.version, { version, specIndex })) return versionConflict();
  if (command.spec.role === "worker" && isLastManager(draft.view, node.id))
    return lastManagerError();
  const keepsLabels = hasFeature(draft.view.cluster, "shownVolumeLabels");
  const spec = keepsLabels ? keepVolumeLabels(node, command.spec) : command.spec;
  draft.nodes.put({ ...node, spec, specIndex: draft.ctx.index });
  if (!keepsLabels) recordLabelChange(draft, node, spec);
  return draft.accept(node.id);
};

/**
 * Removes a node from the cluster. Orphans the node's tasks in the same step, because no agent is
 * left to report their end.
 */
export const applyRemoveNode: CommandHandler<"remove-node"> = (draft, command) => {
  const { view, ctx } = draft;
  const node = view.nodes.get(command.nodeId);
  if (node === undefined) return objectNotFound("node", command.nodeId);
  if (!command.force && node.manager !== undefined) return nodeIsManager(node.id);
  if (isLastManager(view, node.id)) return lastManagerError();
  if (!command.force && node.status.state !== "down") return nodeNotDown(node.id);
  draft.nodes.remove(node.id);
  recordNodeRemoval(draft, node);
  draft.releaseNetworkAddresses(node.attachments ?? []);
  // If the cluster issues certificates, all nodes reject this node's certificate from now on.
  if (view.cluster?.trust !== undefined && !isNodeRemoved(view.cluster, node.id)) {
    const removed = addRemovedNode(view.cluster, view.cluster.trust, { nodeId: node.id, ctx });
    draft.updateCluster({ ...view.cluster, removed });
  }
  for (const task of view.tasksOfNode(node.id)) {
    const message = "node was removed from the cluster";
    const status = { state: "orphaned", at: ctx.wall, message } as const;
    transitionTask(draft, task, { status, owner: "leader" });
  }
  return draft.accept(node.id);
};

/** Whether the cluster would have no manager without this node. */
function isLastManager(view: ClusterView, id: NodeId): boolean {
  const managers = view.nodes.list().filter((node) => node.spec.role === "manager");
  return managers.length === 1 && managers[0]?.id === id;
}

/**
 * Adds a manager process to a node's row, or removes it. The rows are the source of truth: the
 * membership controller changes Raft's configuration to match them.
 */
export const applyRegisterManager: CommandHandler<"register-manager"> = (draft, command) => {
  const { manager } = command;
  const node = draft.view.nodes.get(command.nodeId);
  if (node === undefined) return objectNotFound("node", command.nodeId);
  if (node.spec.role !== "manager") return nodeNotManager(node.id);
  const holder = draft.view.nodes.list().find((other) => other.manager?.raftId === manager.raftId);
  if (holder !== undefined && holder.id !== node.id) return raftIdTaken(manager.raftId, holder.id);
  if (isDeepEqual(manager, node.manager)) draft.skip(node.id, "unchanged");
  else draft.nodes.put({ ...node, manager });
  return draft.accept(node.id);
};

export const applyUnregisterManager: CommandHandler<"unregister-manager"> = (draft, command) => {
  const node = draft.view.nodes.get(command.nodeId);
  if (node === undefined) draft.skip(command.nodeId, "node is gone");
  else if (node.manager?.raftId !== command.raftId) draft.skip(node.id, "another Raft id");
  else if (node.spec.role === "manager") draft.skip(node.id, "it is to be a manager");
  else {
    const { manager: _gone, ...rest } = node;
    draft.nodes.put(rest);
  }
  return draft.accept(command.nodeId);
};

/** The new `status.since` of a node. It changes only when the state changes. */
function nextStateSince(
  old: Node["status"] | undefined,
  state: NodeState,
  { time }: ApplyContext,
): number {
  return old?.state === state ? (old.since ?? time) : time;
}

/** The new `issuerSince` of a node. It changes only when the certificate's issuer changes. */
function nextIssuerSince(
  old: Node | undefined,
  { tls }: NodeDescription,
  { time }: ApplyContext,
): Pick<Node, "issuerSince"> {
  if (tls === undefined) return {};
  const isSameIssuer = old?.description.tls?.issuer === tls.issuer;
  return { issuerSince: isSameIssuer ? (old?.issuerSince ?? time) : time };
}

interface NewNodeOptions {
  readonly nodeId: NodeId;
  readonly role: "manager" | "worker";
  readonly name: string;
  readonly address: string;
  readonly availability: Availability;
}

/** The row of a node that has been admitted but has not joined yet. */
export function createNodeRow(draft: StoreDraft, node: NewNodeOptions): Node {
  const { nodeId, role, name, address, availability } = node;
  return {
    id: nodeId,
    ...draft.newRowMeta(),
    specIndex: draft.ctx.index,
    spec: { name, labels: {}, role, availability },
    description: {
      hostname: name,
      architecture: "",
      os: "",
      nanoCpus: 0,
      memoryBytes: 0,
      engineVersion: "",
      address,
      controlAddress: "",
      dataAddress: "",
      hostKey: "",
    },
    status: { state: "unknown", message: "has not joined yet", since: draft.ctx.time },
  };
}

function isNodeRemoved(cluster: Cluster | undefined, nodeId: NodeId): boolean {
  return cluster?.removed?.some((removed) => removed.nodeId === nodeId) ?? false;
}

/**
 * Adds a node to the cluster's list of removed nodes, and drops expired entries. An entry is kept
 * until every certificate of that node has expired.
 */
function addRemovedNode(
  cluster: Cluster,
  trust: ClusterTrust,
  { nodeId, ctx }: { readonly nodeId: NodeId; readonly ctx: ApplyContext },
): readonly RemovedNode[] {
  const keepMs = trust.longestLifeMs + REMOVED_NODE_MARGIN_MS;
  const stored = ctx.commandVersion >= FEATURES.wrongClocks && { storeUntil: ctx.time + keepMs };
  const unexpired = (cluster.removed ?? []).filter(
    ({ until, storeUntil = 0 }) => until > ctx.wall || storeUntil > ctx.time,
  );
  const added = { nodeId, until: ctx.wall + keepMs, ...stored };
  return [...unexpired, added].toSorted((a, b) => compareIds(a.nodeId, b.nodeId));
}
