/**
 * Runs a healthy local cluster under load for a while. No node may be declared dead, no task
 * replaced, and no leader changed. The last quarter is the worst case: the published port is
 * saturated, and a client polls `/tasks` without pause.
 */
import { execFile } from "node:child_process";
import { loadavg } from "node:os";
import { promisify } from "node:util";
import { textAt } from "@skein/cli/api/json-path";
import { startLoadTest } from "@skein/cli/commands/local/load-runner";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { runLoad } from "./load.ts";
import { createCountReporter, reportSamples } from "./report.ts";
import { readProgramVersion } from "./requirements.ts";
import { watchSoakMemory } from "./soak-memory.ts";
import { parseWrkOutput, wrkArguments } from "./wrk.ts";

const PORT = 18_082;
const REPLICAS = 3;
const REQUESTS_PER_SECOND = 100;
const LOOK_MS = 1000;
const ANSWER_MS = 10_000;

/** Counters that must not grow, summed over all processes. */
const COUNTERS = [
  "skein_gossip_verdicts_total",
  "skein_gossip_alerts_total",
  "skein_gossip_refutations_total",
  "skein_gossip_stalls_total",
  "skein_raft_leader_changes_total",
] as const;
type Counter = (typeof COUNTERS)[number];

const reportCount = createCountReporter("soak");

export async function benchSoak(minutes: number): Promise<void> {
  const cluster = new LocalCluster("soak");
  try {
    await cluster.up(3, 3);
    const program = ["node", "examples/hello/server.js"];
    const what = ["--replicas", `${REPLICAS}`, "-p", `${PORT}:3000`, "--", ...program];
    await cluster.skein("run", "--name", "web", ...what);
    const watch = new Watch(cluster);
    await watch.begin();
    const wholeMs = minutes * 60_000;
    const reportMemory = watchSoakMemory("soak", cluster);
    await steady(cluster, (wholeMs * 3) / 4).finally(reportMemory);
    await watch.report(`${(minutes * 3) / 4} min of load`);
    await watch.begin();
    await saturated(cluster, wholeMs / 4);
    await watch.report(`${minutes / 4} min of saturated ingress and polled /tasks`);
    watch.end();
  } finally {
    await cluster.down();
  }
}

/** A hundred requests a second, each on a connection of its own, and a write every second. */
async function steady(cluster: LocalCluster, forMs: number): Promise<void> {
  const url = new URL(`http://127.0.0.1:${PORT}/`);
  const load = startLoadTest({ url, perSecond: REQUESTS_PER_SECOND, timeoutMs: ANSWER_MS });
  const until = performance.now() + forMs;
  let writes = 0;
  let refused = 0;
  while (performance.now() < until) {
    const answer = await cluster.writeConfig(`soak-${writes}`).catch(() => undefined);
    writes += 1;
    if (answer?.status === 201) await cluster.request(`DELETE /configs/soak-${writes - 1}`);
    else refused += 1;
    await pause(LOOK_MS);
  }
  const { ok, failed, retried } = await load.stop();
  reportCount("requests answered under load", "", ok, "higher");
  reportCount("requests failed under load", "", failed);
  reportCount("requests sent again under load", "", retried);
  reportCount("writes refused under load", "", refused);
}

/** Saturates the machine, with `wrk` if it is installed and a poller that never pauses. */
async function saturated(cluster: LocalCluster, forMs: number): Promise<void> {
  const socket = cluster.stateDir.concat("/skein.sock");
  const poll = { connections: 1, durationMs: forMs, targets: [socket], path: "/tasks" } as const;
  const [rate, polled] = await Promise.all([ingressLoad(forMs), runLoad(poll)]);
  reportCount("saturated ingress", "requests/s", rate, "higher");
  reportCount("/tasks polled meanwhile", "requests/s", polled.perSecond, "higher");
  reportCount("/tasks answered after (p99)", "ms", polled.p99);
  reportCount("/tasks not answered", "", polled.errors);
}

async function ingressLoad(forMs: number): Promise<number> {
  const target = `127.0.0.1:${PORT}`;
  if (readProgramVersion("wrk") === undefined) {
    const how = { connections: 32, durationMs: forMs, targets: [target], path: "/" } as const;
    return (await runLoad(how)).perSecond;
  }
  const load = { connections: 32, seconds: Math.ceil(forMs / 1000), keepAlive: true };
  const { stdout } = await promisify(execFile)("wrk", wrkArguments(`http://${target}/`, load));
  return parseWrkOutput(stdout, 0).rate;
}

/** Polls the cluster every second and counts events that must not happen. */
class Watch {
  readonly #cluster: LocalCluster;
  readonly #timer: NodeJS.Timeout;
  #before: ReadonlyMap<Counter, number> = new Map();
  #tasks: ReadonlySet<string> = new Set();
  #loads: number[] = [];
  /** The number of polls at which a node was not ready. */
  #notReady = 0;
  #looking = false;

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
    this.#timer = setInterval(() => void this.#look(), LOOK_MS);
  }

  async begin(): Promise<void> {
    this.#before = await this.#counters();
    this.#tasks = await this.#everyTask();
    this.#loads = [];
    this.#notReady = 0;
  }

  async report(name: string): Promise<void> {
    const counters = await this.#counters();
    const replaced = [...(await this.#everyTask())].filter((id) => !this.#tasks.has(id)).length;
    reportCount(`${name}: tasks replaced`, "", replaced);
    reportCount(`${name}: looks at which a node was not ready`, "", this.#notReady);
    for (const counter of COUNTERS) {
      const grown = (counters.get(counter) ?? 0) - (this.#before.get(counter) ?? 0);
      reportCount(`${name}: ${counter}`, "", grown);
    }
    const about = { bench: "soak", unit: "", better: "lower" } as const;
    reportSamples({ ...about, case: `${name}: load average of the machine` }, this.#loads);
  }

  end(): void {
    clearInterval(this.#timer);
  }

  async #look(): Promise<void> {
    this.#loads.push(loadavg()[0] ?? 0);
    if (this.#looking) return;
    this.#looking = true;
    const nodes = await this.#cluster.get("/nodes").catch(() => []);
    if (nodes.some((node) => textAt(node, "Status", "State") !== "ready")) this.#notReady += 1;
    this.#looking = false;
  }

  /** The ids of all tasks in the history, including replaced ones. */
  async #everyTask(): Promise<ReadonlySet<string>> {
    return new Set((await this.#cluster.tasks("web")).map((task) => textAt(task, "ID")));
  }

  async #counters(): Promise<ReadonlyMap<Counter, number>> {
    const nodes = this.#cluster.nodes();
    const texts = await Promise.all(
      nodes.map(async (node) =>
        String((await this.#cluster.request("GET /metrics", { node })).body),
      ),
    );
    return new Map(COUNTERS.map((name) => [name, sumOf(name, texts)]));
  }
}

function sumOf(name: string, texts: readonly string[]): number {
  const line = new RegExp(`^${name}(?:\\{[^}]*\\})? (\\S+)`, "gm");
  let sum = 0;
  for (const text of texts) for (const [, value] of text.matchAll(line)) sum += Number(value);
  return sum;
}
