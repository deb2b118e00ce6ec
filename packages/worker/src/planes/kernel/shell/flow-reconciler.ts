/**
 * Ends this node's side of the flows of ended tasks (docs/internals/overlay.md). It loads the rules
 * that reset or rebalance them. A socket that only waits would never meet those rules, so it also
 * probes the sockets that may lead to such a task.
 */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import { isInSubnet } from "../../../agent/address.ts";
import type { EndedFlows, FlowTarget } from "../../../dataplane/protocol.ts";
import { toTaskAlias } from "../../../dataplane/task-alias.ts";
import {
  buildProbeRules,
  buildRebalanceRules,
  buildResetRules,
  CONNTRACK_ZONE_MAX,
  flowTableName,
  getNftFamily,
  type NftFamily,
} from "../flow-rules.ts";
import { taskNamespaceName, toIpv6Gateway } from "../names.ts";
import type { NodeNetworkConfig, TaskNetworkConfig } from "../plan.ts";
import {
  formatTcpConnection,
  parseForwardedClients,
  parseTcpSockets,
  type TcpConnection,
} from "../tcp-connections.ts";
import { CoalescingRunner } from "./coalescing-runner.ts";
import type { NetTools } from "./net-tools.ts";

/** Pause between rounds of probes. Linux answers at most two a second on one socket. */
const PROBE_PAUSE_MS = 1000;
/** Rounds for an ended task, and for a restarted one, whose answer must cross the network. */
const PROBE_ROUNDS = { ended: 2, restarted: 4 } as const;
/** Probes per helper process. Their rules must fit one transaction of an ordinary user. */
const PROBE_BATCH_MAX = 250;
/** The probes' source ports, above Linux's ephemeral range. One may be in use, so they rotate. */
const PROBE_PORTS = { first: 61_000, count: 4500 } as const;
const FAMILIES: readonly NftFamily[] = ["ip", "ip6"];

/** Sends one SYN for each entry of its input. The agent may be in another network. */
const PROBE_PROGRAM = `
for (const options of JSON.parse(require("fs").readFileSync(0, "utf8"))) {
  require("net").connect(options).on("error", () => {});
}
setImmediate(() => process.exit());`;

/** Prints the socket tables of the node's network, and of each process ID or namespace given. */
const LIST_SOCKETS = `cat /proc/net/tcp /proc/net/tcp6
for one; do case $one in
  skein-*) ip netns exec "$one" cat /proc/net/tcp /proc/net/tcp6 ;;
  *) cat "/proc/$one/net/tcp" "/proc/$one/net/tcp6" ;;
esac; done; true`;
/** Prints the conntrack entries that name one of the addresses in `$0`, one a line. */
const LIST_CONNTRACK = `{ cat /proc/net/nf_conntrack || conntrack -L -p tcp; } |
grep -wF -e "$0"; true`;

export interface FlowReconcilerOptions {
  readonly node: NodeNetworkConfig;
  readonly tools: NetTools;
  readonly log: Log;
  /** A standalone container's sockets are in the namespace of its process, `pid`. */
  readonly listTasks: () => readonly (TaskNetworkConfig & { readonly pid?: number | undefined })[];
}

export class FlowReconciler {
  readonly #options: FlowReconcilerOptions;
  readonly #ruleSync = new CoalescingRunner(() => this.#syncRules());
  readonly #prober = new CoalescingRunner(() => this.#probeAll());
  /** The rounds of probes that each target still gets. */
  readonly #targets = new Map<FlowTarget, number>();
  /** The script that was loaded last, by its purpose and family. */
  readonly #loaded = new Map<string, string>();
  readonly #closing = new AbortController();
  #ended: Pick<EndedFlows, "tcp" | "udp"> = { tcp: [], udp: [] };
  #portOffset = 0;
  #lastError: string | undefined;

  constructor(options: FlowReconcilerOptions) {
    this.#options = options;
  }

  handle(flows: EndedFlows): void {
    const hasEnded = flows.ended.length > 0;
    // The elements expire, and another program may have flushed the table.
    if (hasEnded) for (const key of this.#loaded.keys()) this.#loaded.set(key, "");
    this.#ended = flows;
    void this.#ruleSync.run().then(() => {
      for (const kind of ["ended", "restarted"] as const) {
        for (const target of flows[kind]) this.#targets.set(target, PROBE_ROUNDS[kind]);
      }
      return this.#prober.run();
    });
  }

  async close(keep: boolean): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#ruleSync.idle(), this.#prober.idle()]);
    if (keep) return;
    const { node, tools } = this.#options;
    for (const family of FAMILIES) {
      const args = ["delete", "table", family, flowTableName(node.id)];
      await tools.run({ program: "nft", args }).catch(() => undefined);
    }
  }

  /** Two scripts, so that a kernel without conntrack zones still resets TCP connections. */
  async #syncRules(): Promise<void> {
    const builders = { tcp: buildResetRules, udp: buildRebalanceRules };
    for (const protocol of ["tcp", "udp"] as const) {
      for (const family of FAMILIES) {
        const key = `${protocol} ${family}`;
        const addresses = this.#ended[protocol].filter((each) => getNftFamily(each) === family);
        if (addresses.length === 0 && !this.#loaded.has(key)) continue;
        const script = builders[protocol]({ node: this.#options.node.id, family }, addresses);
        if (script === this.#loaded.get(key)) continue;
        await this.#try(async () => {
          await this.#load(script);
          this.#loaded.set(key, script);
        });
      }
    }
  }

  async #probeAll(): Promise<void> {
    const { signal } = this.#closing;
    const probed = new WeakSet<FlowTarget>();
    while (this.#targets.size > 0 && !signal.aborted) {
      const round = [...this.#targets];
      let count = 0;
      await this.#try(async () => {
        const connections = await this.#listConnections(round.map(([target]) => target));
        count = connections.length;
        if (count > 0 && round.some(([target]) => !probed.has(target))) {
          const addresses = round.flatMap(([target]) => target.addresses).join();
          const message = "probing the connections to tasks that ended or started again";
          this.#options.log.write("info", message, { addresses, count });
        }
        for (const family of FAMILIES) await this.#probe(family, connections);
      });
      for (const [target, left] of round) {
        probed.add(target);
        if (left > 1 && count > 0) this.#targets.set(target, left - 1);
        else this.#targets.delete(target);
      }
      await sleep(PROBE_PAUSE_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  /** A socket does not show the task behind a virtual address, so all such sockets are listed. */
  async #listConnections(targets: readonly FlowTarget[]): Promise<readonly TcpConnection[]> {
    const { node, tools, listTasks } = this.#options;
    const addresses = targets.flatMap((target) => target.addresses);
    const own = addresses.map(toTaskAlias);
    const peers = new Set([...addresses, ...own, ...targets.flatMap(({ vips }) => vips)]);
    const aliases = new Set(node.isInner === true ? own : []);
    const isShared = ({ subnet }: { readonly subnet?: string }): boolean =>
      subnet !== undefined && addresses.some((address) => isInSubnet(address, subnet));
    const places = listTasks()
      .filter(({ networks }) => networks.some(isShared))
      .map(({ taskId, pid }) => (pid ? String(pid) : taskNamespaceName(node.id, taskId)));
    const text = await tools.run({ program: "sh", args: ["-c", LIST_SOCKETS, "sh", ...places] });
    const found: TcpConnection[] = parseTcpSockets(text).filter(({ local, peer, hasPeerEnded }) => {
      return !hasPeerEnded && (peers.has(peer.address) || aliases.has(local.address));
    });
    const published = targets.flatMap((target) => (target.isPublished ? target.addresses : []));
    if (node.isInner !== true && published.length > 0) {
      const args = ["-c", LIST_CONNTRACK, published.join("\n")];
      const entries = await tools.run({ program: "sh", args });
      found.push(...parseForwardedClients(entries, new Set(published)));
    }
    return [...new Map(found.map((each) => [formatTcpConnection(each), each])).values()];
  }

  async #probe(family: NftFamily, all: readonly TcpConnection[]): Promise<void> {
    const { node, tools } = this.#options;
    const connections = all.filter(({ local }) => getNftFamily(local.address) === family);
    if (connections.length === 0) return;
    const table = { node: node.id, family };
    const gateway = family === "ip" ? node.gateway : toIpv6Gateway(node.gateway);
    const source = { gateway, zone: 1 + randomInt(CONNTRACK_ZONE_MAX) };
    for (let at = 0; at < connections.length; at += PROBE_BATCH_MAX) {
      const first = PROBE_PORTS.first + this.#portOffset;
      this.#portOffset = (this.#portOffset + PROBE_BATCH_MAX) % PROBE_PORTS.count;
      const batch = connections.slice(at, at + PROBE_BATCH_MAX);
      const probes = batch.map((connection, index) => ({ ...connection, port: first + index }));
      await this.#load(buildProbeRules(table, source, probes));
      const dials = probes.map(({ local, port }) => {
        return { host: local.address, port: local.port, localAddress: gateway, localPort: port };
      });
      const input = JSON.stringify(dials);
      await tools.run({ program: process.execPath, args: ["-e", PROBE_PROGRAM], input });
    }
    await this.#load(buildProbeRules(table, source, []));
  }

  async #load(input: string): Promise<void> {
    this.#closing.signal.throwIfAborted();
    await this.#options.tools.run({ program: "nft", args: ["-f", "-"], input });
  }

  async #try(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (cause) {
      const error = errorMessage(cause).split("\n")[0] ?? "";
      if (this.#closing.signal.aborted || error === this.#lastError) return;
      this.#lastError = error;
      this.#options.log.write("warn", "cannot end the flows of an ended task", { error });
    }
  }
}
