/** Routes that any manager answers locally, with or without a quorum. */

import { NO_LEADER_MESSAGE } from "@skein/common/api/api-version";
import { displayedContainerState } from "@skein/common/api/container";
import { LEADER_HEADER } from "@skein/common/api/manager-headers";
import { parseBundleReference } from "@skein/common/bundle/reference";
import { explainEvenManagerCount } from "@skein/common/model/manager-count";
import type { Node } from "@skein/common/model/node";
import type { Task } from "@skein/common/model/task";
import { errorReply, json } from "@skein/common/system/http/reply";
import { infoReply, pingReply, versionReply } from "@skein/common/system/http/system-routes";
import { imageDigestReply } from "@skein/common/system/image/distribution";
import { formatHostTaskWarning } from "@skein/common/system/process/service-uids";
import { buildSwarmTlsInfo } from "../../trust/root-certificates.ts";
import { isHostImage, isImageReference } from "../engine/image.ts";
import { buildSwarmInfo } from "../engine/swarm.ts";
import type { ApiBackend } from "./backend.ts";
import type { ApiHandler } from "./handler.ts";
import { leadsMajority, readClusterStatus } from "./read-status.ts";
import { bundleDigestHandler } from "./routes/bundles.ts";
import {
  gossipHandler,
  recordingHandler,
  storeRecordingHandler,
  trafficHandler,
} from "./routes/diagnostics.ts";
import { metricsHandler } from "./routes/metrics.ts";
import { getServiceDefaults } from "./routes/services.ts";

const ping: ApiHandler = (backend, request) => {
  const raft = backend.status();
  const swarm = raft.leader === undefined ? "error" : "active/manager";
  return pingReply(request.method, swarm, { [LEADER_HEADER]: `${leadsMajority(backend, raft)}` });
};

const info: ApiHandler = (backend) => {
  const { config, view } = backend;
  const error = backend.status().leader === undefined ? NO_LEADER_MESSAGE : "";
  const nodes = view.nodes.list();
  const tls = view.cluster?.trust === undefined ? {} : buildSwarmTlsInfo(view.cluster.trust);
  const swarm = buildSwarmInfo({ config, tls, cluster: view.cluster, nodes, error });
  const stale = error === "" ? [] : ["WARNING: no leader: what is shown may be out of date"];
  return infoReply({
    id: config.nodeId,
    name: config.name,
    plane: config.plane,
    swarm,
    containers: countContainers(view.tasks.list()),
    images: view.images.list().length,
    wall: backend.wall(),
    warnings: [
      ...stale,
      ...managersWarning(nodes),
      formatHostTaskWarning(),
      ...rootWarning(backend),
    ],
  });
};

/** Standalone containers are omitted: only their nodes know them, and `/info` waits for no node. */
function countContainers(tasks: readonly Task[]) {
  const counts = { created: 0, running: 0, paused: 0, exited: 0 };
  for (const { status } of tasks) {
    const state = displayedContainerState(status);
    if (state !== undefined) counts[state] += 1;
  }
  return { ...counts, stopped: counts.created + counts.exited };
}

function rootWarning({ config }: ApiBackend): readonly string[] {
  const { defaultDirectory = "/", userIn } = getServiceDefaults(config);
  if (userIn?.(defaultDirectory) === undefined) return [];
  return [
    `WARNING: ${defaultDirectory} is accessible only to root: services started there run as root`,
  ];
}

/** Warns of an even number of managers, which adds no fault tolerance. */
function managersWarning(nodes: readonly Node[]): readonly string[] {
  const even = explainEvenManagerCount(nodes.filter((node) => node.spec.role === "manager").length);
  return even === undefined ? [] : [`WARNING: ${even}`];
}

/**
 * Looks up an image's digest, which Docker's CLI does before it creates a service. With an empty
 * digest, the CLI leaves the image reference as it was typed.
 */
const distribution: ApiHandler = (backend, request) => {
  const name = request.subject;
  if (parseBundleReference(name) !== undefined) return bundleDigestHandler(backend, request);
  if (isHostImage(name)) {
    return json({ Descriptor: { mediaType: "", digest: "", size: 0 }, Platforms: [] });
  }
  if (isImageReference(name)) {
    if (backend.images !== undefined) return imageDigestReply(backend.images, request);
    return errorReply(404, "not-found", "manifest unknown: manifest unknown");
  }
  const hint = /[A-Z]/.test(name.replace(/:[^/]*$/, ""))
    ? ": repository name must be lowercase"
    : "";
  return errorReply(400, "bad-request", `invalid reference format${hint}`);
};

/** As everywhere under /skein/v1, an unknown parameter is rejected by name. */
const status: ApiHandler = (backend, request) => {
  const [unknown] = request.query.keys();
  if (unknown !== undefined) {
    const message = `Cannot show the status: unknown parameter ${unknown}: it takes none`;
    return errorReply(400, "bad-request", message);
  }
  return json(readClusterStatus(backend));
};

export const SYSTEM_HANDLERS = {
  ping,
  version: versionReply,
  info,
  metrics: metricsHandler,
  distribution,
  "skein-status": status,
  "skein-gossip": gossipHandler,
  "skein-recording": recordingHandler,
  "skein-store-recording": storeRecordingHandler,
  "skein-traffic": trafficHandler,
} as const;
