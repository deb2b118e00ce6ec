/**
 * `/skein/v1/status`: a one-page summary of the cluster, with every known problem and its remedy.
 * Any manager responds from its local replica, with or without a quorum.
 */
import type {
  ClusterProblem,
  ManagerStatusResponse,
  StatusNode,
  StatusService,
} from "@skein/common/api/status-response";
import { isLocalNode, isNodeReserved, type Node } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import { resolvePublishAddresses } from "@skein/common/model/publish-addresses";
import type { Service } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import type { StoreTime } from "@skein/common/time";
import type { MissingBundle } from "../../bundles/archive-diff.ts";
import { getRollout } from "../../leader/orchestrator/rollout.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { portToEngine } from "../engine/service.ts";
import { describeHeldChange } from "../held-changes.ts";
import { STATUS_PROBLEMS_MAX } from "../limits.ts";
import { countServiceTasks } from "../services.ts";
import { type ExpiryReport, withExpiryProblems } from "./expiry-problems.ts";
import { describeJob } from "./job-summary.ts";
import { buildNodeMessages } from "./node-message.ts";
import { findClusterProblems, type RaftSummary } from "./problems.ts";
import { findSlowStart } from "./slow-starts.ts";

const PUBLISH_NOTE = {
  note: "published ports listen only on each node's advertised address",
  remedy:
    "To listen on every address, as Docker does, run: skein swarm update --publish-addr all. " +
    "To keep them as they are, use --publish-addr advertised.",
};

export interface ClusterStatusInput {
  readonly config: NodeConfig;
  readonly view: ClusterView;
  readonly raft: RaftSummary;
  /** True when this manager cannot confirm that its state is the newest. */
  readonly stale: boolean;
  /** Bundles whose archives this manager has yet to fetch. */
  readonly missingBundles: readonly MissingBundle[];
  readonly now?: StoreTime;
  readonly otherProblems?: readonly ClusterProblem[];
  /** Wall time, for the next runs of jobs. */
  readonly wall?: number;
  readonly expiry?: ExpiryReport | undefined;
}

export function buildClusterStatus(input: ClusterStatusInput): ManagerStatusResponse {
  const { config, view, raft } = input;
  const nodes = view.nodes.list();
  const services = view.services.list().filter((service) => service.removed !== true);
  const leader = nodes.find((node) => node.id === raft.leader?.nodeId);
  const messages = buildNodeMessages(nodes);
  const { now = view.time } = input;
  const { clusterId: id, plane, local } = config;
  const name = view.cluster?.labels?.["skein.name"] || config.clusterName;
  const setting = view.cluster?.publishAddresses;
  const publishAddresses = local ? ["127.0.0.1"] : resolvePublishAddresses(setting, config);
  // A new cluster stores its settings together with its certificate authority.
  const isUnset =
    !local &&
    !nodes.some(isLocalNode) &&
    view.cluster?.trust !== undefined &&
    setting === undefined;
  const problems = listClusterProblems(input);
  const worst = new Map(problems.toReversed().map(({ object, kind }) => [object, kind]));
  // Without a leader, no report is stored, and the task may be running by now.
  const starts = (raft.leader === undefined ? [] : services).flatMap((service) => {
    const slow = findSlowStart(view, service, now);
    return slow?.isOverdue === false ? { note: slow.text, remedy: `Run: ${slow.remedy}` } : [];
  });
  return {
    cluster: { id, name, plane, publishAddresses },
    answeredBy: { id: config.nodeId, name: config.name, role: raft.role },
    stale: input.stale,
    leader:
      raft.leader === undefined
        ? null
        : {
            ...raft.leader,
            address: toDialledAddress(config, raft.leader.address),
            name: leader === undefined ? "" : nodeName(leader),
          },
    term: raft.term,
    commit: raft.commit,
    applied: raft.applied,
    quorum: raft.quorum,
    members: raft.members ?? [],
    nodes: nodes.map((node) => nodeRow(node, input, messages.get(node.id) ?? "")),
    services: services.map((service) => {
      const problem = worst.get(`service ${service.spec.name}`);
      const rollout = getRollout(view, service, now);
      return { ...serviceRow(view, service, input.wall), rollout, ...(problem && { problem }) };
    }),
    missingBundles: input.missingBundles,
    problems: problems.slice(0, STATUS_PROBLEMS_MAX),
    notes: [...(isUnset ? [PUBLISH_NOTE] : []), ...starts.slice(0, STATUS_PROBLEMS_MAX)],
  };
}

export function listClusterProblems(input: ClusterStatusInput): readonly ClusterProblem[] {
  return withExpiryProblems(findClusterProblems(input), input);
}

function nodeRow(node: Node, { config, raft }: ClusterStatusInput, message: string): StatusNode {
  const reachable = raft.reachable.get(node.id);
  const reachability =
    reachable === undefined ? "unknown" : reachable ? "reachable" : "unreachable";
  return {
    id: node.id,
    name: nodeName(node),
    role: node.spec.role,
    availability: node.spec.availability,
    ...(isNodeReserved(node.spec) && { reserved: true }),
    ...(isLocalNode(node) && { local: true }),
    state: node.status.state,
    message,
    ...(node.status.state === "down" && node.status.cause && { cause: node.status.cause }),
    address: toDialledAddress(config, node.description.address),
    leader: raft.leader?.nodeId === node.id,
    processes: {
      worker: node.status.state,
      ...(node.manager === undefined ? {} : { manager: reachability }),
    },
  };
}

function serviceRow(view: ClusterView, service: Service, wall = 0): Omit<StatusService, "rollout"> {
  const held = describeHeldChange(view, service);
  const { running, desired, completed } = countServiceTasks(view, service);
  const { updateStatus: update } = service;
  return {
    id: service.id,
    name: service.spec.name,
    running,
    desired,
    ...(isJob(service.spec.mode) || completed > 0 ? { completed } : {}),
    ...describeJob(view, service, wall),
    ...(held === undefined ? {} : { held: held.text }),
    ports: service.ports.map(portToEngine),
    ...(update === undefined ? {} : { update: { state: update.state, message: update.message } }),
  };
}
