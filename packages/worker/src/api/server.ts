/**
 * The Engine API socket of a worker node. It serves the routes about the node itself, rejects
 * cluster routes with Docker's text, and reports that features such as plugins are absent.
 */

import type { RequestListener } from "node:http";
import { NOT_A_MANAGER_MESSAGE } from "@skein/common/api/api-version";
import type { ClusterProblem, NonManagerStatusResponse } from "@skein/common/api/status-response";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { empty, errorReply, json, type Reply } from "@skein/common/system/http/reply";
import {
  createRouter,
  NOT_FOUND_REPLY,
  type RouteRequest,
  requireBody,
} from "@skein/common/system/http/router";
import {
  ALREADY_IN_SWARM_REPLY,
  infoReply,
  metricsReply,
  pingReply,
  unsupportedRouteReply,
  versionReply,
} from "@skein/common/system/http/system-routes";
import type { WorkerInfo } from "../agent/worker.ts";
import type { NodeImageService } from "../images/node-images.ts";
import { SWARM_BODY_BYTES_MAX } from "../limits.ts";
import { type ContainerApi, createBugReporter } from "./container-api.ts";

export interface WorkerApiDeps {
  /** This node's tasks as containers. */
  readonly containers: ContainerApi;
  readonly images: Pick<NodeImageService, "serve" | "count">;
  readonly config: NodeConfig;
  readonly info: () => WorkerInfo;
  /** Every metric of this node's worker, the data plane's included. */
  readonly metricsText: () => Promise<string>;
  /** Leaves the cluster. Undefined in a local cluster, which only its launcher changes. */
  readonly leave?: (() => Promise<void>) | undefined;
  /** Reports an expired certificate, and replaces it on `swarm join`. */
  readonly expiry?:
    | { problems(): readonly ClusterProblem[]; rejoin(body: Buffer): Promise<Reply> }
    | undefined;
  /** Explains why the manager of this removed node stays stopped. */
  readonly removal?: string | undefined;
  /** Receives an error that a request handler threw, to log and count it. */
  readonly bug: (error: unknown) => void;
}

export function createWorkerApi(deps: WorkerApiDeps): RequestListener {
  const notManager = () => errorReply(503, "not-manager", deps.removal ?? NOT_A_MANAGER_MESSAGE);
  return createRouter({
    handlers: {
      ...deps.containers.handlers,
      ping: ({ incoming }) => pingReply(incoming.method, "active/worker"),
      version: versionReply,
      distribution: (request) => deps.images.serve(request),
      info: () => serveInfo(deps),
      metrics: async () => metricsReply(await deps.metricsText()),
      "skein-status": () => json(buildStatus(deps)),
      "swarm-init": () => ALREADY_IN_SWARM_REPLY,
      "swarm-join": async (request) =>
        deps.expiry?.rejoin(await requireBody(request, SWARM_BODY_BYTES_MAX)) ??
        ALREADY_IN_SWARM_REPLY,
      "swarm-leave": (request) => leaveSwarm(deps, request),
      ...(deps.removal !== undefined && {
        "skein-status": notManager,
        "swarm-init": notManager,
        "swarm-join": notManager,
      }),
    },
    scopes: {
      images: (request) => deps.images.serve(request),
      cluster: notManager,
      upload: notManager,
    },
    fallback: (request) => unsupportedRouteReply(request) ?? NOT_FOUND_REPLY,
    onBug: createBugReporter(deps.bug),
  }).handler;
}

async function leaveSwarm(
  { leave, removal }: WorkerApiDeps,
  { query, response }: RouteRequest,
): Promise<Reply> {
  if (leave === undefined) {
    const message = "Cannot leave the swarm: this node belongs to a local cluster\nRun: skein down";
    return errorReply(501, "unsupported", message);
  }
  // Leaving deletes the manager's log, which may have changes that the cluster lacks.
  const isForced = ["1", "true"].includes(query.get("force") ?? "");
  if (removal !== undefined && !isForced) return errorReply(503, "not-manager", removal);
  await leave();
  response.setHeader("Connection", "close");
  return empty();
}

async function serveInfo({ config, info, images, expiry, removal }: WorkerApiDeps): Promise<Reply> {
  const [expired] = expiry?.problems() ?? [];
  const { connected, managers, running, ended } = info();
  const swarm = {
    NodeID: config.nodeId,
    NodeAddr: config.address,
    LocalNodeState: "active",
    ControlAvailable: false,
    Error: connected ? "" : (removal ?? expired?.problem ?? "no manager can be reached"),
    // Docker also gives the managers' ids, but a worker knows only their addresses.
    RemoteManagers: listDialled(config, managers).map((Addr) => ({ NodeID: "", Addr })),
  };
  const { nodeId: id, name, plane } = config;
  const containers = { running, stopped: ended };
  return infoReply({ id, name, plane, swarm, containers, images: await images.count() });
}

/** The worker's own status. Only a manager can report on the whole cluster. */
function buildStatus({ config, info, expiry }: WorkerApiDeps): NonManagerStatusResponse {
  const { connected, managers, running, writeFault } = info();
  const { name, nodeId, role, address } = config;
  const node = { id: nodeId, name, role, address };
  const problems = [...(expiry?.problems() ?? [])];
  if (writeFault !== undefined) {
    const { problem, remedy } = writeFault;
    problems.push({
      ...classifyProblem("disk-failed", name),
      object: `node ${name}`,
      problem,
      remedy,
    });
  }
  const known = problems.length > 0 && { problems };
  return {
    node,
    stale: true,
    connected,
    managers: listDialled(config, managers),
    running,
    ...known,
  };
}

/** The address that the node joined at may be one of the others, once they are mapped. */
function listDialled(config: WorkerApiDeps["config"], managers: readonly string[]): string[] {
  return [...new Set(managers.map((address) => toDialledAddress(config, address)))];
}
