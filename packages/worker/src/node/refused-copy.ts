/**
 * A machine whose node runs elsewhere. It runs no task and no manager, and listens on no port. Its
 * API explains why. It stays so until it leaves the cluster or an operator deletes its mark.
 */
import type { RequestListener } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { parseNodeHost } from "@skein/common/relay/node-address";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { errorReply, SENT_REPLY } from "@skein/common/system/http/reply";
import { createRouter } from "@skein/common/system/http/router";
import {
  infoReply,
  pingReply,
  unsupportedRouteReply,
  versionReply,
} from "@skein/common/system/http/system-routes";
import { createBugReporter } from "../api/container-api.ts";
import { HOST_POLL_MS } from "./host-watcher.ts";
import { getRefusalPath, isRefusedCopy, readMachineRecord } from "./machine-record.ts";
import { removeClusterState, type WorkerProcessOptions } from "./membership.ts";
import { findOtherMachine } from "./own-identity.ts";
import { INACTIVE_SWARM_INFO, type SwarmResponder, sendSwarmResult } from "./standalone-api.ts";

/** A refused copy tells the original this often that it is still switched on. */
export const COPY_REPORT_MS = 5000;

export interface RefusedCopyDeps {
  readonly home: WorkerProcessOptions;
  /** Called when the machine has left the cluster, or its mark is gone. */
  readonly done: (respond: SwarmResponder) => void;
  readonly bug: (error: unknown) => void;
}

export function explainRefusal(stateDir: string): string {
  const address = readMachineRecord(stateDir)?.address;
  const other = address === undefined ? "another machine" : parseNodeHost(address);
  const force = readNodeConfigFile(stateDir)?.role === "manager" ? " --force" : "";
  return (
    `this machine was refused, because ${other} runs a node with the same identity\n` +
    "One disk is a copy of the other. Nothing runs here, and the volumes are kept.\n" +
    `To make this machine a new node, run here, then join: skein swarm leave${force}\n` +
    `To replace ${other} with this machine and its data, switch that one off, then run here: ` +
    `rm ${getRefusalPath(stateDir)}`
  );
}

export function serveRefusedCopy({ home, done, bug }: RefusedCopyDeps): RequestListener {
  const { stateDir, name } = home;
  const message = explainRefusal(stateDir);
  const refusal = errorReply(503, "identity-in-use", message);
  const swarm = { ...INACTIVE_SWARM_INFO, LocalNodeState: "error", Error: message };
  const containers = { running: 0, stopped: 0 };
  const needsForce = readNodeConfigFile(stateDir)?.role === "manager";
  void reportWhileRefused(stateDir, bug).then(() => done(() => undefined));
  return createRouter({
    handlers: {
      ping: ({ incoming }) => pingReply(incoming.method, "error"),
      version: versionReply,
      info: () => infoReply({ id: "", name, plane: "none", swarm, containers, images: 0 }),
      // This deletes only local files. The cluster, and so the original, hears nothing of it.
      "swarm-leave": ({ query, response }) => {
        if (needsForce && !["1", "true"].includes(query.get("force") ?? "")) return refusal;
        void removeClusterState(home);
        done((error) => sendSwarmResult(response, error));
        return SENT_REPLY;
      },
    },
    fallback: (request) => unsupportedRouteReply(request) ?? refusal,
    onBug: createBugReporter(bug),
  }).handler;
}

/** The answers do not matter: the original may only be rebooting, and has the newer data. */
async function reportWhileRefused(stateDir: string, bug: RefusedCopyDeps["bug"]): Promise<void> {
  for (let waitedMs = 0; isRefusedCopy(stateDir); waitedMs += HOST_POLL_MS) {
    const other = waitedMs % COPY_REPORT_MS === 0 ? readMachineRecord(stateDir) : undefined;
    if (other !== undefined) findOtherMachine(stateDir, other, true).catch(bug);
    await sleep(HOST_POLL_MS);
  }
}
