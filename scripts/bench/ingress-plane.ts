/**
 * `ingress-plane.ts NAME ADDRESS PORT DIRECTORY` runs a node's data plane alone in a process, for
 * the benchmark. Its messages go both ways over IPC.
 */
import { join } from "node:path";
import { nodeId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { createMetrics } from "@skein/common/system/telemetry/metrics";
import { readNodeIdentity } from "@skein/common/system/tls/identity";
import type { MessageToDataPlane } from "../../packages/worker/src/dataplane/protocol.ts";
import { DataPlaneHost } from "../../packages/worker/src/dataplane/shell/dataplane-host.ts";
import { chooseTcpBackend } from "../../packages/worker/src/dataplane/shell/sockets/raw-tcp.ts";
import { BUFFER_BUDGET_BYTES_MAX } from "../../packages/worker/src/pools/limits.ts";
import { PoolMonitor } from "../../packages/worker/src/pools/pool-monitor.ts";
import { BufferBudget } from "../../packages/worker/src/pools/shell/buffer-budget.ts";

const [name = "", address = "", dataPort = "", directory = ""] = process.argv.slice(2);
const identity = readNodeIdentity(directory);
if (!identity.ok) throw new Error(identity.error.reason);
const clock = systemClock();
const metrics = createMetrics();
const monitor = new PoolMonitor();
const plane = new DataPlaneHost({
  config: { nodeId: nodeId(name), address, dataPort: Number(dataPort) },
  network: createTlsNetwork({ identity: identity.value, log: silentLog, metrics, clock }),
  tcp: chooseTcpBackend(),
  accessDirectory: join(directory, "access"),
  stateDirectory: directory,
  clock,
  log: silentLog,
  metrics,
  monitor,
  buffers: new BufferBudget({ limit: BUFFER_BUDGET_BYTES_MAX, clock, monitor }),
  post: (message) => process.send?.(message),
  ended: () => process.exit(0),
});
process.on("message", (message: MessageToDataPlane) => plane.handle(message));
process.on("disconnect", () => process.exit(0));
