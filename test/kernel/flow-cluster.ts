/** Two servers whose tasks run flow-program.cjs, and a client outside. The first is the manager. */
import { type ChildProcess, spawn } from "node:child_process";
import { copyFileSync, rmSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { BridgedHosts } from "../hosts/network.ts";
import { asUser } from "../support/machine.ts";
import { Server } from "../support/server.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { until } from "../support/wait.ts";
import { NOBODY } from "./rootless.ts";

export const DEADLINE_MS = 60_000;
export const PORT = 3000;
const toPath = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const WORKER = toPath("../../packages/worker/dist/skein-worker.mjs");
const CLI = toPath("../../packages/cli/dist/skein.mjs");
const STATE = "/var/lib/node";
/** A boot removes it. */
const READY = "/dev/shm/ready";

/** "plain" and "own-network" are the two kinds of tasks on the loopback plane. */
export type FlowMode = "plain" | "own-network" | "kernel" | "rootless";

export interface Flow {
  /** The program that holds it: "outside", or a service and a server, such as "app@first". */
  readonly from: string;
  readonly label: string;
  readonly host?: string;
  readonly port?: number;
}

export class FlowCluster {
  readonly hosts = new BridgedHosts(2);
  readonly #mode: FlowMode;
  readonly #shared = taskDirectory("flows");
  readonly #program = join(this.#shared, "program.cjs");
  readonly #servers: Server[] = [];
  #outside: ChildProcess | undefined;

  constructor(mode: FlowMode) {
    this.#mode = mode;
  }

  get first(): Server {
    return this.#servers[0] as Server;
  }

  get second(): Server {
    return this.#servers[1] as Server;
  }

  get hasIpv6(): boolean {
    return this.#mode === "kernel" || this.#mode === "rootless";
  }

  async start(): Promise<void> {
    copyFileSync(toPath("./flow-program.cjs"), this.#program);
    await this.hosts.make();
    const args = [this.#program, "outside", join(this.#shared, "outside"), String(PORT)];
    this.#outside = spawn(process.execPath, args, { stdio: "ignore" });
    this.#servers.push(new Server("first", this.hosts, 1), new Server("second", this.hosts, 2));
    await Promise.all(this.#servers.map((server) => this.#startNode(server)));
    await this.skein(`swarm init --advertise-addr ${this.first.address}`);
    const token = await until(DEADLINE_MS, "a token", () =>
      this.skein("swarm join-token -q worker"),
    );
    await this.skein(`swarm join --token ${token} ${this.first.address}:2377`, this.second);
    await this.skein(`network create -d overlay ${this.hasIpv6 ? "--ipv6" : ""} back`);
  }

  async remove(): Promise<void> {
    this.#outside?.kill("SIGKILL");
    for (const server of this.#servers) await server.remove();
    await this.hosts.remove();
    rmSync(this.#shared, { recursive: true, force: true });
  }

  async skein(line: string, server = this.first): Promise<string> {
    const command = `SKEIN_HOST=unix://${STATE}/skein.sock ${process.execPath} ${CLI} ${line}`;
    return (await server.sh(command)).trim();
  }

  /** A task answers with "SERVICE@SERVER TASK-ID". */
  async createService(name: string, flags: string): Promise<void> {
    const own = this.#mode === "own-network" ? "--container-label skein.network=own" : "";
    const args = `"$WHO $ID" ${this.#shared}/$WHO ${PORT}`;
    const script = `exec ${process.execPath} ${this.#program} ${args}`;
    const env = `-e 'WHO=${name}@{{.Node.Hostname}}' -e 'ID={{.Task.ID}}'`;
    const common = `-q -d --name ${name} --network back --restart-delay 0s`;
    await this.skein(`service create ${common} ${own} ${env} ${flags} host /bin/sh -c '${script}'`);
  }

  /** Resolves when the second server's node serves again. */
  async bootSecond(): Promise<void> {
    await this.second.boot();
    await this.#waitForNode(this.second);
  }

  /** Runs an action of flow-program.cjs. Undefined if the action got no answer. */
  async ask(
    action: "connect" | "talk" | "send" | "state" | "resolve",
    flow: Flow,
  ): Promise<string | undefined> {
    const path = `/${encodeURIComponent(JSON.stringify({ action, port: PORT, ...flow }))}`;
    const socketPath = join(this.#shared, flow.from);
    const answer = await new Promise<string>((resolve, reject) => {
      get({ socketPath, path, agent: false }, (reply) => resolve(text(reply))).on("error", reject);
    });
    return answer === "" ? undefined : answer;
  }

  /** Tries new connections or senders until one reaches `server`. Returns it, with that task. */
  open(action: "connect" | "send", flow: Flow, server: string): Promise<Flow & { task: string }> {
    let attempt = 0;
    return until(DEADLINE_MS, `${flow.from} reaches ${server}: ${flow.label}`, async () => {
      attempt += 1;
      const opened = { ...flow, label: `${flow.label} #${attempt}` };
      const task = (await this.ask(action, opened)) ?? "";
      return task.startsWith(`${server} `) || task === server ? { ...opened, task } : undefined;
    });
  }

  async #startNode(server: Server): Promise<void> {
    const isRootless = this.#mode === "rootless";
    const plane = this.hasIpv6 ? this.#mode : "loopback";
    const user = isRootless ? asUser(NOBODY, STATE).join(" ") : "";
    await server.sh(`install -d -o ${isRootless ? NOBODY : 0} ${STATE}`);
    const options = `--state-dir ${STATE} --ready-file ${READY} --plane ${plane}`;
    const own = server === this.second ? "--no-outbound-timeout" : "";
    const worker = `${process.execPath} ${WORKER} ${options} ${own}`;
    await server.addStartupCommand(`setsid ${user} ${worker} </dev/null >>${STATE}.log 2>&1 &`);
    await this.#waitForNode(server);
  }

  async #waitForNode(server: Server): Promise<void> {
    await until(DEADLINE_MS, `${server.name} serves`, () => server.sh(`test -s ${READY}`));
  }

  async readLog(): Promise<string> {
    return this.first.sh(`tail -n 25 ${STATE}.log`);
  }
}
