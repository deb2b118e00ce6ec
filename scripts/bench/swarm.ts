/**
 * Docker in Swarm mode, with default settings. Each dockerd has its own network, mount and pid
 * namespaces and its own directories, so a Docker that runs on the machine is not touched.
 */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { fieldAt, listAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { until } from "../../test/support/wait.ts";
import { BENCH_CGROUP } from "./isolation.ts";
import { callDockerApi, type Orchestrator } from "./orchestrator.ts";
import { PeerProcess } from "./peer-process.ts";
import { CONFIG_WRITE, type KillableMember, type StoreLeader } from "./replicated-store.ts";
import { listMissingRequirements, readProgramVersion, SWARM_REQUIREMENTS } from "./requirements.ts";
import { readProc } from "./usage.ts";

const MANAGERS = 3;
const WAIT_MS_MAX = 60_000;
/** dockerd and containerd write to /run, /etc and /opt, whatever their options say. */
const DAEMON = `set -e
  mount -n -t tmpfs tmpfs /run
  for path in /etc /opt; do
    mkdir -p /run/upper$path /run/work$path
    mount -n -t overlay -o lowerdir=$path,upperdir=/run/upper$path,workdir=/run/work$path none $path
  done
  mkdir -p /etc/docker
  mount -n -t tmpfs tmpfs /etc/docker
  exec dockerd --host "unix://$0/docker.sock" --data-root "$0/data" --cgroup-parent "/$1" \\
    --exec-opt native.cgroupdriver=cgroupfs`;

class SwarmNode implements KillableMember {
  readonly socket: string;
  readonly address: string;
  readonly #process: PeerProcess;
  id = "";

  constructor(directory: string, address: string, inside: readonly string[]) {
    mkdirSync(directory);
    this.socket = join(directory, "docker.sock");
    this.address = address;
    const isolated = ["unshare", "--mount", "--pid", "--mount-proc", "--kill-child"];
    const argv = [...inside, ...isolated, "sh", "-c", DAEMON, directory, BENCH_CGROUP];
    this.#process = new PeerProcess(argv, join(directory, "log"));
  }

  waitUntilReady(): Promise<void> {
    return this.#process.waitUntil(() => callDockerApi(this.socket, "GET /_ping"));
  }

  async enter(how: "init" | "join", request: object): Promise<void> {
    const addresses = { ListenAddr: this.address, AdvertiseAddr: this.address };
    await callDockerApi(this.socket, `POST /swarm/${how}`, { ...addresses, ...request });
    this.id = textAt(await callDockerApi(this.socket, "GET /info"), "Swarm", "NodeID");
  }

  /** dockerd is the first process of its pid namespace, so its containers end with it. */
  kill(): void {
    const { pid } = this.#process;
    const daemon = Number.parseInt(readProc(`${pid}/task/${pid}/children`), 10);
    if (Number.isNaN(daemon)) this.#process.kill();
    else killProcess(daemon, "SIGKILL");
  }

  async restart(): Promise<void> {
    await this.#process.restart();
    await this.waitUntilReady();
  }

  stop(): Promise<void> {
    this.kill();
    return this.#process.waitForExit();
  }
}

export class SwarmCluster implements Orchestrator {
  readonly name = `Swarm ${readProgramVersion("dockerd")}`;
  readonly write = CONFIG_WRITE;
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-swarm-"));
  readonly #size: number;
  readonly #hosts: BridgedHosts;
  readonly #nodes: SwarmNode[] = [];

  private constructor(workers: number) {
    this.#size = MANAGERS + workers;
    this.#hosts = new BridgedHosts(this.#size);
  }

  /** Returns undefined if this machine cannot run Swarm. */
  static create(workers: number): SwarmCluster | undefined {
    if (listMissingRequirements(SWARM_REQUIREMENTS).length > 0) return undefined;
    return new SwarmCluster(workers);
  }

  get targets(): readonly string[] {
    return this.#nodes.slice(0, MANAGERS).map(({ socket }) => socket);
  }

  async start(): Promise<void> {
    await this.#hosts.make();
    for (let at = 1; at <= this.#size; at += 1) {
      const directory = join(this.#directory, `${at}`);
      this.#nodes.push(new SwarmNode(directory, this.#hosts.address(at), this.#hosts.inside(at)));
    }
    for (const node of this.#nodes) await node.waitUntilReady();
    const first = must(this.#nodes[0], "the first manager");
    await first.enter("init", {});
    const swarm = await callDockerApi(first.socket, "GET /swarm");
    for (const [at, node] of this.#nodes.entries()) {
      const JoinToken = textAt(swarm, "JoinTokens", at < MANAGERS ? "Manager" : "Worker");
      if (node !== first) await node.enter("join", { RemoteAddrs: [first.address], JoinToken });
    }
  }

  /** Loads an image on every worker. Returns its id, for which Swarm asks no registry. */
  async loadImage(archive: string, name: string): Promise<string> {
    let id = "";
    for (const { socket } of this.#nodes.slice(MANAGERS)) {
      await promisify(execFile)("docker", [`--host=unix://${socket}`, "load", "-i", archive]);
      id = textAt(await callDockerApi(socket, `GET /images/${name}/json`), "Id");
    }
    return id;
  }

  findLeader(): Promise<StoreLeader> {
    return until(WAIT_MS_MAX, "Swarm has a leader", async () => {
      const nodes = listAt(await callDockerApi(this.targets[0] ?? "", "GET /nodes"));
      const leader = nodes.find((node) => fieldAt(node, "ManagerStatus", "Leader") === true);
      const node = this.#nodes.find(({ id }) => id === textAt(leader, "ID"));
      return (
        node && { target: node.socket, kill: () => node.kill(), restart: () => node.restart() }
      );
    });
  }

  findWorker(nodeId: string): KillableMember {
    return must(
      this.#nodes.find(({ id }) => id === nodeId),
      `node ${nodeId}`,
    );
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()));
    await this.#hosts.remove();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
