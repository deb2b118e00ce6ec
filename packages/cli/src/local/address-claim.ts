/**
 * A local cluster reserves its index k by listening on 127.0.k.254. This guard tells anyone who
 * connects which cluster holds the index. The kernel frees the port when the launcher exits, so
 * nothing stale is left. The nodes' own addresses and ports are probed too, since another program
 * may use them.
 */
import { connect, createServer, type Server } from "node:net";
import type { NodeConfig } from "@skein/common/model/node-config";
import {
  firstPortOfBlock,
  PORT_BLOCKS,
  SHARED_LOOPBACK,
} from "@skein/common/model/shared-loopback";
import { fail, ok, type Result } from "@skein/common/result";
import { findPortListeners, formatSocketOwner } from "@skein/common/system/process/socket-owner";
import { LOCAL_CLUSTERS_MAX } from "../limits.ts";
import {
  getNodeEndpoint,
  getPortPlan,
  listNodePorts,
  NODE_PORT_CHOICES,
  type PortPlan,
} from "./layout.ts";
import type { StartFailure } from "./nodes-ready.ts";

const GUARD_PORT = 7077;
const INDEXES_APART = 7;
/** No node has this address, so a port that is busy here is bound on all addresses (0.0.0.0). */
const UNUSED_ADDRESS = "127.0.127.253";

export interface AddressClaim {
  readonly index: number;
  readonly ports: PortPlan;
  /** The nodes that cannot start, because another program has one of their ports. */
  readonly blocked?: readonly StartFailure[];
  /** Frees the index. */
  release(): void;
}

/**
 * Claims a free index for this many nodes. It avoids the `reserved` indexes of stopped clusters if
 * it can. The error is a message for the user.
 */
export async function claimFreeAddresses(
  nodes: number,
  owner: string,
  reserved: ReadonlySet<number>,
): Promise<Result<AddressClaim, string>> {
  const ports = await freePorts();
  if (ports === undefined) {
    const { managerPort: port } = NODE_PORT_CHOICES[0] ?? { managerPort: 2377 };
    const [holder] = await findPortListeners(UNUSED_ADDRESS, port);
    return fail(
      `port ${port} and its fallback ports are in use on all addresses, ${port} by ` +
        `${formatSocketOwner(holder)}\nStop that process.`,
    );
  }
  const all = listClusterIndexes(
    process.getuid?.() ?? 0,
    ports === "block" ? PORT_BLOCKS : LOCAL_CLUSTERS_MAX,
  );
  const rest = all.filter((index) => reserved.has(index));
  for (const index of [...all.filter((index) => !reserved.has(index)), ...rest]) {
    const endpoint = getGuardEndpoint(index, ports);
    const guard = await listen(endpoint, owner);
    if (typeof guard === "string" && guard !== "EADDRINUSE")
      return fail(describeLoopbackError(endpoint, guard));
    if (typeof guard === "string") continue;
    if ((await readOwner(endpoint)) !== owner) {
      guard.close();
      return fail(describeLoopbackError(endpoint, "it does not respond"));
    }
    const endpoints = Array.from({ length: nodes }, (_, at) => getNodeEndpoint(index, ports, at));
    const wanted = endpoints.flatMap(({ address: host, ...own }) =>
      Object.values(own).map((port) => ({ host, port })),
    );
    if ((await firstTaken(wanted)) === undefined) {
      return ok({ index, ports, release: () => guard.close() });
    }
    guard.close();
  }
  return fail(`${all.length} local clusters are already running\nStop one with skein down.`);
}

/**
 * Each user starts at a different index, so as not to take that of another user's stopped cluster.
 * Root and a machine's first user (1000, or 501 on a Mac) start at 1.
 */
export function listClusterIndexes(uid: number, count: number): readonly number[] {
  const position = uid === 501 ? 0 : uid % 1000;
  return Array.from({ length: count }, (_, at) => ((position * INDEXES_APART + at) % count) + 1);
}

export interface ExistingClusterAddresses {
  readonly index: number;
  readonly nodes: readonly NodeConfig[];
  readonly owner: string;
}

/** Claims a resumed cluster's old index. No other will do: its nodes know each other by address. */
export async function reclaimAddresses(
  known: ExistingClusterAddresses,
): Promise<Result<AddressClaim, string>> {
  const { index, nodes } = known;
  const [first] = nodes;
  if (first === undefined) return fail("the cluster has no nodes");
  const ports = getPortPlan(first);
  const endpoint = getGuardEndpoint(index, ports);
  const guard = await listen(endpoint, known.owner);
  if (typeof guard === "string") {
    if (guard !== "EADDRINUSE") return fail(describeLoopbackError(endpoint, guard));
    const holder = await readOwner(endpoint);
    const own =
      ports === "block" ? `ports from ${endpoint.port} on` : `addresses 127.0.${index}.0/24`;
    return fail(
      `its ${own} are in use by ${holder}\nStop that cluster first, ` +
        "or start a second one with skein up --cluster NAME",
    );
  }
  if ((await readOwner(endpoint)) !== known.owner) {
    guard.close();
    return fail(describeLoopbackError(endpoint, "it does not respond"));
  }

  const blocked: StartFailure[] = [];
  for (const node of nodes) {
    const taken = await checkEndpointsFree(
      listNodePorts(node).map((at) => `${node.address}:${at}`),
    );
    if (taken) blocked.push({ node: node.name, reason: `${taken}\nStop that process.` });
  }
  return ok({ index, ports, blocked, release: () => guard.close() });
}

/** Takes "host:port" of this machine. Says which is in use, and by whom. */
export async function checkEndpointsFree(
  addresses: readonly string[],
): Promise<string | undefined> {
  const parts = addresses.map((address) => address.split(":"));
  const taken = await firstTaken(parts.map(([host = "", port]) => ({ host, port: Number(port) })));
  if (taken === undefined) return undefined;
  const [holder] = await findPortListeners(taken.host, taken.port);
  return `${taken.host}:${taken.port} is in use by ${formatSocketOwner(holder)}`;
}

interface GuardEndpoint {
  readonly host: string;
  readonly port: number;
}

function getGuardEndpoint(index: number, ports: PortPlan): GuardEndpoint {
  if (ports === "block") return { host: SHARED_LOOPBACK, port: firstPortOfBlock(index) };
  return { host: `127.0.${index}.254`, port: GUARD_PORT };
}

async function freePorts(): Promise<PortPlan | undefined> {
  const hasOneLoopback = await isTaken(UNUSED_ADDRESS, 0);
  if (hasOneLoopback) return "block";
  for (const ports of NODE_PORT_CHOICES) {
    const everywhere = Object.values(ports).map((port) => ({ host: UNUSED_ADDRESS, port }));
    if ((await firstTaken(everywhere)) === undefined) return ports;
  }
  return undefined;
}

async function firstTaken<Endpoint extends { readonly host: string; readonly port: number }>(
  endpoints: readonly Endpoint[],
): Promise<Endpoint | undefined> {
  for (const endpoint of endpoints) {
    const taken = await isTaken(endpoint.host, endpoint.port);
    if (taken) return endpoint;
  }
  return undefined;
}

function isTaken(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(true));
    server.listen({ host, port }, () => server.close(() => resolve(false)));
  });
}

function describeLoopbackError({ host }: GuardEndpoint, code: string): string {
  return (
    `${host} cannot be used (${code}): local clusters need the addresses ` +
    "127.0.0.0/8 on the loopback interface\nRun: ip link set lo up"
  );
}

/** Resolves to the listening guard, or to the system's error code. */
function listen({ host, port }: GuardEndpoint, owner: string): Promise<Server | string> {
  return new Promise((resolve) => {
    const server = createServer((socket) => {
      socket.on("error", () => undefined);
      socket.end(owner);
    });
    server.once("error", (error) => resolve(String(Reflect.get(error, "code"))));
    server.listen(port, host, () => resolve(server));
  });
}

function readOwner({ host, port }: GuardEndpoint): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 1000 });
    let text = "";
    const end = (): void => {
      socket.destroy();
      if (text !== "") resolve(text);
      else {
        void findPortListeners(host, port).then(([holder]) => resolve(formatSocketOwner(holder)));
      }
    };
    socket.setEncoding("utf8");
    socket.on("data", (chunk: string) => {
      text = (text + chunk).slice(0, 1024);
    });
    socket.once("close", end);
    socket.once("error", end);
    socket.once("timeout", end);
  });
}
