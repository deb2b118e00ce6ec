/**
 * The container, exec, network, volume and build routes of a node. They serve the node's own
 * socket, and client requests that managers forward unchanged over `/node`.
 */

import { isStandalone } from "@skein/common/api/container";
import type { RouteName } from "@skein/common/api/routes";
import { isSha256Digest } from "@skein/common/bundle/reference";
import type { TaskId } from "@skein/common/ids";
import { parseTrafficMetrics } from "@skein/common/model/traffic";
import { errorReply, json, type Reply } from "@skein/common/system/http/reply";
import type {
  RouteHandler,
  RouteHandlers,
  RouteRequest,
  Router,
  RouterOptions,
} from "@skein/common/system/http/router";
import { createRouter } from "@skein/common/system/http/router";
import { metricsReply } from "@skein/common/system/http/system-routes";
import { parseRecordingWindow } from "@skein/common/system/telemetry/node-recording";
import { acceptBuildSession } from "../builder/builder.ts";
import { AttachedClients, attachContainer } from "./containers/attach.ts";
import {
  serveContainerInspect,
  serveContainerList,
  serveContainerTop,
} from "./containers/inspect.ts";
import { commitContainer, diffContainer, exportContainer } from "./containers/layer.ts";
import * as lifecycle from "./containers/lifecycle.ts";
import { serveContainerLogs } from "./containers/logs.ts";
import { requireContainer } from "./containers/lookup.ts";
import { serveContainerStats } from "./containers/stats.ts";
import { serveArchive } from "./copy/archive.ts";
import { createContainer } from "./create/create.ts";
import type { ContainerDeps, LocalContainer } from "./deps.ts";
import { ContainerEvents } from "./events.ts";
import * as exec from "./exec/exec.ts";
import { ExecRegistry, execToEngine } from "./exec/registry.ts";
import {
  evictOnMachine,
  inspectMachine,
  pruneMachine,
  serveVolumeChanges,
  upgradeMachine,
} from "./machine.ts";
import * as networks from "./networks.ts";
import { checkPaths } from "./path-check.ts";
import * as volumes from "./volumes.ts";

/** Lines of the audit trail that a node returns by default. */
const NODE_AUDIT_LINES = 100;

type Handler<Extra> = (
  deps: ContainerDeps,
  request: RouteRequest,
  extra: Extra,
) => Reply | Promise<Reply>;

/** State shared between requests. */
interface State {
  readonly attached: AttachedClients;
  readonly execs: ExecRegistry;
  readonly events: ContainerEvents;
}

const HANDLERS: Partial<Record<RouteName, Handler<State>>> = {
  events: (_deps, request, { events }) => events.serve(request),
  "container-list": serveContainerList,
  "container-inspect": (deps, request, { execs }) => serveContainerInspect(deps, request, execs),
  "container-top": serveContainerTop,
  "container-stats": serveContainerStats,
  "container-logs": serveContainerLogs,
  "container-attach": (deps, request, { attached }) => attachContainer(deps, request, attached),
  "container-create": createContainer,
  "container-prune": lifecycle.pruneContainers,
  "container-wait": (deps, request, { attached }) =>
    lifecycle.waitContainer(deps, request, attached),
  "container-kill": lifecycle.killContainer,
  "container-stop": lifecycle.stopContainer,
  "container-start": lifecycle.startContainer,
  "container-remove": lifecycle.removeContainer,
  "container-rename": standaloneOnly(lifecycle.renameContainer),
  "container-restart": lifecycle.restartContainer,
  "container-update": standaloneOnly(lifecycle.updateContainer),
  "container-pause": (deps, request) => lifecycle.setContainerPaused(deps, request, true),
  "container-unpause": (deps, request) => lifecycle.setContainerPaused(deps, request, false),
  "container-diff": diffContainer,
  "container-export": exportContainer,
  commit: commitContainer,
  "container-other": lifecycle.rejectUnsupported,
  "container-resize": exec.resizeContainer,
  "container-archive": serveArchive,
  "container-archive-put": serveArchive,
  "container-exec": (deps, request, { execs }) => exec.createExec(deps, request, execs),
  "exec-start": (deps, request, { execs }) => exec.startExec(deps, request, execs),
  "exec-resize": (_deps, request, { execs }) => exec.resizeExec(request, execs),
  "exec-inspect": (_deps, { subject }, { execs }) => json(execToEngine(execs.require(subject))),
  "machine-inspect": inspectMachine,
  "machine-upgrade": upgradeMachine,
  "machine-evict": evictOnMachine,
  "machine-prune": pruneMachine,
  "machine-volume-changes": serveVolumeChanges,
  "path-check": checkPaths,
  "skein-gossip": (deps) => json(deps.gossip()),
  "skein-audit": async (deps, { query }) =>
    json(await deps.audit(Number(query.get("tail") ?? NODE_AUDIT_LINES))),
  "skein-recording": async (deps, { query }) => {
    const lastMs = parseRecordingWindow(query);
    if (!lastMs.ok) return errorReply(400, "bad-request", lastMs.error);
    return json(await deps.recorded(lastMs.value));
  },
  "skein-store-recording": () => json({}),
  "skein-traffic": async (deps) => {
    const traffic = parseTrafficMetrics(await deps.metricsText());
    return json({ wall: Date.now(), ...traffic });
  },
  "image-build": ({ builder, standalone }, request) =>
    builder.build(request, standalone.openBuildNetwork),
  "build-session": (_deps, request) => acceptBuildSession(request),
  "build-prune": ({ builder }, request) => builder.prune(request),
  "build-stamps": ({ builder }, request) => builder.listStamps(request),
  "image-unpack": unpackImage,
  "network-list": networks.listBridgeNetworks,
  "network-inspect": networks.inspectBridgeNetwork,
  "network-create": networks.createBridgeNetwork,
  "network-remove": networks.removeBridgeNetwork,
  "network-prune": networks.pruneBridgeNetworks,
  "network-connect": networks.connectBridgeNetwork,
  "volume-list": volumes.listVolumes,
  "volume-create": volumes.createVolume,
  "volume-inspect": volumes.inspectVolume,
  "volume-update": volumes.updateVolume,
  "volume-remove": volumes.removeVolume,
  "volume-prune": volumes.pruneVolumes,
  "node-volume": volumes.transferVolume,
  "disk-usage": volumes.serveDiskUsage,
};

/** Wraps a handler of a route that a service's task does not support. */
function standaloneOnly(handle: Handler<LocalContainer>): Handler<State> {
  return (deps, request) => {
    const container = requireContainer(deps, request.subject);
    if (!isStandalone(container)) return lifecycle.rejectUnsupported(deps, request);
    return handle(deps, request, container);
  };
}

export class ContainerApi {
  readonly handlers: RouteHandlers;
  /** Serves these routes only: for the tunnel, and for requests that upgrade their connection. */
  readonly router: Router;
  readonly deps: ContainerDeps;

  constructor(options: ContainerDeps) {
    const deps = withStandaloneContainers(options);
    this.deps = deps;
    const state = {
      attached: new AttachedClients(),
      execs: new ExecRegistry(),
      events: new ContainerEvents(deps),
    };
    const bound = Object.entries(HANDLERS).map(([name, handle]): [string, RouteHandler] => [
      name,
      (request) => handle(deps, request, state),
    ]);
    this.handlers = Object.fromEntries(bound);
    // The manager of this node adds these to its own.
    const metrics = async () => metricsReply(await deps.metricsText());
    this.router = createRouter({
      handlers: { ...this.handlers, metrics },
      onBug: createBugReporter(deps.bug),
    });
  }

  static serves(route: RouteName): boolean {
    return HANDLERS[route] !== undefined;
  }
}

/** The `onBug` of a worker's routers. */
export function createBugReporter(report: (error: unknown) => void): RouterOptions["onBug"] {
  return (error) => {
    report(error);
    return "Cannot handle the request: a bug in Skein, logged by this worker";
  };
}

/** Fetches an image or bundle before an update stops a task. */
async function unpackImage(
  { images, fetcher }: ContainerDeps,
  { subject, query }: RouteRequest,
): Promise<Reply> {
  const reject = (status: number, reason: string) =>
    errorReply(status, "image-not-fetched", `Cannot fetch image ${subject}: ${reason}`);
  if (!isSha256Digest(subject)) return reject(400, "the reference must be a digest");

  const holder = query.get("holder");
  if (holder !== null && fetcher !== undefined) {
    const named = query.get("kind");
    const kind = named === "program" || named === "mount" ? named : "image";
    const priority = query.get("priority") === "urgent" ? "urgent" : "normal";
    return fetcher.prefetch(holder, { kind, digest: subject }, priority).then(
      () => json({}),
      (error: Error) => json({ Error: error.message }),
    );
  }
  return images.unpack(subject).then(
    (layers) => json({ Layers: layers.length }),
    (error: Error) => reject(503, error.message),
  );
}

/** Merges this node's tasks and standalone containers, so most routes treat them alike. */
function withStandaloneContainers(deps: ContainerDeps): ContainerDeps {
  const { standalone, worker } = deps;
  const engineFor = (taskId: TaskId | undefined): ContainerDeps["engine"] =>
    taskId !== undefined && standalone.has(taskId) ? standalone.engine : deps.engine;
  return {
    ...deps,
    worker: {
      tasks: () => [...worker.tasks(), ...standalone.tasks()],
      task: (taskId) => standalone.task(taskId) ?? worker.task(taskId),
      leaderlessTasks: () => worker.leaderlessTasks?.(),
      watchTasks: (listener) => {
        const watches = [worker.watchTasks(listener), standalone.watch(listener)];
        return { cancel: () => watches.forEach((watch) => watch.cancel()) };
      },
      readLogs: (request, reader) => {
        const [first] = request.taskIds;
        const source = first !== undefined && standalone.has(first) ? standalone.output : worker;
        return source.readLogs(request, reader);
      },
    },
    engine: {
      signal: (taskId, ...rest) => engineFor(taskId).signal(taskId, ...rest),
      pause: (taskId, isPaused) => engineFor(taskId).pause(taskId, isPaused),
      nsenter: (taskId) => engineFor(taskId).nsenter(taskId),
      execSettings: (taskId, isLimited) => engineFor(taskId).execSettings(taskId, isLimited),
      members: (taskId) => engineFor(taskId).members(taskId),
      directory: (taskId) => engineFor(taskId).directory(taskId),
    },
  };
}
