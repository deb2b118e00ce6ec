/**
 * A local cluster of three managers, joined by many hosted nodes. Each step returns when the
 * cluster has converged. Progress is read from the hosts first, because polls cost the leader time.
 */
import { fieldAt, listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { LocalCluster } from "../local-cluster.ts";
import { pause, until, WaitTimeoutError, within } from "../wait.ts";
import { createManagers } from "./create-managers.ts";
import { buildNodeHost, NodeHost } from "./node-host.ts";
import type { HostCounts } from "./protocol.ts";

export interface ScaleOptions {
  readonly nodes: number;
  /** The number of nodes that `loseNodes` silences. */
  readonly lost: number;
  readonly services: number;
  readonly replicas: number;
  /** The first services each publish a port and have an overlay network. */
  readonly routed: number;
  /** The first services are updated. */
  readonly updated: number;
  readonly gossips: boolean;
  /** The limit for each wait. */
  readonly limitMs: number;
}

const NODES_PER_HOST = 450;
/** Clients that create services at the same time. */
const API_CLIENTS = 16;
const POLL_MS = 250;

export class ScaleCluster {
  readonly local = new LocalCluster("scale");
  readonly #options: ScaleOptions;
  /** The first one hosts the nodes to lose. */
  readonly #hosts: NodeHost[] = [];
  /** The last counts of the lost nodes. */
  #lost: HostCounts | undefined;
  /** The last metrics of each manager. Those of the killed one stay. */
  readonly #metrics = new Map<string, string>();
  /** The nodes that were made to fail. */
  #failed = 0;
  #killed: string | undefined;

  constructor(options: ScaleOptions) {
    this.#options = options;
  }

  async up(): Promise<void> {
    const { nodes, lost, limitMs } = this.#options;
    const program = await within(limitMs, "the hosts' program is built", buildNodeHost());
    await createManagers(this.local);
    await within(limitMs, "the managers start", this.local.up(3, 0));
    // Servers have no launcher, which requests the cluster's status every second.
    killProcess(this.local.launcherPid(), "SIGKILL");
    const hosts = 1 + Math.ceil((nodes - lost) / NODES_PER_HOST);
    while (this.#hosts.length < hosts) this.#hosts.push(new NodeHost(program));
    await this.counts();
    if (!this.#options.gossips) await this.#killManagersWorkers();
  }

  async down(): Promise<void> {
    // The managers go first, or they would start to replace every task.
    await this.local.kill();
    await Promise.all(this.#hosts.map((host) => host.kill()));
    await this.local.down();
  }

  hostPids(): readonly number[] {
    return this.#hosts.flatMap(({ pid }) => pid ?? []);
  }

  async joinNodes(): Promise<void> {
    const { nodes, lost, gossips } = this.#options;
    const token = await until(this.#options.limitMs, "the cluster has a join token", async () => {
      return textAt(await this.#call("GET /swarm"), "JoinTokens", "Worker") || undefined;
    });
    const { id } = await this.local.leader();
    const remote = textAt(await this.#call(`GET /nodes/${id}`), "ManagerStatus", "Addr");
    // The third byte is this cluster's own, and local clusters leave the second at 0.
    const [, , subnet] = remote.split(".");
    const all = Array.from({ length: nodes }, (_, at) => ({
      name: `hosted-${at + 1}`,
      address: `127.${1 + Math.floor(at / 250)}.${subnet}.${1 + (at % 250)}`,
    }));
    for (const [at, host] of this.#hosts.entries()) {
      const own = all.splice(0, at === 0 ? lost : NODES_PER_HOST);
      host.send({ kind: "join", remote, token, gossips, nodes: own });
    }
    await this.#untilCounts("all nodes are connected", ({ connected }) => connected === nodes);
  }

  async runTasks(): Promise<void> {
    const { services, routed } = this.#options;
    const waiting = Array(services).keys();
    const createNext = async (): Promise<void> => {
      for (const at of waiting) {
        const network = { Name: `n${at}`, Driver: "overlay" };
        if (at < routed) await this.#call("POST /networks/create", network);
        await this.#call("POST /services/create", this.#buildSpec(at, "1"));
      }
    };
    await Promise.all(Array.from({ length: API_CLIENTS }, createNext));
    await this.#untilAllRun();
  }

  /** The killed manager stays down. Returns when every node has a session with the next leader. */
  async killLeader(): Promise<void> {
    const { nodes } = this.#options;
    const leader = await this.local.leader();
    // This saves the leader's last metrics.
    await this.readTerm();
    const before = await this.counts();
    this.#killed = leader.name;
    killProcess(leader.pids.manager, "SIGKILL");
    await this.#untilCounts(
      "all nodes have reconnected",
      ({ connected, sessions }) => connected === nodes && sessions >= before.sessions + nodes,
    );
  }

  /** Returns when the tasks of the lost nodes run on the others. */
  async loseNodes(): Promise<void> {
    const [host] = this.#hosts;
    this.#lost = await host?.count();
    host?.send({ kind: "freeze" });
    this.#failed += this.#options.lost;
    await this.#untilAllRun();
  }

  async rollOutUpdate(): Promise<void> {
    const { updated, replicas, limitMs } = this.#options;
    const target = (await this.counts()).tasksStarted + updated * replicas;
    for (let at = 0; at < updated; at += 1) {
      const version = numberAt(await this.#call(`GET /services/s${at}`), "Version", "Index");
      await this.#call(`POST /services/s${at}/update?version=${version}`, this.#buildSpec(at, "2"));
    }
    await this.#untilCounts("the new tasks start", ({ tasksStarted }) => tasksStarted >= target);
    for (let at = 0; at < updated; at += 1) {
      await until(limitMs, `the update of s${at} completes`, async () => {
        const service = await this.#call(`GET /services/s${at}`);
        return fieldAt(service, "UpdateStatus", "State") === "completed";
      });
    }
    await this.#untilAllRun();
  }

  /** Totals over all hosted nodes. Lost nodes count as they were when they were lost. */
  async counts(): Promise<HostCounts> {
    const all = await Promise.all(
      this.#hosts.map(async (host, at) => (at === 0 && this.#lost) || host.count()),
    );
    const sum = (key: keyof HostCounts): number => all.reduce((n, counts) => n + counts[key], 0);
    return {
      connected: sum("connected"),
      sessions: sum("sessions"),
      tasksStarted: sum("tasksStarted"),
      tasksStopped: sum("tasksStopped"),
      bytes: sum("bytes"),
    };
  }

  /** How often a node was marked down, beyond once for each that was made to fail. */
  async countFalselyDown(): Promise<number> {
    const marked = await this.readMetric("skein_nodes_marked_down_total");
    return marked.reduce((a, b) => a + b, 0) - this.#failed;
  }

  async readTerm(): Promise<number> {
    return Math.max(...(await this.readMetric("skein_raft_term")));
  }

  /** Returns every sample of a metric, from all managers. */
  async readMetric(name: string): Promise<readonly number[]> {
    for (const node of this.local.managers()) {
      if (node.name === this.#killed) continue;
      const timeoutMs = this.#options.limitMs;
      const { status, body } = await this.local.request("GET /metrics", { node, timeoutMs });
      if (status !== 200) throw new Error(`metrics of ${node.name}: status ${status}`);
      this.#metrics.set(node.name, String(body));
    }
    const samples = [...this.#metrics.values()]
      .join("\n")
      .matchAll(RegExp(`^${name}\\b.* (.+)$`, "gm"));
    return Array.from(samples, ([, value]) => Number(value));
  }

  /** They would report every node that does not gossip as dead. */
  async #killManagersWorkers(): Promise<void> {
    for (const { pids } of this.local.managers()) killProcess(pids.worker, "SIGKILL");
    this.#failed += this.local.managers().length;
    await until(this.#options.limitMs, "the managers' workers are down", async () => {
      return (await this.countFalselyDown()) >= 0;
    });
  }

  #buildSpec(at: number, version: string): object {
    const { replicas, routed } = this.#options;
    return {
      Name: `s${at}`,
      Mode: { Replicated: { Replicas: replicas } },
      TaskTemplate: {
        ContainerSpec: { Image: "host", Command: ["true"], Env: [`VERSION=${version}`] },
        Placement: { Constraints: ["node.role==worker"] },
        Networks: at < routed ? [{ Target: `n${at}` }] : [],
      },
      EndpointSpec: { Ports: at < routed ? [{ TargetPort: 8080 }] : [] },
      UpdateConfig: { Parallelism: Math.max(10, Math.ceil(replicas / 4)), Monitor: 100_000_000 },
    };
  }

  async #untilAllRun(): Promise<void> {
    const { services, replicas, limitMs } = this.#options;
    const running = (counts?: HostCounts): number =>
      counts === undefined ? 0 : counts.tasksStarted - counts.tasksStopped;
    const total = services * replicas + running(this.#lost);
    await this.#untilCounts("all tasks run", (counts) => running(counts) === total);
    await until(limitMs, "the leader knows that all tasks run", async () => {
      const all = listAt({ body: await this.#call("GET /services?status=true") }, "body");
      const done = all.filter((s) => numberAt(s, "ServiceStatus", "RunningTasks") === replicas);
      if (done.length === services) return true;
      await pause(POLL_MS);
      return false;
    });
  }

  async #untilCounts(what: string, isDone: (counts: HostCounts) => boolean): Promise<void> {
    const { limitMs } = this.#options;
    const since = performance.now();
    for (let counts = await this.counts(); !isDone(counts); counts = await this.counts()) {
      if (performance.now() - since > limitMs) {
        throw new WaitTimeoutError(`not within ${limitMs} ms: ${what}: ${JSON.stringify(counts)}`);
      }
      await pause(POLL_MS);
    }
  }

  async #call(what: string, body?: object): Promise<unknown> {
    const node = this.local.node(this.#killed === "manager-1" ? "manager-2" : "manager-1");
    const response = await this.local.request(what, {
      node,
      body,
      timeoutMs: this.#options.limitMs,
    });
    if (response.status < 300) return response.body;
    throw new Error(`${what}: ${response.status} ${String(response.message)}`);
  }
}
