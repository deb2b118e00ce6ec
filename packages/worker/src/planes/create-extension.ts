/** Creates the parts that a node's address plane adds to its data plane. */
import { basename, dirname } from "node:path";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Network } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { MessageFromDataPlane } from "../dataplane/protocol.ts";
import type { DataPlaneExtension } from "../dataplane/shell/extension.ts";
import { findOwnAddress } from "../dataplane/shell/listen-addresses.ts";
import type { TcpBackend } from "../dataplane/shell/sockets/conn.ts";
import { chooseDnsPort } from "../dns/shell/port.ts";
import type { DnsServerOptions } from "../dns/shell/server.ts";
import type { PoolMonitor } from "../pools/pool-monitor.ts";
import type { BufferBudget } from "../pools/shell/buffer-budget.ts";
import { createContainerSources } from "./container-sources.ts";
import { TaskLinks } from "./links/task-links.ts";
import type { OwnNode } from "./loopback/direct-routes.ts";
import { LoopbackPlaneConnector } from "./loopback/loopback-connector.ts";
import { OverlayServices } from "./loopback/overlay.ts";
import { FrameTunnel } from "./rootless/frame-tunnel.ts";
import { InnerNetworkAccess } from "./rootless/gateway.ts";

export interface PlaneExtensionOptions {
  readonly config: OwnNode & Partial<Pick<NodeConfig, "listenAddress" | "plane" | "taskPool">>;
  /** The node's state directory. */
  readonly directory: string;
  readonly network: Network;
  readonly tcp: TcpBackend;
  readonly claim?: DnsServerOptions["claim"];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly monitor: PoolMonitor;
  readonly buffers: BufferBudget;
  readonly post: (message: MessageFromDataPlane) => void;
}

export function createPlaneExtension(options: PlaneExtensionOptions): DataPlaneExtension {
  const { config, network, ...shared } = options;
  const { nodeId: self, address, plane = "loopback", taskPool: pool = "" } = config;
  const { clock, log, metrics, monitor, buffers } = shared;
  const frames = new FrameTunnel({ address, network, ...shared });
  // Nodes with loopback addresses share one host, so on the kernel plane no traffic leaves it.
  if (plane === "kernel" && !address.startsWith("127.")) frames.connectToHostNetwork();
  let skipsOutboundTimeout = false;
  const hasTimeout = (): boolean => !skipsOutboundTimeout;
  let overlay: OverlayServices | undefined;
  const findService = (task: string): string => overlay?.findService(task) ?? task;
  const links = config.local ? createTaskLinks(options) : undefined;
  const egress = { links, hasTimeout, findService, monitor, buffers, clock };
  const inner = { entry: import.meta.url, address, tunnel: frames, log, metrics, ...egress };
  const access = plane === "rootless" ? new InnerNetworkAccess(inner) : undefined;
  const broker = access?.broker;
  const connector =
    plane === "loopback" ? new LoopbackPlaneConnector(shared.tcp, inner) : undefined;
  const parts = () => [overlay, connector?.gateway, access];
  return {
    connector: access?.connector ?? connector,
    containers: createContainerSources(pool, (source) => overlay?.isRoutedTask(source) === true),
    frames,
    reloadFaults: () => links?.reload(),
    retire: () => {
      frames.shut();
      for (const part of parts()) part?.retire();
    },
    connections: () => parts().reduce((sum, part) => sum + (part?.connections() ?? 0), 0),
    configure: (message) => {
      if (message.kind === "overlay-options") {
        skipsOutboundTimeout = message.skipsOutboundTimeout === true;
      }
      overlay?.configure(message);
    },
    overlay: (dialer, charge) => {
      const dns = { address: findOwnAddress(config), port: chooseDnsPort() };
      const own = { node: config, self, address, plane, pool, dns, links };
      overlay = new OverlayServices({ ...own, ...shared, dialer, charge, broker, connector });
      return overlay;
    },
  };
}

function createTaskLinks(options: PlaneExtensionOptions): TaskLinks {
  const { directory } = options;
  const program = new URL("./keeper.mjs", import.meta.url);
  return new TaskLinks({
    ...options,
    program,
    node: basename(directory),
    stateDir: dirname(directory),
  });
}
