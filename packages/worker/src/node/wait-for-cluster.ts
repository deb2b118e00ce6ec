/**
 * Serves the API socket while the node cannot run, because it is in no cluster, its keys are
 * locked, or it is a refused copy. Waits until that has changed.
 */

import { existsSync } from "node:fs";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import { getApiGroupId } from "@skein/common/system/config/api-group";
import { isNodeLocked } from "@skein/common/system/crypto/autolock";
import { AuditTrail } from "@skein/common/system/http/audit-trail";
import { serveUnixSocket } from "@skein/common/system/http/http-server";
import type { Router } from "@skein/common/system/http/router";
import type { JsonLog } from "@skein/common/system/telemetry/json-log";
import { hasStoredContainers } from "../standalone/store.ts";
import { WorkerStartError } from "./context.ts";
import { createLockedApi } from "./locked-api.ts";
import { isRefusedCopy } from "./machine-record.ts";
import { removeClusterState, type WorkerProcessOptions } from "./membership.ts";
import { explainRefusal, serveRefusedCopy } from "./refused-copy.ts";
import { StandaloneApi, type SwarmResponder } from "./standalone-api.ts";
import type { StandaloneEngine } from "./standalone-engine.ts";

export interface WaitForClusterOptions {
  readonly home: WorkerProcessOptions;
  readonly log: JsonLog;
  readonly engine: StandaloneEngine;
  readonly bug: (error: unknown) => void;
  /** Called once the socket is listening. */
  readonly announce: () => void;
  /** Called with the handler that now serves the socket. */
  readonly serves: (handler: RequestListener) => void;
}

/** A request that waits until the node runs. `isNew`: the node just entered its cluster. */
export interface PendingSwarmRequest {
  readonly respond: SwarmResponder;
  readonly isNew: boolean;
}

/**
 * Resolves to undefined if the node can run at once. Calls `onListening` once the socket serves.
 */
export async function waitForCluster(
  options: WaitForClusterOptions,
  onListening: (() => void) | undefined,
): Promise<PendingSwarmRequest | undefined> {
  const { home } = options;
  const isNode = (): boolean => existsSync(join(home.stateDir, "node.json"));
  const identity = join(home.stateDir, "identity");
  if (!isNode()) return enter(options, onListening);
  if (isRefusedCopy(home.stateDir)) {
    options.log.write("error", "refused as a copy", { reason: explainRefusal(home.stateDir) });
    const respond = await serveUntil(options, onListening, (done) =>
      serveRefusedCopy({ ...options, done }),
    );
    if (!isNode()) return enter(options, () => respond(undefined));
    respond(undefined);
    return waitForCluster(options, undefined);
  }
  if (!isNodeLocked(identity)) return undefined;
  const leave = () => void removeClusterState(home);
  const respond = await serveUntil(options, onListening, (done) =>
    createLockedApi({ ...options, directory: identity, leave, done }),
  );
  return isNode() ? { respond, isNew: false } : enter(options, () => respond(undefined));
}

async function enter(
  options: WaitForClusterOptions,
  onListening: (() => void) | undefined,
): Promise<PendingSwarmRequest> {
  const { home, engine } = options;
  // Open the engine now: existing containers need their ports, health checks and restarts.
  if (hasStoredContainers(join(home.stateDir, "containers"))) await engine.open();
  const serve = (done: (respond: SwarmResponder) => void) =>
    new StandaloneApi({ ...options, done }).handler;
  const respond = await serveUntil(options, onListening, serve, engine);
  await engine.close(true);
  return { respond, isNew: true };
}

async function serveUntil(
  { home, log, announce, serves }: WaitForClusterOptions,
  onListening: (() => void) | undefined,
  serve: (done: (respond: SwarmResponder) => void) => RequestListener,
  engine?: StandaloneEngine,
): Promise<SwarmResponder> {
  let done: (respond: SwarmResponder) => void = () => undefined;
  const whenDone = new Promise<SwarmResponder>((resolve) => {
    done = resolve;
  });
  const audit = new AuditTrail({ stateDir: home.stateDir, log });
  const handler = audit.around(serve((respond) => done(respond)));
  const onUpgrade: Router["onUpgrade"] = (request, socket, head) => {
    const drop = (): void => void socket.destroy();
    socket.on("error", drop);
    audit.upgraded(request, 101);
    engine
      ?.open()
      .then((parts) => (parts?.containers.router.onUpgrade ?? drop)(request, socket, head), drop);
  };
  const server = await serveUnixSocket({
    path: home.apiSocket,
    group: getApiGroupId(),
    handler,
    ...(engine && { onUpgrade }),
  });
  if (!server.ok) throw new WorkerStartError(`Cannot start worker: ${server.error.reason}`);
  log.write("info", "ready", { api: home.apiSocket, cluster: null });
  announce();
  serves(handler);
  onListening?.();
  const respond = await whenDone;
  return (error) => {
    respond(error);
    setTimeout(() => void server.value.close(), 100).unref();
  };
}
