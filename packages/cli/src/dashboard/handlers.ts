/** Handles a page's requests. Each change matches one command. */

import type {
  ChangeParams,
  DashboardAccess,
  DashboardCalls,
  EquivalentCommand,
} from "@skein/dashboard/calls";
import { type DashboardCall } from "@skein/dashboard/model/actions";
import type { DashboardState } from "@skein/dashboard/protocol";
import type { ApiClient } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { findLostNodeProblems } from "../commands/diagnose/lost-node-problems.ts";
import { listFaultWarnings } from "../commands/local/fault-report.ts";
import { explainLostStart, START_CHECK_TIMEOUT_MS } from "../commands/local/faults.ts";
import { fetchLocalStatus } from "../commands/local/joined-nodes.ts";
import { callLauncher, loadCluster } from "../commands/local/target-cluster.ts";
import { findUnaffectedServices } from "../commands/local/unaffected.ts";
import { callRoute, unwrapResponse } from "../commands/shared/requests.ts";
import { CommandError } from "../commands/shared/target.ts";
import type { LauncherRequest } from "../local/control.ts";
import { formatOutcome } from "../stack/outcome.ts";
import {
  fetchDriftedServices,
  type PlannedChange,
  planNodeUpdate,
  planRebalance,
  planRestart,
  planRollback,
  planScale,
  planStackRollback,
} from "./change-plans.ts";
import { runChange } from "./changes.ts";
import { DASHBOARD_READ_TIMEOUT_MS } from "./limits.ts";
import { fetchNodeMetrics } from "./node-metrics.ts";
import { fetchPastState } from "./past-state.ts";
import { isShownResource, toShownCertificates, toShownWebhook } from "./read-only.ts";
import { RESOURCE_LISTERS } from "./resources.ts";
import {
  fetchEndedTasks,
  fetchService,
  fetchServiceConfig,
  fetchServiceVersions,
} from "./service-details.ts";
import { fetchSlotHistory } from "./slot-history.ts";
import { fetchUsage } from "./usage.ts";
import type { ClusterWatch } from "./watch.ts";
import type { WatchedCluster } from "./watched-cluster.ts";

export interface DashboardContext {
  readonly watch: ClusterWatch;
  readonly cluster: WatchedCluster;
  readonly access: DashboardAccess;
}

type Handlers = {
  readonly [Name in DashboardCall["do"]]: (
    params: DashboardCalls[Name]["params"],
    ctx: DashboardContext,
  ) => Promise<DashboardCalls[Name]["value"]>;
};

/** The handlers of a page's requests. They throw a `CommandError` that names cause and remedy. */
const HANDLERS: Handlers = {
  scale: handleChange(planScale),
  renew: handleChange(planRestart),
  rollback: handleChange(planRollback),
  rollbackStack: handleChange(planStackRollback),
  spread: handleChange(planRebalance),
  drain: handleNodeChange({ Availability: "drain" }),
  pause: handleNodeChange({ Availability: "pause" }),
  activate: handleNodeChange({ Availability: "active" }),
  promote: handleNodeChange({ Role: "manager" }),
  demote: handleNodeChange({ Role: "worker" }),
  kill: ({ node }, ctx) => actOnNode(ctx, node, "kill"),
  start: ({ node }, ctx) => actOnNode(ctx, node, "start"),
  freeze: ({ node }, ctx) => actOnNode(ctx, node, "pause"),
  thaw: ({ node }, ctx) => actOnNode(ctx, node, "resume"),
  cut: ({ node }, ctx) => cut(ctx, node),
  heal: async (_params, ctx) => {
    await injectFault(ctx, { do: "cut", groups: [] }, "heal the network");
    return { command: "skein heal" };
  },
  read: async ({ node }, { watch }) => {
    const request = {
      method: "GET",
      path: "/nodes",
      timeoutMs: DASHBOARD_READ_TIMEOUT_MS,
      once: true,
    } as const;
    const response = await watch.node(node)?.call(request);
    if (response === undefined)
      return { answered: false, message: "the node is not reachable from this host" };
    return { answered: response.ok, message: response.ok ? "" : response.error.message };
  },
  seek: () => {
    throw new CommandError(
      "Cannot go to a step: this is a live cluster\nRun: skein replay FILE --page",
    );
  },
  explain: async ({ object }, { watch }) => {
    const what = `explain ${object}`;
    const { lines } = await callRoute(watch.api(), "GET /skein/v1/explain/{name}", what, {
      id: object,
    });
    return { lines };
  },
  versions: async ({ service }, { watch, access }) => ({
    versions: await fetchServiceVersions(watch.api(), service, access),
  }),
  config: ({ service }, { watch, access }) => fetchServiceConfig(watch.api(), service, access),
  variables: async ({ service }, { watch }) =>
    (await fetchService(watch.api(), service)).Spec.TaskTemplate?.ContainerSpec?.Env ?? [],
  endedTasks: ({ service }, { watch }) => fetchEndedTasks(watch, service),
  usage: (scope, { watch }) => fetchUsage(watch, scope),
  resources: async ({ kind }, { watch, access }) => {
    const isHidden = access !== "full" && !isShownResource(kind);
    if (isHidden) throw new CommandError(`Cannot list ${kind}: this link is read-only`);
    const list = await RESOURCE_LISTERS[kind](watch);
    return access !== "full" && kind === "certificates" ? toShownCertificates(list) : list;
  },
  webhooks: async (_params, { watch, access }) => {
    const webhooks = await callRoute(watch.api(), "GET /skein/v1/alerts", "list webhooks");
    return access === "full" ? webhooks : webhooks.map(toShownWebhook);
  },
  revisions: async ({ stack: id }, { watch }) => {
    const found = await tryCallRoute(watch.api(), "GET /skein/v1/stacks/{id}", { id });
    // A stack that `docker stack` deployed has no revisions.
    if (!found.ok && found.error.status === 404) return [];
    const { Revisions } = unwrapResponse(found, `show the history of stack ${id}`);
    return Revisions.map((row) => ({
      number: row.Number,
      at: Date.parse(row.At),
      note: row.Note,
      outcome: formatOutcome(row),
    })).sort((a, b) => b.number - a.number);
  },
  drift: async (params, { watch }) => ({
    services: await fetchDriftedServices(watch.api(), params),
  }),
  past: ({ time }, { watch }) => fetchPastState(watch.api(), time),
  story: ({ object }, { watch }) => fetchSlotHistory(watch.api(), object),
  load: async ({ service }, ctx) => startTestLoad(ctx, service),
  unload: async (_params, { watch }) => {
    const load = await watch.sender.stop();
    return load === undefined ? {} : { load };
  },
  gossip: (_params, { watch }) => watch.readMembership(),
  flows: async ({ service }, { watch }) => watch.flows(service),
  vitals: ({ node }, { watch }) =>
    fetchNodeMetrics(watch.node(node), getNodeName(watch.state(), node)),
};

export function handleDashboardCall(
  request: DashboardCall,
  ctx: DashboardContext,
): Promise<unknown> {
  // Each handler takes the request of its own name.
  const handler = HANDLERS[request.do] as (
    request: DashboardCall,
    ctx: DashboardContext,
  ) => Promise<unknown>;
  return handler(request, ctx);
}

/** A page names a service, never an address: requests go to the local cluster's own port alone. */
function startTestLoad({ watch, cluster }: DashboardContext, service: string): EquivalentCommand {
  const port = watch.state().services[service]?.ports[0];
  if (cluster.stateDir === undefined || port === undefined) {
    const reason = "it publishes no port on this host\nRun: skein load URL";
    throw new CommandError(`Cannot send requests to ${service}: ${reason}`);
  }
  const url = new URL(`http://127.0.0.1:${port}/`);
  watch.sender.start(service, url);
  return { command: `skein load ${url}` };
}

function handleChange<Params extends ChangeParams>(
  plan: (api: ApiClient, params: Params) => Promise<PlannedChange>,
) {
  return (params: Params, { watch }: DashboardContext) =>
    runChange(params, () => plan(watch.api(), params));
}

function handleNodeChange(fields: Parameters<typeof planNodeUpdate>[2]) {
  return handleChange<DashboardCalls["drain"]["params"]>((api, { node }) =>
    planNodeUpdate(api, node, fields),
  );
}

type NodeVerb = "kill" | "start" | "pause" | "resume";

async function actOnNode(
  ctx: DashboardContext,
  id: string,
  verb: NodeVerb,
): Promise<EquivalentCommand> {
  const node = getNodeName(ctx.watch.state(), id);
  if (verb === "start") await refuseLostNode(ctx, node);
  await injectFault(ctx, { do: verb, node }, `${verb} ${node}`);
  return { command: `skein ${verb} ${node}` };
}

async function refuseLostNode(ctx: DashboardContext, name: string): Promise<void> {
  const local = loadLocalCluster(ctx, `start ${name}`);
  const status = await fetchLocalStatus(local.file, START_CHECK_TIMEOUT_MS);
  const refusal = explainLostStart(name, findLostNodeProblems(local, local, status));
  if (refusal !== undefined) throw new CommandError(refusal);
}

/** Nodes that are already cut off stay cut off. */
async function cut(ctx: DashboardContext, id: string): Promise<EquivalentCommand> {
  const state = ctx.watch.state();
  const name = getNodeName(state, id);
  const alone = Object.values(state.nodes)
    .filter((node) => node.local === "cut" || node.id === id)
    .map((node) => [node.name]);
  const { stateDir, file } = loadLocalCluster(ctx, `cut off ${name}`);
  const unaffected = await findUnaffectedServices(stateDir, file, { isolated: alone.flat() });
  await injectFault(ctx, buildPartition(state, alone), `cut off ${name}`);
  const command = `skein partition ${[...alone, "rest"].join(" / ")}`;
  return { command, warnings: listFaultWarnings({ unaffected }) };
}

/** All other nodes form one more group, with the machines that have joined. */
export function buildPartition(state: DashboardState, apart: readonly (readonly string[])[]) {
  const nodes = Object.values(state.nodes);
  const rest = nodes.map(({ name }) => name).filter((name) => !apart.flat().includes(name));
  const joined = nodes.filter(({ local }) => local === undefined);
  return { do: "cut", groups: [...apart, rest], joined, isolated: apart.flat() } as const;
}

function getNodeName({ nodes }: DashboardState, id: string): string {
  const name = nodes[id]?.name;
  if (name !== undefined) return name;
  throw new CommandError(
    `Cannot find node ${id}: it is no longer in the cluster\nRun: skein node ls`,
  );
}

export async function injectFault(
  ctx: DashboardContext,
  request: LauncherRequest,
  what: string,
): Promise<void> {
  await callLauncher(getStateDir(ctx, what), request, what).finally(() => ctx.watch.refresh());
}

function loadLocalCluster(ctx: DashboardContext, what: string) {
  return loadCluster({ stateDir: getStateDir(ctx, what) }, what);
}

function getStateDir({ cluster: { stateDir } }: DashboardContext, what: string): string {
  if (stateDir !== undefined) return stateDir;
  const reason = "the nodes run on other hosts\nDo this on the node's host.";
  throw new CommandError(`Cannot ${what}: ${reason}`);
}
