/** The routes that describe and upgrade this node's machine. */

import { uptime } from "node:os";
import { basename } from "node:path";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { MACHINE_PARTS, type MachineInfo, SELF_NODE_ID } from "@skein/common/api/machine-info";
import { PACKAGE_BYTES_MAX, UPGRADE_READY_MS } from "@skein/common/limits";
import type { NodeConfig } from "@skein/common/model/node-config";
import { makeRoom, measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { parseEvictionRequest } from "@skein/common/system/http/eviction-request";
import { readBody } from "@skein/common/system/http/http-server";
import {
  ApiException,
  errorReply,
  json,
  type Reply,
  SENT_REPLY,
  sendReply,
  typedJson,
} from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import type { Cgroups } from "../engine/limits/cgroup.ts";
import { beginUpgrade, findOwnInstallation, readLastUpgrade } from "../upgrade/begin-upgrade.ts";
import type { ContainerDeps } from "./deps.ts";
import { MACHINE_PART_READERS } from "./machine-usage.ts";
import { pruneVolumes } from "./volumes.ts";

/** Longest readiness timeout that an upgrade may request. */
const UPGRADE_READY_MS_MAX = 3_600_000;

export function readMachineInfo(
  config: NodeConfig,
  cgroups: Cgroups,
  stateDir: string,
  state: Pick<MachineInfo, "connected" | "diskLevel">,
): MachineInfo {
  const installation = findOwnInstallation();
  const disk = measureDiskSpace(stateDir);
  return {
    name: config.name,
    build: installation === undefined ? SKEIN_VERSION : basename(findPackageRoot()),
    nodeVersion: process.versions.node,
    installed: installation !== undefined,
    ...state,
    uptimeMs: Math.round(uptime() * 1000),
    wall: Date.now(),
    diskBytes: disk.bytes,
    diskFreeBytes: disk.freeBytes,
    plane: config.plane,
    limits: [...cgroups.kinds()],
    lacks: cgroups.unsupported(),
    upgrade: installation && readLastUpgrade(installation),
  };
}

export async function inspectMachine(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const describe = requireOwnMachine(deps, request);
  const checks = request.query.get("check") === "1" ? await deps.checkMachine?.() : undefined;
  const parts: Record<string, unknown> = {};
  if (request.query.get("check") === "promotion") {
    parts["promotion"] = await deps.checkPromotion?.(request.query.get("leader") ?? "");
  }
  for (const part of MACHINE_PARTS) {
    if (request.query.get(part) === "1") parts[part] = await MACHINE_PART_READERS[part](deps);
  }
  return json({ ...describe(), withoutLeader: deps.worker.leaderlessTasks?.(), checks, ...parts });
}

/** `POST /volumes/prune` for any node of the cluster. */
export function pruneMachine(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  requireOwnMachine(deps, request);
  return pruneVolumes(deps, request);
}

export async function evictOnMachine(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  requireOwnMachine(deps, request);
  await makeRoom(parseEvictionRequest(request.query));
  return json({});
}

export async function serveVolumeChanges(
  deps: ContainerDeps,
  request: RouteRequest,
): Promise<Reply> {
  requireOwnMachine(deps, request);
  const [service, index] = [request.query.get("service"), request.query.get("index") ?? ""];
  if (!service || !/^\d{1,15}$/.test(index)) {
    const reason = "service must be a service's id, and index a number";
    return errorReply(400, "bad-request", `Cannot check the volumes: ${reason}`);
  }

  const state = (await deps.volumeChanges?.check(service, Number(index))) ?? "unknown";
  return typedJson<"GET /skein/v1/machines/{id}/volume-changes">({ state });
}

export async function upgradeMachine(deps: ContainerDeps, request: RouteRequest): Promise<Reply> {
  const reject = (status: number, reason: string): Reply =>
    errorReply(status, "upgrade-failed", `Cannot upgrade ${deps.config.name}: ${reason}`);
  const body = await readBody(request.incoming, PACKAGE_BYTES_MAX);
  if (!body.ok) return reject(body.error.status, body.error.message);
  requireOwnMachine(deps, request);
  const withinMs = Number(request.query.get("within") ?? UPGRADE_READY_MS);
  if (!(withinMs > 0 && withinMs <= UPGRADE_READY_MS_MAX)) {
    return reject(400, `the timeout must be from 1 to ${UPGRADE_READY_MS_MAX} ms`);
  }
  return beginUpgrade(body.value, withinMs).then(
    async ({ build, warnings, proceed }) => {
      // Respond first, because the upgrade stops this process.
      await sendReply(json({ build, warnings }, 202), request.response);
      proceed();
      return SENT_REPLY;
    },
    (error: Error) => reject(409, error.message),
  );
}

/** Returns the reader of this machine's description. Throws if the path names another machine. */
function requireOwnMachine(
  { config, machine }: ContainerDeps,
  { subject }: RouteRequest,
): () => MachineInfo {
  const isSelf = subject === SELF_NODE_ID || subject === config.nodeId;
  if (isSelf && machine !== undefined) return machine;
  const reason = isSelf ? "it is not in a cluster" : "only a manager can reach other machines";
  throw new ApiException(503, "not-manager", `Cannot query machine ${subject}: ${reason}`);
}
