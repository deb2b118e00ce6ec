/** Handles the requests that arrive on the launcher's socket. */

import { type LinkFault, withLinkFaults } from "@skein/common/model/link-faults";
import { pollUntil } from "@skein/common/system/poll";
import type { InjectedDelays } from "@skein/common/wire/local-messages";
import { CLUSTER_READY_TIMEOUT_MS, READY_POLL_MS } from "../limits.ts";
import { changeCluster } from "./change.ts";
import type { ClusterFile, LocalClusterNode } from "./cluster-file.ts";
import { buildCodedFailure, type LauncherRequest, type LauncherResponse } from "./control.ts";
import type { Launcher } from "./launcher.ts";
import { describeLinkFault } from "./link-faults.ts";
import { fetchManagerStatus } from "./manager-status.ts";
import {
  getLocalNodeStates,
  getPartitionAddress,
  listMinority,
  type NodeNetworkPartition,
  type PartitionedNode,
} from "./node-state.ts";
import { killNode, resumeNode, suspendNode } from "./nodes.ts";
import { formatDelays, withDelays } from "./slow-nodes.ts";

/** `start` waits this long for the managers to count the node as ready, if there is a leader. */
const START_REGISTERED_MS = 5000;
/** A client that gets this reply may retry shortly. */
const STOPPING = buildCodedFailure("cluster-stopping", "the cluster is shutting down");

export interface LauncherContext {
  readonly launcher: Launcher;
  readonly stateDir: string;
  stop(reason: string): Promise<void>;
  /** Resolves when the start has ended: to the reason if the cluster is stopped again. */
  readonly readiness: Promise<string | undefined>;
}

export async function handleLauncherRequest(
  ctx: LauncherContext,
  request: LauncherRequest,
): Promise<LauncherResponse> {
  const { launcher } = ctx;
  if (request.do === "down") {
    await ctx.stop("skein down");
    return success("down");
  }
  if (launcher.stopping) return STOPPING;
  switch (request.do) {
    case "wait": {
      const failed = await ctx.readiness;
      if (launcher.stopping) return STOPPING;
      // The caller reads `cluster.json` next, which may have been damaged meanwhile.
      launcher.save();
      return failed === undefined ? success("ready") : failure(failed);
    }
    case "change": {
      const changed = await changeCluster(launcher, ctx.stateDir, request);
      return changed.ok ? success(changed.value.join("\n")) : failure(changed.error);
    }
    case "problems": {
      const partition = launcher.partition && `the network is ${launcher.partition}: skein heal`;
      const lines = launcher.problems().concat(partition ?? []);
      return { ...success(lines.join("\n")), unserved: launcher.listUnserved() };
    }
    case "remedies":
      return success(JSON.stringify(listRemedies(launcher)));
    case "nodes":
      return success(
        JSON.stringify(
          getLocalNodeStates(launcher.file, launcher.appliedCuts, launcher.joinedManagers),
        ),
      );
    case "slowed": {
      const slowed = [...launcher.slowNodes].map(([name, delays]) => [name, formatDelays(delays)]);
      return success(JSON.stringify(Object.fromEntries(slowed)));
    }
    case "replicas":
      return success(JSON.stringify(launcher.access.replicas.list()));
    case "start":
    case "kill":
    case "pause":
    case "resume":
      return actOnNode(ctx, request.do, request.node);
    case "cut":
      if (request.only !== undefined) return endPartition(launcher, request.only);
      if (request.groups.length === 0) return heal(launcher);
      return cut(launcher, request);
    case "link":
      return setLinks(launcher, request.faults);
    case "slow": {
      const { do: _verb, nodes, ...change } = request;
      return slow(launcher, nodes, change);
    }
  }
}

/** Pairs each frozen, partitioned or slowed node with the command that ends its condition. */
function listRemedies({ file, cuts, slowNodes }: Launcher): readonly (readonly string[])[] {
  return Object.entries(getLocalNodeStates(file, cuts)).flatMap(([name, state]) => {
    if (state === "frozen") return [[name, `skein resume ${name}`]];
    const isAffected = cuts.size > 0 || slowNodes.has(name);
    return state !== "killed" && isAffected ? [[name, "skein heal"]] : [];
  });
}

async function actOnNode(
  { launcher, stateDir }: LauncherContext,
  verb: "start" | "kill" | "pause" | "resume",
  name: string,
): Promise<LauncherResponse> {
  const node = launcher.file.nodes.find((candidate) => candidate.name === name);
  if (node === undefined) return failure(`there is no node ${name}`);
  if (verb === "start") return start(launcher, node);
  if (verb === "kill") return success(await killNode({ stateDir, node }));
  const done =
    verb === "pause"
      ? await launcher.withoutClients(name, () => suspendNode({ stateDir, node }))
      : resumeNode({ stateDir, node });
  // The dashboard reads the nodes' states whenever this file is replaced.
  launcher.save();
  return done.ok ? success(done.value) : failure(done.error);
}

async function start(launcher: Launcher, node: LocalClusterNode): Promise<LauncherResponse> {
  const { name } = node;
  const started = launcher.startNode(node);
  if (started.length === 0) return success(`${name} is already running`);
  const [failed] = await launcher.ready([node], CLUSTER_READY_TIMEOUT_MS);
  if (failed !== undefined) return failure(failed.reason);
  await waitUntilRegistered(launcher.file, node.id);
  return success(`started ${name} (${started.join(", ")})`);
}

/** Waits until the managers report the node as ready, if they are able to. */
async function waitUntilRegistered(file: ClusterFile, id: string): Promise<void> {
  const isSettled = async () => {
    const status = await fetchManagerStatus(file, 1000);
    return !status?.leader || status.nodes.some((node) => node.id === id && node.state === "ready");
  };
  await pollUntil(isSettled, {
    timeoutMs: START_REGISTERED_MS,
    intervalMs: READY_POLL_MS,
    skipLateAttempt: true,
  });
}

type CutRequest = Extract<LauncherRequest, { readonly do: "cut" }>;
export type PartitionRequest = Pick<CutRequest, "groups" | "oneWay" | "joined">;

export function planPartition(
  file: ClusterFile,
  { groups, oneWay, joined = [] }: PartitionRequest,
) {
  // A joined machine is blocked by its id: its address may change.
  const nodes = [...file.nodes, ...joined.map((node) => ({ ...node, address: node.id }))];
  const joinedManagers = joined.filter(({ role }) => role === "manager").map(({ id }) => id);
  const cuts = (oneWay ? buildOneWayPartition : buildPartitionBlocklists)({ nodes }, groups);
  return { nodes, joinedManagers, cuts, minority: listMinority(file, cuts, joinedManagers) };
}

async function cut(launcher: Launcher, request: CutRequest): Promise<LauncherResponse> {
  const { groups, oneWay, isolated } = request;
  const { nodes, joinedManagers, cuts, minority } = planPartition(launcher.file, request);
  const unknown = groups.flat().find((name) => !nodes.some((node) => node.name === name));
  if (unknown !== undefined) return failure(`there is no node ${unknown}`);
  launcher.joinedManagers = joinedManagers;
  await launcher.cut(cuts, isolated ?? minority);
  const [kind, sides] = describePartition(groups, oneWay);
  launcher.partition = `${kind} (${sides})`;
  return success(`${kind}: ${sides}`);
}

function describePartition(groups: CutRequest["groups"], oneWay = false) {
  const [first = "", ...others] = groups.map((group) => group.join(","));
  return oneWay
    ? ["partitioned one way", `nothing from ${first} reaches ${others.join(",")}`]
    : ["partitioned", [first, ...others].join(" / ")];
}

async function endPartition(
  launcher: Launcher,
  groups: CutRequest["groups"],
): Promise<LauncherResponse> {
  const [kind, sides] = describePartition(groups);
  if (launcher.partition === `${kind} (${sides})`) {
    launcher.partition = undefined;
    await launcher.cut(new Map(), []);
  }
  return success(`no longer ${kind}: ${sides}`);
}

async function slow(
  launcher: Launcher,
  names: readonly string[],
  change: Partial<InjectedDelays>,
): Promise<LauncherResponse> {
  const unknown = names.find((name) => !launcher.file.nodes.some((node) => node.name === name));
  if (unknown !== undefined) return failure(`there is no node ${unknown}`);
  launcher.slow(withDelays(launcher.slowNodes, names, change));
  await launcher.applyFaults();
  const lines = names.map((name) => {
    const delays = launcher.slowNodes.get(name);
    return delays === undefined
      ? `${name} has no delay`
      : `slowed ${name} (${formatDelays(delays)})`;
  });
  return success(lines.join("\n"));
}

async function setLinks(
  launcher: Launcher,
  faults: readonly LinkFault[],
): Promise<LauncherResponse> {
  launcher.links = withLinkFaults(launcher.links, faults);
  await launcher.applyFaults();
  return success(faults.map(describeLinkFault).join("\n"));
}

async function heal(launcher: Launcher): Promise<LauncherResponse> {
  const slowed = [...launcher.slowNodes.keys()];
  const links = launcher.links.map(({ service, peer }) => `; restored ${service} / ${peer}`);
  launcher.partition = undefined;
  launcher.links = [];
  launcher.slow(new Map());
  await launcher.cut(new Map(), []);
  const ended = slowed.length === 0 ? "" : `; removed the delays of ${slowed.join(", ")}`;
  return success(`healed: all nodes can reach each other${ended}${links.join("")}`);
}

type PartitionedNodes = { readonly nodes: readonly PartitionedNode[] };

/** A one-way partition: all other groups drop what the first group sends. */
export function buildOneWayPartition(
  file: PartitionedNodes,
  [first = [], ...others]: readonly (readonly string[])[],
): ReadonlyMap<string, NodeNetworkPartition> {
  const deafTo = listAddresses(file, first);
  return new Map(others.flat().map((name) => [name, { addresses: [], deafTo }]));
}

/** Maps each node to the addresses that it is cut off from: those of every other group. */
export function buildPartitionBlocklists(
  file: PartitionedNodes,
  groups: readonly (readonly string[])[],
): ReadonlyMap<string, NodeNetworkPartition> {
  const cuts = new Map<string, NodeNetworkPartition>();
  for (const group of groups) {
    const others = groups.filter((other) => other !== group).flat();
    const addresses = listAddresses(file, others);
    for (const name of group) cuts.set(name, { addresses });
  }
  return cuts;
}

function listAddresses({ nodes }: PartitionedNodes, names: readonly string[]): readonly string[] {
  return nodes
    .filter(({ name }) => names.includes(name))
    .map((node) => getPartitionAddress(node, nodes));
}

function success(message: string): LauncherResponse {
  return { ok: true, message };
}

function failure(message: string): LauncherResponse {
  return { ok: false, message };
}
