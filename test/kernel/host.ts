/**
 * One simulated machine, run in its own network namespace. It has a node's kernel plane (task
 * networking by VXLAN and nftables), its DNS server, and tasks in their own namespaces. The parent
 * process controls it by IPC messages.
 */
import { execFile, spawn } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { promisify } from "node:util";
import type { NetworkId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { MessageToDataPlane } from "../../packages/worker/src/dataplane/protocol.ts";
import { DnsNameTable } from "../../packages/worker/src/dns/name-table.ts";
import {
  buildNegativeResponse,
  resolveDnsQuestion,
} from "../../packages/worker/src/dns/resolve.ts";
import { createForwarder } from "../../packages/worker/src/dns/shell/forwarder.testing.ts";
import { DnsServer } from "../../packages/worker/src/dns/shell/server.ts";
import type { NodeNetworkConfig } from "../../packages/worker/src/planes/kernel/plan.ts";
import { KernelPlane } from "../../packages/worker/src/planes/kernel/shell/kernel-plane.ts";
import type { NetworkPlaneTask } from "../../packages/worker/src/planes/plane.ts";

export type ToHost =
  /** `running` lists the tasks that a previous agent left running. */
  | {
      readonly kind: "open";
      readonly node: NodeNetworkConfig;
      readonly running: readonly NetworkPlaneTask[];
    }
  | { readonly kind: "tell"; readonly message: MessageToDataPlane }
  /**
   * Creates the task's namespace and starts the program there. The program outlives this process.
   */
  | { readonly kind: "begin"; readonly task: NetworkPlaneTask; readonly argv: readonly string[] }
  /** Runs a command on the machine itself, and replies with its output. */
  | { readonly kind: "run"; readonly argv: readonly string[] }
  /** Audits the kernel's state, and replies with the number of changes made so far. */
  | { readonly kind: "audit" }
  /** Checks the firewall, and replies with the remedies. */
  | { readonly kind: "firewall" }
  | { readonly kind: "close" };

/** `ip netns exec` mounts the files under this directory over /etc for the command that it runs. */
const FILES = "/etc/netns";
const dnsClients = new Map<string, readonly NetworkId[]>();
const namespaceNames = new Set<string>();
let plane: KernelPlane | undefined;
let dns: DnsServer | undefined;
let names = table([]);
let changes = 0;
let gateway = "";

process.on("message", (message: { readonly id: number; readonly body: ToHost }) => {
  handle(message.body).then(
    (value) => process.send?.({ id: message.id, value }),
    (error: unknown) => process.send?.({ id: message.id, error: String(error) }),
  );
});

async function handle(message: ToHost): Promise<unknown> {
  switch (message.kind) {
    case "open":
      return open(message.node, message.running);
    case "tell":
      if (message.message.kind === "routes") names = table(message.message.routes);
      return plane?.handle(message.message);
    case "begin":
      return begin(message.task, message.argv);
    case "run":
      return run(message.argv);
    case "audit":
      await plane?.audit();
      return changes;
    case "firewall":
      await plane?.firewall.poll();
      return plane?.firewall
        .faults()
        .map(({ remedy }) => remedy)
        .join();
    case "close":
      dns?.close();
      for (const name of namespaceNames)
        rmSync(`${FILES}/${name}`, { recursive: true, force: true });
      return plane?.close(false);
  }
}

function table(routes: readonly ServiceRoute[]): DnsNameTable {
  return new DnsNameTable(routes, {
    vip: (address) => address,
    task: (backend, network) =>
      backend.networks?.find(({ networkId }) => networkId === network)?.address ?? backend.address,
  });
}

async function open(node: NodeNetworkConfig, running: readonly NetworkPlaneTask[]): Promise<void> {
  gateway = node.gateway;
  const metrics = { ...noMetrics, count: (_name: string, by = 1) => void (changes += by) };
  plane = new KernelPlane({ node, log: silentLog, metrics });
  await plane.adopt(new Set(running.map(({ taskId }) => taskId)));
  for (const task of running) {
    const base = { hostAddress: task.address, name: "", pid: 1, targetPorts: [], draining: false };
    plane.handle({ kind: "task", task: { ...task, ...base } });
  }
  dns = new DnsServer({
    address: node.gateway,
    port: 53,
    answer: ({ question }, source) =>
      resolveDnsQuestion(names, { networks: dnsClients.get(source), rotation: 0 }, question) ??
      buildNegativeResponse(question, "nxdomain"),
    forwarder: createForwarder(),
    findService: (source) => source,
    log: silentLog,
    count: () => undefined,
  });
}

/** Resolves at the program's first output, which means that it is listening. */
async function begin(task: NetworkPlaneTask, argv: readonly string[]): Promise<void> {
  const own = task.networks.map(({ networkId }) => networkId);
  dnsClients.set(task.address, own);
  const namespaces = await plane?.attach(task);
  if (namespaces === undefined) throw new Error("the machine is not open");
  const space = basename(namespaces.networkNamespace);
  namespaceNames.add(space);
  mkdirSync(`${FILES}/${space}`, { recursive: true });
  writeFileSync(`${FILES}/${space}/resolv.conf`, `nameserver ${gateway}\n`);
  const child = spawn("ip", ["netns", "exec", space, ...argv], {
    stdio: ["ignore", "pipe", "ignore"],
    detached: true,
  });
  await new Promise((done) => child.stdout?.once("data", done));
}

async function run([program = "", ...args]: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { timeout: 20_000 });
  return stdout.trim();
}
