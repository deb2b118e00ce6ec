/** Opens a running local cluster to other machines, or closes it (common/model/port-map.ts). */
import {
  MAPPED_PORTS_MAX,
  MAPPED_PORTS_PER_NODE,
  type PortMap,
  toMappedAddress,
} from "@skein/common/model/port-map";
import { fail, ok, type Result } from "@skein/common/result";
import { pollUntil } from "@skein/common/system/poll";
import { findPortListeners, formatSocketOwner } from "@skein/common/system/process/socket-owner";
import { CLUSTER_READY_TIMEOUT_MS } from "../limits.ts";
import { checkEndpointsFree } from "./address-claim.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { readAnyNodeConfig, readNodeConfigs, writeNodeConfig } from "./create.ts";
import type { Launcher } from "./launcher.ts";
import { getNodeEndpoint, getPortPlan, listNodePorts, NODE_PORT_CHOICES } from "./layout.ts";
import type { MachineAddress } from "./machine-addresses.ts";
import { isRunning } from "./node-state.ts";

/** The value of `--advertise-addr` that closes the cluster. */
export const ADVERTISE_NONE = "none";
const FIRST_PORT_MAX = 65_536 - MAPPED_PORTS_MAX;
const LISTENER_POLL_MS = 200;

/** Turns ADDRESS[:PORT] or INTERFACE[:PORT] into ADDRESS[:PORT]. */
export function resolveAdvertiseAddress(
  text: string,
  own: readonly MachineAddress[],
): Result<string, string> {
  if (text === ADVERTISE_NONE) return ok(text);
  const [, host = text, port] = /^([^:]*):(\d+)$/.exec(text) ?? [];
  const found = own.find(({ device, address }) => host === device || host === address);
  if (found === undefined) {
    const list = own.map(({ device, address }) => `${address} (${device})`).join(" or ");
    const remedy = list === "" ? "Connect this machine to a network first." : `Use ${list}.`;
    return fail(`${host} is not an IPv4 address of this machine that others can reach\n${remedy}`);
  }
  if (port === undefined) return ok(found.address);
  if (Number(port) >= 1024 && Number(port) <= FIRST_PORT_MAX) return ok(`${found.address}:${port}`);
  return fail(`port ${port} is out of range\nUse a port from 1024 to ${FIRST_PORT_MAX}.`);
}

/** Returns undefined if the cluster is on loopback only. */
export function readPortMap(stateDir: string, file: ClusterFile): PortMap | undefined {
  return readAnyNodeConfig(stateDir, file)?.portMap;
}

/** The last port of these nodes at the advertised address. A removed node may have left a gap. */
export function findLastMappedPort(map: PortMap, { nodes }: Pick<ClusterFile, "nodes">): number {
  const mapped = nodes.map(({ address, port }) => toMappedAddress(map, `${address}:${port}`));
  const last = Math.max(map.firstPort, ...mapped.map((each) => Number(each?.split(":")[1] ?? 0)));
  return last - ((last - map.firstPort) % MAPPED_PORTS_PER_NODE) + MAPPED_PORTS_PER_NODE - 1;
}

/** `wanted` comes from `resolveAdvertiseAddress`. Returns the failure. */
export async function advertiseCluster(
  launcher: Launcher,
  stateDir: string,
  wanted: string,
): Promise<string | undefined> {
  const chosen = await choosePortMap(stateDir, launcher.file, wanted);
  if (!chosen.ok) return chosen.error;
  const portMap = chosen.value;
  for (const { portMap: _old, ...config } of readNodeConfigs(stateDir, launcher.file)) {
    writeNodeConfig(stateDir, { ...config, ...(portMap && { portMap }) });
  }
  launcher.broadcast({ kind: "port-map", ...(portMap && { portMap }) });
  return checkAdvertisedPorts(stateDir, launcher.file, CLUSTER_READY_TIMEOUT_MS);
}

/** Waits until the running nodes listen at the advertised address. Returns the failure. */
export async function checkAdvertisedPorts(
  stateDir: string,
  file: ClusterFile,
  timeoutMs: number,
): Promise<string | undefined> {
  const configs = readNodeConfigs(stateDir, file);
  const pids = file.nodes.flatMap((node) => Object.values(node.pids)).filter(isRunning);
  const findOwner = async (address: string) => {
    const [host = "", port] = address.split(":");
    const owners = await findPortListeners(host, Number(port));
    return {
      isNode: owners.some(({ process }) => pids.includes(process?.pid ?? 0)),
      owner: owners[0],
    };
  };

  const findFailure = async (): Promise<string | undefined> => {
    for (const config of configs) {
      for (const own of listNodePorts(config).map((port) => `${config.address}:${port}`)) {
        const mapped = toMappedAddress(config.portMap, own);
        if (mapped === undefined) continue;
        const { isNode, owner } = await findOwner(mapped);
        if (isNode || !(await findOwner(own)).isNode) continue;
        const cause = owner ? `, where ${formatSocketOwner(owner)} listens` : "";
        return `${config.name} cannot listen at ${mapped}${cause}`;
      }
    }
    return undefined;
  };
  return pollUntil(findFailure, {
    timeoutMs,
    intervalMs: LISTENER_POLL_MS,
    isDone: (failure) => !failure,
  });
}

async function choosePortMap(
  stateDir: string,
  { index, nodes, plane }: ClusterFile,
  wanted: string,
): Promise<Result<PortMap | undefined, string>> {
  if (wanted === ADVERTISE_NONE) return ok(undefined);
  if (plane !== undefined) {
    const remedy = "Start another one with --cluster NAME and without --plane.";
    return fail(`other machines cannot join a local cluster on the ${plane} plane\n${remedy}`);
  }
  const first = readAnyNodeConfig(stateDir, { nodes });
  if (first === undefined) return fail("no node has its files");
  const current = first.portMap;
  const [address = "", port = current?.firstPort] = wanted.split(":");
  if (current?.address === address && current.firstPort === Number(port)) return ok(current);
  const firstNode = getNodeEndpoint(index, getPortPlan(first), 0);
  const usual = NODE_PORT_CHOICES.map(({ managerPort }) => managerPort);
  let problem: string | undefined;
  for (const firstPort of port === undefined ? usual : [Number(port)]) {
    const map = { address, firstPort, firstNode };
    const length = findLastMappedPort(map, { nodes }) - firstPort + 1;
    const range = Array.from({ length }, (_, at) => `${address}:${firstPort + at}`);
    problem = await checkEndpointsFree(range);
    if (problem === undefined) return ok(map);
  }
  return fail(`${problem}\nChoose another first port with --advertise-addr ${address}:PORT.`);
}
