/** The IPC messages between a worker process and its launcher. */

import { rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { decodeWith } from "@skein/common/schema";
import { LinkFiles } from "@skein/common/system/config/link-files";
import { isDiskFullError } from "@skein/common/system/fs/no-space";
import { setFsyncDelay } from "@skein/common/system/fs/slow-disk";
import type { InjectedDelays, MessageToLauncher } from "@skein/common/wire/local-messages";
import { fromLauncherSchema } from "@skein/common/wire/local-messages";
import type { IngressStateDeps } from "../agent/ingress-state.ts";
import type { DataPlaneChannel } from "../agent/worker.ts";
import type { HandedSocket } from "../dataplane/protocol.ts";
import type { DataPlaneRunner } from "../planes/data-plane-runner.ts";
import type { RawSocketHandle } from "../planes/handed-sockets.ts";
import { optionOrDefault } from "./command-line.ts";
import type { NodeContext } from "./context.ts";
import type { NodeRoleReconciler } from "./follow-role.ts";
import { HOST_POLL_MS } from "./host-watcher.ts";
import type { Peers, Planes } from "./networking.ts";
import { ReplicaReports } from "./replica-reports.ts";

interface NodeParts {
  readonly context: Pick<NodeContext, "log" | "metrics" | "stateDir" | "config">;
  readonly peers: Pick<Peers, "network">;
  readonly planes: Planes;
  readonly manager: NodeRoleReconciler;
}

type PublishedMessage = Extract<MessageToLauncher, { kind: "published" }>;

export interface LauncherCallbacks {
  node(): NodeParts | undefined;
  stop(reason: string, keepTasks: boolean): void;
}

/** The launcher's settings, such as the delays of `skein slow`, may arrive before the node runs. */
let delays: InjectedDelays | undefined;
let bindsLoopback = false;
/** Resolves when the rules of the tasks' networks have the latest faults. */
let rulesReloaded: Promise<void> | undefined;

export function onLauncherMessages(listener: LauncherCallbacks): void {
  const setDelays = (next: InjectedDelays): void => {
    delays = next;
    const node = listener.node();
    if (node !== undefined) applyLauncherSettings(node);
  };
  const setBindsLoopback = (next: boolean): void => {
    bindsLoopback = next;
    listener.node()?.planes.dataPlane.post({ kind: "launcher", bindsLoopback });
  };
  // The worker keeps running when the launcher dies. Its delays and the faults of links end:
  // nothing could end them later.
  process.on("disconnect", () => {
    const node = listener.node();
    if (node?.context.config.local) {
      new LinkFiles(dirname(node.context.stateDir)).clearFaults();
      void node.planes.plane?.reloadFaults();
    }
    setBindsLoopback(false);
    setDelays({ diskMs: 0, linkMs: 0 });
  });
  process.on("message", (raw, handle) => {
    const message = decodeWith(fromLauncherSchema, raw);
    // Handled even before the node runs, so that a starting cluster can be stopped at once.
    if (message.ok && message.value.kind === "stop") {
      return listener.stop(message.value.reason, message.value.keepTasks === true);
    }
    if (message.ok && message.value.kind === "slow") return setDelays(message.value);
    if (message.ok && message.value.kind === "binds-loopback") return setBindsLoopback(true);
    const node = listener.node();
    if (node === undefined) return;
    const { context, peers, planes, manager } = node;
    if (!message.ok) return context.metrics.count("skein_frames_refused_total", 1, { path: "ipc" });
    switch (message.value.kind) {
      case "port":
        return takeSocket(node, { ...message.value, kind: "handed-port" }, handle);
      case "connection":
        return takeSocket(node, { ...message.value, kind: "handed-connection" }, handle);
      case "withdraw":
        return planes.dataPlane.post(message.value);
      case "port-map":
        peers.network.setPortMap(message.value.portMap);
        manager.relay(message.value);
        return planes.dataPlane.post(message.value);
      case "cut":
        rulesReloaded = planes.plane?.reloadFaults();
        peers.network.setCut(message.value.addresses, message.value.deafTo);
        manager.relay(message.value);
        return planes.dataPlane.post(message.value);
    }
  });
}

/** Call before a node starts, so that a slowed node is slow from its first connection. */
export function applyLauncherSettings({ peers, planes, manager }: NodeParts): void {
  if (bindsLoopback) planes.dataPlane.post({ kind: "launcher", bindsLoopback });
  if (delays === undefined) return;
  const { diskMs, linkMs } = delays;
  setFsyncDelay(diskMs);
  peers.network.setDelay(linkMs);
  planes.dataPlane.post({ kind: "slow", linkMs });
  manager.relay({ kind: "slow", diskMs, linkMs });
}

/** Takes a socket from the launcher: a bare handle, for which Node has no type. */
function takeSocket({ planes, context }: NodeParts, socket: HandedSocket, handle: unknown): void {
  const { fd = -1 } = (handle as Partial<RawSocketHandle> | undefined) ?? {};
  const port = socket.publishedPort;
  if (fd >= 0) planes.dataPlane.handOverSocket(socket, handle as RawSocketHandle);
  else context.log.write("warn", "port handover arrived without a socket", { port });
}

/** The returned channel to the data plane also tells a launcher this node's replicas. */
export function reportReplicas<Backends extends { readonly dataPlane: DataPlaneChannel }>(
  backends: Backends,
): Backends {
  if (!process.connected) return backends;
  const inner = backends.dataPlane;
  const reports = new ReplicaReports();
  const dataPlane: DataPlaneChannel = {
    onMessage: (listener) => inner.onMessage(listener),
    onFramed: (listener) => inner.onFramed?.(listener),
    post: (message) => {
      inner.post(message);
      for (const report of reports.record(message)) sendToLauncher(report);
    },
  };
  return { ...backends, dataPlane };
}

/**
 * Returns the function that tells the launcher this node's ports. The sockets that it hands over
 * end with the data plane, so they are requested again for a new one.
 */
export function announcePorts(dataPlane: DataPlaneRunner): IngressStateDeps["published"] {
  const none: PublishedMessage = { kind: "published", ports: [] };
  const send = (message: PublishedMessage): void =>
    sendToLauncher({ takesConnections: dataPlane.takesSockets(), ...message });
  let known = none;
  let hasStarted = false;
  dataPlane.onMessage(({ kind }) => {
    if (kind === "withdrawn") sendToLauncher({ kind });
    if (kind === "cut-applied")
      void Promise.resolve(rulesReloaded).then(() => sendToLauncher({ kind }));
    if (kind !== "ready") return;
    if (hasStarted) for (const message of [none, known]) send(message);
    hasStarted = true;
  });
  return (ports, loopback) => {
    known = { kind: "published", ports: [...ports], loopbackPorts: [...loopback] };
    send(known);
  };
}

export function sendToLauncher(message: MessageToLauncher): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}

/** Announces readiness on the launcher's channel and through `--ready-file`. */
export function announceReady(): void {
  sendToLauncher({ kind: "ready" });
  writeReadyFile();
}

function writeReadyFile(): void {
  const path = optionOrDefault("--ready-file", "");
  try {
    if (path !== "") writeFileSync(path, `${process.pid}\n`);
  } catch (error) {
    if (!isDiskFullError(error)) throw error;
    setTimeout(writeReadyFile, HOST_POLL_MS).unref();
  }
}

/** Removes the ready file, which may be left over from a previous process. */
export function removeReadyFile(): void {
  const path = optionOrDefault("--ready-file", "");
  if (path !== "") rmSync(path, { force: true });
}
