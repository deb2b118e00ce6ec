/** Finds an address at which a local cluster's published ports answer now. */
import type { ApiService } from "@skein/common/api/objects";
import { formatHostPrefix } from "@skein/common/model/port-address";
import { SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import type { ApiClient } from "../api/client.ts";
import { type ClusterFile, readClusterFile } from "./cluster-file.ts";
import { askLauncher } from "./control.ts";
import { getLocalNodeStates } from "./node-state.ts";
import { findStateDirectory } from "./paths.ts";
import { listLiveNodePids } from "./processes.ts";
import { readUnservedPorts, type UnservedPort } from "./unserved-port.ts";

/** A launcher answers in milliseconds, unless the machine is overloaded. */
const LAUNCHER_TIMEOUT_MS = 10_000;

export interface FallbackHost {
  /** A running node's own address. Undefined where all nodes share 127.0.0.1. */
  readonly host: string | undefined;
  /** Why 127.0.0.1 is not used, and the remedy. */
  readonly notice: string;
}

/** Returns undefined if 127.0.0.1 serves the ports, or `api` is not a local cluster's. */
export async function findFallbackHost(
  api: ApiClient,
  services: readonly ApiService[],
): Promise<FallbackHost | undefined> {
  const ports = services.flatMap(({ Endpoint }) => Endpoint.Ports ?? []);
  const local = ports.length === 0 ? undefined : findClusterOfApi(api);
  if (local === undefined) return undefined;
  const { stateDir, file } = local;
  const notice = await checkLauncher(stateDir, file, ports);
  if (notice === undefined) return undefined;
  const states = getLocalNodeStates(file, new Map());
  const serving = file.nodes.find(
    (node) =>
      node.address !== SHARED_LOOPBACK &&
      states[node.name] === "running" &&
      listLiveNodePids(stateDir, node).includes(node.pids.worker ?? 0),
  );
  return { host: serving?.address, notice };
}

/** Returns the local cluster whose socket the client uses, if any. */
export function findClusterOfApi({
  endpoints: [socket],
}: ApiClient): { readonly stateDir: string; readonly file: ClusterFile } | undefined {
  if (typeof socket !== "string") return undefined;
  const stateDir = findStateDirectory(socket);
  const file = readClusterFile(stateDir);
  return file.ok ? { stateDir, file: file.value } : undefined;
}

async function checkLauncher(
  stateDir: string,
  { nodes }: ClusterFile,
  ports: NonNullable<ApiService["Endpoint"]["Ports"]>,
): Promise<string | undefined> {
  const problems = await fetchPortProblems(stateDir);
  if (problems === undefined) {
    // A node binds a loopback port itself, unless all nodes share one address.
    if (ports.every(({ HostIP }) => HostIP) && nodes[0]?.address !== SHARED_LOOPBACK)
      return undefined;
    return "The launcher is not running, so 127.0.0.1 serves no new port.\nRun: skein up --detach";
  }
  const addresses = ports.map(
    ({ HostIP = "127.0.0.1", PublishedPort }) => `${formatHostPrefix(HostIP)}${PublishedPort}`,
  );
  return problems.find(({ address }) => addresses.includes(address))?.problem;
}

/** Returns each address and port that is not served, or undefined without a launcher. */
export async function fetchPortProblems(
  stateDir: string,
): Promise<readonly UnservedPort[] | undefined> {
  const response = await askLauncher(stateDir, { do: "problems" }, LAUNCHER_TIMEOUT_MS);
  if (response?.ok !== true) return undefined;
  return response.unserved ?? readUnservedPorts(response.message);
}
