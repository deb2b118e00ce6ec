/** The replies that every kind of node shares: ping, version, info and missing features. */

import { readFileSync } from "node:fs";
import os from "node:os";
import {
  API_VERSION,
  API_VERSION_MIN,
  ENGINE_VERSION,
  PING_HEADERS,
  SKEIN_VERSION,
} from "../../api/api-version.ts";
import type { ApiInfo } from "../../api/engine-responses.ts";
import type { RouteMatch } from "../../api/match-route.ts";
import type { RouteName } from "../../api/routes.ts";
import { formatWallTime } from "../../api/time.ts";
import { type FixedResponse, UNSUPPORTED_RESPONSES } from "../../api/unsupported.ts";
import { LOG_DRIVERS } from "../../model/log-options.ts";
import { probeCgroupSupport } from "../process/cgroups.ts";
import { formatHostTaskWarning } from "../process/service-uids.ts";
import { METRICS_CONTENT_TYPE } from "../telemetry/metrics.ts";
import { errorReply, json, type Reply } from "./reply.ts";

const GO_ARCHITECTURES: Readonly<Record<string, string>> = { x86_64: "amd64", aarch64: "arm64" };
const OPERATING_SYSTEM = readOperatingSystem();

/** `swarm` is the node's state for the `Swarm` header, such as "active/worker". */
export function pingReply(
  method: string | undefined,
  swarm: string,
  headers: Readonly<Record<string, string>> = {},
): Reply {
  const text = method === "HEAD" ? "" : "OK";
  return { kind: "text", text, headers: { ...PING_HEADERS, Swarm: swarm, ...headers } };
}

export function metricsReply(text: string): Reply {
  return { kind: "text", text, headers: { "Content-Type": METRICS_CONTENT_TYPE } };
}

export function versionReply(): Reply {
  const details = {
    ApiVersion: API_VERSION,
    MinAPIVersion: API_VERSION_MIN,
    GitCommit: "",
    GoVersion: `none (Node.js ${process.version})`,
    Os: "linux",
    Arch: GO_ARCHITECTURES[os.machine()] ?? os.machine(),
    KernelVersion: os.release(),
    BuildTime: "",
  };
  return json({
    Platform: { Name: `Skein ${SKEIN_VERSION}` },
    Components: [
      { Name: "Engine", Version: ENGINE_VERSION, Details: { ...details, Experimental: "false" } },
      { Name: "Skein", Version: SKEIN_VERSION, Details: { Node: process.version } },
    ],
    Version: ENGINE_VERSION,
    ...details,
  });
}

/** The parts of `/info` that differ between nodes. */
export interface NodeInfoFields {
  readonly id: string;
  readonly name: string;
  readonly plane: string;
  /** A node outside a cluster names it, so that a restore can download into it. */
  readonly stateDir?: string;
  /** Further rows of `DriverStatus`. */
  readonly driverStatus?: readonly (readonly string[])[];
  readonly swarm: ApiInfo["Swarm"];
  readonly containers: {
    readonly running: number;
    readonly paused?: number;
    readonly stopped: number;
  };
  readonly images: number;
  readonly wall?: number;
  readonly warnings?: readonly string[];
}

export function infoReply(node: NodeInfoFields): Reply {
  const { running, paused = 0, stopped } = node.containers;
  const info: ApiInfo = {
    ID: node.id,
    Containers: running + paused + stopped,
    ContainersRunning: running,
    ContainersPaused: paused,
    ContainersStopped: stopped,
    Images: node.images,
    Driver: "host",
    DriverStatus: [["Plane", node.plane], ...(node.driverStatus ?? [])],
    Plugins: { Volume: ["local"], Network: ["overlay"], Authorization: null, Log: LOG_DRIVERS },
    ...describeCgroupSupport(),
    ...CAPABILITIES,
    SystemTime: formatWallTime(node.wall ?? Date.now()),
    LoggingDriver: "json-file",
    CgroupDriver: "none",
    KernelVersion: os.release(),
    OperatingSystem: OPERATING_SYSTEM,
    OSVersion: "",
    OSType: "linux",
    Architecture: os.machine(),
    IndexServerAddress: "",
    RegistryConfig: null,
    NCPU: os.cpus().length,
    MemTotal: os.totalmem(),
    GenericResources: null,
    DockerRootDir: node.stateDir ?? "",
    HttpProxy: "",
    HttpsProxy: "",
    NoProxy: "",
    Name: node.name,
    Labels: [],
    ExperimentalBuild: false,
    ServerVersion: ENGINE_VERSION,
    Swarm: node.swarm,
    LiveRestoreEnabled: true,
    Isolation: "",
    SecurityOptions: [],
    Warnings: node.warnings ?? [formatHostTaskWarning()],
  };
  return json(info);
}

/** The fixed reply of a feature that no node has. Undefined for any other route. */
export function unsupportedRouteReply({ route, subject }: RouteMatch): Reply | undefined {
  const table: Partial<Record<RouteName, (subject: string) => FixedResponse>> =
    UNSUPPORTED_RESPONSES;
  const fixed = table[route.name]?.(subject);
  if (fixed === undefined) return undefined;
  const { status, body } = fixed;
  if (typeof body !== "string") return json(body, status);
  return errorReply(status, status === 404 ? "not-found" : "unsupported", body);
}

/** Docker's response to `swarm init` and `swarm join` on a node that is in a cluster. */
export const ALREADY_IN_SWARM_REPLY = errorReply(
  503,
  "cluster-exists",
  'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm ' +
    "and join another one.",
);

/** The distribution's name, such as "Debian GNU/Linux 12 (bookworm)". */
function readOperatingSystem(): string {
  try {
    const release = readFileSync("/etc/os-release", "utf8");
    return /^PRETTY_NAME="?([^"\n]*)/m.exec(release)?.[1] ?? os.type();
  } catch {
    return os.type();
  }
}

function describeCgroupSupport() {
  const { cpu, cpuset, memory, swap, pids } = probeCgroupSupport();
  return {
    MemoryLimit: memory,
    SwapLimit: swap,
    CpuCfsPeriod: cpu,
    CpuCfsQuota: cpu,
    CPUShares: cpu,
    CPUSet: cpuset,
    PidsLimit: pids,
  };
}

/** The other capabilities and counters of a container engine. All are reported as off or zero. */
const CAPABILITIES = {
  IPv4Forwarding: false,
  Debug: false,
  NFd: 0,
  OomKillDisable: false,
  NGoroutines: 0,
  NEventsListener: 0,
} as const;
