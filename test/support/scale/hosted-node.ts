/**
 * One of many nodes in a process, like a hollow node of Kubernetes' kubemark. It is the product's
 * worker with its own key, certificate, address and TLS connections. Its engine and data plane do
 * nothing, and its disk is in memory. It has no API, relay, recording or certificate renewal.
 *
 * It receives every byte of the route and member tables, but discards them unless `gossips` is set.
 * Storing and gossiping them on every node needs about as many machines as there are nodes.
 */
import type { Clock } from "@skein/common/io/clock";
import { silentLog } from "@skein/common/io/log";
import { type Metrics, noMetrics } from "@skein/common/io/metrics";
import type { Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import { isSignedByManager } from "@skein/common/system/crypto/table-signature";
import { inflateMessage } from "@skein/common/system/link/deflate";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { requestJoinCertificate } from "@skein/common/system/tls/ca-client";
import { generateNodeKey } from "@skein/common/system/tls/certificates";
import { type NodeIdentity, parseNodeIdentity } from "@skein/common/system/tls/identity";
import { describeNodeTls } from "@skein/common/system/tls/node-tls";
import { later } from "@skein/common/time";
import { Worker } from "@skein/worker/agent/worker";
import { describeNode } from "@skein/worker/node/describe-node";
import { SimDisk } from "../../sim/sim-disk.ts";
import { SimWatchdog } from "../../sim/world/sim-watchdog.ts";
import { until } from "../wait.ts";
import { createNoOpDataPlane, createNoOpEngine } from "./no-op-engine.ts";
import type { HostCounts, HostedNodeAddress, HostJoinRequest } from "./protocol.ts";
import { runInTurn } from "./shared-cpu.ts";

const JOIN_LIMIT_MS = 60_000;

export async function startHostedNode(
  node: HostedNodeAddress,
  request: HostJoinRequest,
  counts: HostCounts,
): Promise<Worker> {
  const { config, identity } = await join(node, request);
  const random = systemRandom();
  const clock = createShiftedClock(random.below(60_000));
  const common = { clock, log: silentLog, metrics: countSessions(counts) };
  const network = createTlsNetwork({ ...common, identity, host: node.address });
  const description = {
    ...describeNode(config, { limits: [], namespaces: [], faults: [] }),
    hostKey: node.name,
    tls: describeNodeTls(identity),
  };
  const engine = createNoOpEngine(counts);
  const worker = new Worker({
    ...common,
    config,
    random,
    engine,
    network: interceptDispatch(network, request, counts),
    disk: new SimDisk({ clock, random }),
    dataPlane: createNoOpDataPlane(),
    watchdog: new SimWatchdog(clock, (taskId) => engine.stop(taskId)),
    describe: () => description,
    inflate: inflateMessage,
    isSigned: (table) => isSignedByManager(table, identity),
    taskDefaults: { env: {} },
    startsMax: 2,
    published: () => undefined,
  });
  const error = await new Promise<string | undefined>((resolve) => worker.start(resolve));
  if (error !== undefined) throw new Error(`${node.name}: ${error}`);
  return worker;
}

async function join(
  { name, address }: HostedNodeAddress,
  { remote, token }: HostJoinRequest,
): Promise<{ readonly config: NodeConfig; readonly identity: NodeIdentity }> {
  const node = { name, availability: "active" } as const;
  const request = { ...node, remote, token, addresses: [address], key: generateNodeKey() };
  const joined = await until(JOIN_LIMIT_MS, `${name} joins`, async () => {
    const result = await requestJoinCertificate(request);
    if (!result.ok) throw new Error(result.error.message);
    return result.value;
  });
  const identity = parseNodeIdentity(joined.identity);
  if (!identity.ok) throw new Error(`${name}: ${identity.error.reason}`);
  const { clusterId, clusterName, nodeId, role, plane, taskPool } = joined.issued;
  const config: NodeConfig = {
    schema: 1,
    ...node,
    ...{ clusterId, clusterName, nodeId, role, plane, taskPool },
    managers: [remote],
    ...{ address, managerPort: 2377, controlPort: 7946, dataPort: 4789 },
    apiSocket: "",
    local: false,
  };
  return { config, identity: identity.value };
}

/** Heartbeats leave on a tick of the monotonic clock, and real machines do not share that clock. */
function createShiftedClock(shiftMs: number): Clock {
  const clock = systemClock();
  return { ...clock, now: () => later(clock.now(), shiftMs) };
}

function countSessions(counts: HostCounts): Metrics {
  return {
    ...noMetrics,
    count: (name) => {
      if (name === "skein_agent_sessions_total") counts.sessions += 1;
    },
  };
}

function interceptDispatch(
  network: Network,
  { gossips }: HostJoinRequest,
  counts: HostCounts,
): Network {
  return {
    listen: (address, accept, ready) => network.listen(address, accept, ready),
    dial: (target, receiver) => {
      if (target.path !== "/dispatch") return network.dial(target, receiver);
      const message = (bytes: Uint8Array): void => {
        counts.bytes += bytes.length;
        // `kind` is the first field of a message, and only tables are compressed.
        const head = String.fromCharCode(...bytes.subarray(0, 20));
        if (!gossips && /kind.(routes|members|deflated)/.test(head)) return;
        if (/kind.(heartbeat|welcome|redirect)/.test(head)) receiver.message(bytes);
        else runInTurn(() => receiver.message(bytes));
      };
      return network.dial(target, { ...receiver, message });
    },
  };
}
