/** The steps of the main job, in order. Each returns a short result, or throws on failure. */

import { spawnSync } from "node:child_process";
import { request as httpRequest, type RequestOptions } from "node:http";
import { join } from "node:path";
import { fieldAt, textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { runLibraryExample } from "./library.ts";
import type { ClusterJson, NewUser } from "./new-user.ts";

type Step = readonly [name: string, run: () => Promise<string>];

const PORT = 8080;
const LIMIT_MS = 30_000;

export class Experiment {
  readonly #stranger: NewUser;
  readonly #hasDocker = spawnSync("docker", ["--version"], { stdio: "ignore" }).status === 0;

  constructor(stranger: NewUser) {
    this.#stranger = stranger;
  }

  steps(): readonly Step[] {
    return [
      ["the first command starts a cluster", () => this.#up()],
      ["node ls shows 3 managers with one leader and 3 workers", () => this.#nodes()],
      ["a service with three replicas converges", () => this.#create()],
      ["skein env puts the command on the PATH", () => this.#environment()],
      ["docker exec runs a program beside a task", () => this.#exec()],
      ["every node and 127.0.0.1 answer with all three replicas", () => this.#everywhere()],
      ["a task has the PATH of who started the cluster, not npm's", () => this.#path()],
      ["the leader is killed under 20 requests a second", () => this.#killLeader()],
      ["a worker is killed under 20 requests a second", () => this.#killWorker()],
      ["a killed machine takes its tasks along; they run elsewhere", () => this.#killMachine()],
      ["every manager is killed at once and nothing acknowledged is lost", () => this.#killAll()],
      ["the clusters' processes are gone after down", () => this.#down()],
      [
        "the library's example has valid types, and passes",
        () => runLibraryExample(this.#stranger),
      ],
    ];
  }

  /** If one of the first three steps fails, the others cannot run. */
  isFatal(name: string): boolean {
    return this.steps().findIndex(([step]) => step === name) < 3;
  }

  async #up(): Promise<string> {
    const isCheckout = this.#stranger.program === ".";
    const output = isCheckout
      ? await this.#stranger.ok("npm", ["run", "up", "--", "--detach"])
      : await this.#stranger.ok("npx", ["skein", "up", "--detach"]);
    const ready = /Ready.*/.exec(output)?.[0];
    if (ready === undefined) throw new Error(`no ready line in: ${output}`);
    return ready;
  }

  async #nodes(): Promise<string> {
    const nodes = await this.#api("/nodes");
    const managers = nodes.filter((node) => fieldAt(node, "ManagerStatus") !== undefined);
    const leaders = managers.filter(isLeader);
    const ready = nodes.filter((node) => textAt(node, "Status", "State") === "ready");
    expect("nodes", [nodes.length, managers.length, leaders.length, ready.length], [6, 3, 1, 6]);
    if (!this.#hasDocker) return "without the docker CLI";
    const listed = await this.#stranger.docker(["node", "ls"]);
    expect("lines with Leader", (listed.match(/Leader/g) ?? []).length, 1);
    return "docker node ls agrees";
  }

  async #create(): Promise<string> {
    const flags = ["--name", "web", "--replicas", "3", "-p", `${PORT}:3000`];
    const program = ["node", join(this.#stranger.program, "examples/hello/server.js")];
    if (this.#hasDocker) {
      await this.#stranger.docker(["service", "create", "-d", ...flags, "host", ...program]);
    } else {
      await this.#stranger.skein(["run", "-d", ...flags, "--", ...program]);
    }
    return `${await this.#runningWithin(15_000, 3)} ms`;
  }

  async #environment(): Promise<string> {
    const skein = join(this.#stranger.program, "packages/cli/bin/skein");
    const script = `eval "$(${skein} env)" && cd / && skein service ls`;
    expect("web", /\bweb\b/.test(await this.#stranger.ok("sh", ["-c", script])), true);
    return "";
  }

  async #exec(): Promise<string> {
    if (!this.#hasDocker) return "skipped: no docker CLI";
    const version = await this.#stranger.docker(["exec", "web.1", "node", "--version"]);
    return `Node.js ${version.trim()}`;
  }

  async #everywhere(): Promise<string> {
    const addresses = this.#cluster().nodes.map((node) => node.address);
    for (const address of [...addresses, "127.0.0.1"]) {
      // A node hears of the last replica a moment after the managers.
      await until(`three replicas answer on ${address}`, async () => {
        const tasks = new Set<string>();
        for (let at = 0; at < 12; at += 1) tasks.add(parseTask(await request(address)));
        return tasks.size === 3;
      });
    }
    return `${addresses.length + 1} addresses`;
  }

  async #path(): Promise<string> {
    const program = ["sh", "-c", "echo at $PATH; exec sleep 1000"];
    await this.#stranger.skein(["run", "--name", "path", "--", ...program]);
    let output = "";
    await until("the service says its PATH", async () => {
      output = await this.#stranger.skein(["logs", "path"]);
      return /at \/\S*bin/.test(output);
    });
    expect("npm's directories", /node_modules\/\.bin|node-gyp/.exec(output)?.[0], undefined);
    await this.#stranger.skein(["service", "rm", "path"]);
    return "";
  }

  async #killLeader(): Promise<string> {
    const leader = await this.#leaderPid();
    const load = this.#load(200, new Set([leader.node]));
    await pause(2000);
    killProcess(leader.pid, "SIGKILL");
    const writeMs = await this.#writeWithin(1500);
    const failures = await load;
    expect("failed requests", failures, []);
    await this.#stranger.skein(["start", leader.node]);
    return `a write was accepted ${writeMs} ms after the kill`;
  }

  async #killWorker(): Promise<string> {
    const victim = await this.#nodeWithTask();
    const pid = victim.pids.worker ?? 0;
    const load = this.#load(200, new Set([victim.name]));
    await pause(2000);
    killProcess(pid, "SIGKILL");
    const tookMs = await this.#runningWithin(3000, 3, victim.id);
    const failures = await load;
    expect("failed requests", failures, []);
    await this.#stranger.skein(["start", victim.name]);
    return `three tasks ran elsewhere after ${tookMs} ms`;
  }

  async #killMachine(): Promise<string> {
    const victim = await this.#nodeWithTask();
    await this.#stranger.skein(["kill", victim.name]);
    const tookMs = await this.#runningWithin(3000, 3, victim.id);
    await this.#stranger.skein(["start", victim.name]);
    return `three tasks ran elsewhere after ${tookMs} ms`;
  }

  async #killAll(): Promise<string> {
    const names = Array.from({ length: 20 }, (_, at) => `kept-${at}`);
    for (const name of names) await this.#writeConfig(name);
    const managers = this.#cluster().nodes.filter((node) => node.role === "manager");
    for (const { pids } of managers)
      if (pids.manager !== undefined) killProcess(pids.manager, "SIGKILL");
    // The launcher starts no new managers until it has seen the old ones exit.
    await until("the managers are gone", async () => {
      const { nodes } = this.#cluster();
      return nodes.every(({ role, pids }) => role !== "manager" || pids.manager === undefined);
    });
    expect("answer without managers", parseTask(await request("127.0.0.1")) !== "", true);
    for (const { name } of managers) await this.#stranger.skein(["start", name]);
    await this.#writeWithin(10_000);
    const configs = await this.#api("/configs");
    const stored = configs.map((config) => textAt(config, "Spec", "Name"));
    expect(
      "configs lost",
      names.filter((name) => !stored.includes(name)),
      [],
    );
    return `${names.length} acknowledged writes are there`;
  }

  async #down(): Promise<string> {
    const { nodes } = this.#cluster();
    await this.#stranger.skein(["down", "--purge"]);
    const ids = nodes.map((node) => node.id).join("|");
    const left = spawnSync("sh", ["-c", `grep -lE '${ids}' /proc/[0-9]*/environ 2>/dev/null`]);
    expect("processes of tasks left", left.stdout.toString().trim(), "");
    return "";
  }

  #cluster(): ClusterJson {
    return this.#stranger.cluster();
  }

  /** Sends `count` requests, 20 a second, to the living nodes in turn. Returns the failures. */
  async #load(count: number, dead: ReadonlySet<string>): Promise<readonly string[]> {
    const living = this.#cluster().nodes.filter((node) => !dead.has(node.name));
    const addresses = ["127.0.0.1", ...living.map((node) => node.address)];
    const failures: string[] = [];
    const open: Promise<void>[] = [];
    for (let at = 0; at < count; at += 1) {
      const address = addresses[at % addresses.length] ?? "127.0.0.1";
      open.push(
        requestRetried(address).then(undefined, (error) => void failures.push(String(error))),
      );
      await pause(50);
    }
    await Promise.all(open);
    return failures;
  }

  async #leaderPid(): Promise<{ readonly node: string; readonly pid: number }> {
    const nodes = await this.#api("/nodes");
    const leader = nodes.find(isLeader);
    const local = this.#cluster().nodes.find((node) => node.id === textAt(leader, "ID"));
    if (local?.pids.manager === undefined) throw new Error("the leader has no process");
    return { node: local.name, pid: local.pids.manager };
  }

  async #nodeWithTask(): Promise<ClusterJson["nodes"][number]> {
    const tasks = await this.#tasks();
    const local = this.#cluster().nodes.find((node) => node.id === textAt(tasks[0], "NodeID"));
    if (local === undefined) throw new Error("no task runs");
    return local;
  }

  /** Milliseconds until `count` tasks run, none of them on `except`. */
  async #runningWithin(limitMs: number, count: number, except?: string): Promise<number> {
    const startedAt = Date.now();
    for (;;) {
      const tasks = await this.#tasks().catch(() => []);
      const running = tasks.filter((task) => textAt(task, "NodeID") !== except);
      if (running.length === count) return Date.now() - startedAt;
      if (Date.now() - startedAt > limitMs) {
        throw new Error(`${running.length} of ${count} tasks run after ${limitMs} ms`);
      }
      await pause(20);
    }
  }

  async #tasks(): Promise<readonly unknown[]> {
    const filters = JSON.stringify({ service: ["web"], "desired-state": ["running"] });
    const tasks = await this.#api(`/tasks?filters=${encodeURIComponent(filters)}`);
    return tasks.filter((task) => textAt(task, "Status", "State") === "running");
  }

  async #writeWithin(limitMs: number): Promise<number> {
    const startedAt = Date.now();
    const name = `probe-${startedAt}`;
    for (;;) {
      try {
        await this.#writeConfig(name);
        return Date.now() - startedAt;
      } catch (error) {
        const waited = Date.now() - startedAt;
        if (waited > limitMs) throw new Error(`no write after ${waited} ms: ${String(error)}`);
        await pause(20);
      }
    }
  }

  async #writeConfig(name: string): Promise<void> {
    const body = JSON.stringify({ Name: name, Data: Buffer.from(name).toString("base64") });
    const response = await overSocket(this.#cluster().api, "POST", "/configs/create", body);
    if (response.status === 201 || response.text.includes("already exists")) return;
    throw new Error(`${response.status} ${response.text}`);
  }

  async #api(path: string): Promise<readonly unknown[]> {
    const response = await overSocket(this.#cluster().api, "GET", path);
    if (response.status !== 200)
      throw new Error(`GET ${path}: ${response.status} ${response.text}`);
    return JSON.parse(response.text);
  }
}

function isLeader(node: unknown): boolean {
  return fieldAt(node, "ManagerStatus", "Leader") === true;
}

function expect(what: string, actual: unknown, expected: unknown): void {
  if (JSON.stringify(actual) === JSON.stringify(expected)) return;
  throw new Error(`${what}: ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`);
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = Date.now() + LIMIT_MS;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`not within ${LIMIT_MS} ms: ${what}`);
    await pause(50);
  }
}

function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

function parseTask(body: string): string {
  return /\((\w+)\)/.exec(body)?.[1] ?? "";
}

function request(host: string): Promise<string> {
  return collect({ host, port: PORT, path: "/", agent: false }).then(({ status, text }) => {
    if (status !== 200) throw new Error(`${host}: status ${status}`);
    return text;
  });
}

/** Retries once, since a request may have reached a task that died. A refusal is an error. */
async function requestRetried(host: string): Promise<string> {
  try {
    return await request(host);
  } catch (error) {
    const code = Reflect.get(Object(error), "code");
    if (code === "ECONNREFUSED") throw error;
    return request(host);
  }
}

function overSocket(
  api: string,
  method: string,
  path: string,
  body?: string,
): Promise<{ readonly status: number; readonly text: string }> {
  const headers = body === undefined ? {} : { "content-type": "application/json" };
  const socketPath = api.replace("unix://", "");
  return collect({ socketPath, method, path, headers, timeout: 6000 }, body);
}

function collect(
  options: RequestOptions,
  body?: string,
): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    const call = httpRequest(options, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve({ status: response.statusCode ?? 0, text }));
      response.on("error", reject);
    });
    call.on("error", reject);
    call.on("timeout", () => call.destroy(new Error("no answer in time")));
    call.end(body);
  });
}
