/**
 * Two nodes with containers, and the hosts around them, each in a network namespace. The containers
 * only sleep. A probe enters the network of each, and serves and connects for it.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { BUSYBOX } from "../images/busybox.ts";
import { Machine } from "../support/machine.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { until } from "../support/wait.ts";
import { isReachable, type Plane, type Source, TARGETS, type Target } from "./reach-table.ts";
import { NOBODY } from "./rootless.ts";

export const DEADLINE_MS = 90_000;
/** How long a probe waits for a reply. */
const SILENCE_MS = 1500;
const PROBE = fileURLToPath(new URL("./reach-probe.cjs", import.meta.url));
const exec = promisify(execFile);

export const PORTS = {
  task: 22,
  target: 3000,
  published: 8080,
  private: 8081,
  open: 9001,
  closed: 9002,
  lo: 9003,
};
export const HOSTS = { first: 1, second: 2, neighbour: 3, outside: 4, behind: 5 };
const OUTSIDE = "198.51.100.7";
const BEHIND = "192.168.76.9";
const FIREWALL = `table inet site { chain incoming { type filter hook input priority 0;
  iif lo accept; meta l4proto { tcp, udp } th dport ${PORTS.closed} drop; }; }`;
/** Each sleeps for another time, by which its process is found. */
const SLEEPERS = ["local", "remote", "same", "other", "internal", "standalone", "peer", "build"];

export class Probe {
  readonly #child: ChildProcess;
  readonly #pending = new Map<number, (reply: { value: never; error?: string }) => void>();
  #last = 0;

  constructor([program = "", ...args]: readonly string[]) {
    this.#child = spawn(program, [...args, process.execPath, PROBE], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.#child.on("message", (reply: { id: number; value: never }) => {
      this.#pending.get(reply.id)?.(reply);
    });
  }

  call<T>(
    action: "serve" | "probe" | "send" | "visit" | "received",
    options: object = {},
  ): Promise<T> {
    this.#last += 1;
    this.#child.send({ id: this.#last, action, options });
    return new Promise((resolve, reject) => {
      this.#pending.set(this.#last, ({ value, error }) =>
        error === undefined ? resolve(value) : reject(new Error(error)),
      );
    });
  }

  close(): void {
    this.#child.kill("SIGKILL");
  }
}

export class ReachCluster {
  readonly hosts = new BridgedHosts(5);
  readonly machines: readonly [Machine, Machine];
  readonly #plane: Plane;
  readonly #scratch = taskDirectory("reach");
  readonly #probes = new Map<string, Probe>();
  readonly #pids = new Map<string, number>();
  readonly #addresses = new Map<string, readonly string[]>();
  #build: Promise<unknown> | undefined;

  constructor(plane: Plane) {
    this.#plane = plane;
    const create = (at: number): Machine => {
      const where = { address: this.hosts.address(at), inside: this.hosts.inside(at) };
      const user = plane === "rootless" ? { uid: NOBODY } : {};
      return new Machine(at, { ...where, ...user, options: ["--plane", plane] });
    };
    this.machines = [create(HOSTS.first), create(HOSTS.second)];
  }

  async start(): Promise<void> {
    const [first, second] = this.machines;
    await this.#wire();
    await Promise.all([first.start(), second.start()]);
    expect((await first.init()).status).to.equal(200);
    const { Worker } = await until(DEADLINE_MS, "tokens", () => first.tokens());
    expect((await second.join(first, Worker)).status).to.equal(200);
    await this.#createContainers();
    for (const name of this.#containers()) await this.#enter(name);
    for (const [name, at] of Object.entries(HOSTS)) {
      this.#probes.set(name, new Probe(this.hosts.inside(at)));
    }
    const servers = [
      ["local", PORTS.task],
      ["remote", PORTS.task],
      ["peer", PORTS.task],
      ["first", PORTS.open],
      ["first", PORTS.closed],
      ["first", PORTS.lo, "127.0.0.1"],
      ["behind", PORTS.open],
      ["outside", PORTS.open, OUTSIDE],
    ] as const;
    for (const [name, port, host = "0.0.0.0"] of servers) {
      await this.probe(name).call("serve", { host, port });
    }
    await this.probe("local").call("serve", { port: PORTS.target, isUdpOnly: true });
  }

  /** Starts a build whose step sleeps until `remove`. */
  async startBuild(): Promise<void> {
    const context = join(this.#scratch, "step");
    mkdirSync(context);
    writeFileSync(
      join(context, "Dockerfile"),
      `FROM box\nRUN ${JSON.stringify(this.#sleep("build"))}\n`,
    );
    this.#build = this.machines[0].skein("build", "-t", "step", context);
    await this.#enter("build");
  }

  async remove(): Promise<void> {
    for (const probe of this.#probes.values()) probe.close();
    const step = this.#pids.get("build");
    if (step !== undefined) killProcess(step, "SIGKILL");
    await this.#build;
    await Promise.all(this.machines.map((machine) => machine.remove()));
    await this.hosts.remove();
    rmSync(this.#scratch, { recursive: true });
  }

  probe(name: string): Probe {
    return this.#probes.get(name) ?? expect.fail(`no probe in ${name}`);
  }

  /** A container's address: by default on its last network, and at 0 its primary one. */
  address(name: string, at = -1): string {
    return this.#addresses.get(name)?.at(at) ?? expect.fail(`no address of ${name}`);
  }

  /** Runs a shell script on a host. */
  async run(at: number, script: string): Promise<string> {
    const [program = "", ...args] = this.hosts.inside(at);
    return (await exec(program, [...args, "sh", "-ec", script])).stdout;
  }

  reaches(source: string, target: Target, transport: string): Promise<boolean> {
    const [own, port] = this.#locate(target);
    const host = target === "private" && source === "node" ? "127.0.0.1" : own;
    const options = { host, port, transport, timeoutMs: SILENCE_MS };
    return this.probe(source === "node" ? "first" : source).call("probe", options);
  }

  /** Waits until every allowed path works. Returns the forbidden ones that worked meanwhile. */
  async findForbiddenPaths(targets = Object.keys(TARGETS) as Target[]): Promise<string[]> {
    const containers = this.#containers().filter((name) => !/local|remote|peer/.test(name));
    const build = this.#probes.has("build") ? ["build"] : [];
    const paths = ["outside", "neighbour", "node", ...build, ...containers].flatMap((source) =>
      targets.flatMap((target) =>
        ["tcp", "udp"].map((transport) => ({
          name: `${source} to ${target} over ${transport}`,
          isAllowed: isReachable(source as Source, target, this.#plane),
          run: () => this.reaches(source, target, transport),
        })),
      ),
    );
    const working = new Set<string>();
    const round = async (): Promise<string[]> => {
      const open = paths.filter(({ name }) => !working.has(name));
      await Promise.all(open.map(async ({ name, run }) => (await run()) && working.add(name)));
      return paths
        .filter(({ name, isAllowed }) => isAllowed && !working.has(name))
        .map(({ name }) => name);
    };
    await until(DEADLINE_MS, "every allowed path works", async () => {
      const missing = await round();
      if (missing.length > 0) throw new Error(`no reply: ${missing.join(", ")}`);
      return true;
    });
    // Only now is it certain that every target listens.
    await round();
    return paths
      .filter(({ name, isAllowed }) => !isAllowed && working.has(name))
      .map(({ name }) => name);
  }

  /** A node's listening sockets, without those of the probe. */
  async listSockets(at: number): Promise<{ address: string; port: string }[]> {
    const own = [PORTS.open, PORTS.closed, PORTS.lo].map(String);
    return (await this.run(at, "ss -Hlntu"))
      .split("\n")
      .map((line) => /^(\w+)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+)\s/.exec(line) ?? [])
      .filter(([, , , port]) => port !== undefined && !own.includes(port))
      .map(([, transport, address = "", port]) => ({ address, port: `${port}/${transport}` }));
  }

  /** Whether every container still has the process that it started with. */
  hasSameProcesses(): boolean {
    return this.#containers().every((name) => this.#findPid(name) === this.#pids.get(name));
  }

  #locate(target: Target): readonly [string, number] {
    const node = this.machines[0].address;
    const places = {
      published: [node, PORTS.published],
      private: [node, PORTS.private],
      localTask: [this.address("local"), PORTS.task],
      remoteTask: [this.address("remote"), PORTS.task],
      container: [this.address("peer"), PORTS.task],
      dns: [node, this.#plane === "rootless" ? 5300 : 53],
      open: [node, PORTS.open],
      closed: [node, PORTS.closed],
      loopback: ["127.0.0.1", PORTS.lo],
      behind: [BEHIND, PORTS.open],
      outside: [OUTSIDE, PORTS.open],
    } as const;
    return places[target];
  }

  #containers(): readonly string[] {
    return SLEEPERS.filter((name) => name !== "build");
  }

  /** The outside host is every default route, and forwards nothing. */
  async #wire(): Promise<void> {
    const { hosts } = this;
    await hosts.make();
    const [node, outside] = [hosts.address(HOSTS.first), hosts.address(HOSTS.outside)];
    const behind = (hosts.inside(HOSTS.behind)[1] ?? "").replace(/.*\//, "");
    for (const at of Object.values(HOSTS))
      await this.run(at, "echo 0 >/proc/sys/net/ipv4/ip_forward");
    await this.run(
      HOSTS.first,
      `ip link add private type veth peer name private netns ${behind}
      ip address add 192.168.76.1/24 dev private; ip link set private up
      ip route add default via ${outside}; nft '${FIREWALL}'`,
    );
    await this.run(HOSTS.second, `ip route add default via ${outside}`);
    await this.run(
      HOSTS.behind,
      `ip link set eth0 down; ip address add ${BEHIND}/24 dev private; ip link set private up
      ip route add default via 192.168.76.1`,
    );
    await this.run(
      HOSTS.neighbour,
      `ip route add default via ${node}; ip route add ${OUTSIDE} via ${outside}`,
    );
    await this.run(
      HOSTS.outside,
      `ip address add ${OUTSIDE} dev lo; ip route add ${node} dev eth0 src ${OUTSIDE}`,
    );
  }

  async #createContainers(): Promise<void> {
    const bin = join(this.#scratch, "box/root/bin");
    cpSync(BUSYBOX, join(bin, "busybox"), { dereference: true });
    for (const name of ["sleep", "sh", "nc", "cat"]) symlinkSync("busybox", join(bin, name));
    writeFileSync(
      join(this.#scratch, "box/Dockerfile"),
      "FROM scratch\nCOPY root /\nSTOPSIGNAL SIGKILL\n",
    );
    const built = await this.machines[0].skein("build", "-t", "box", join(this.#scratch, "box"));
    expect(built.code, built.text).to.equal(0);
    const networks = {
      front: {},
      other: { Options: { encrypted: "" } },
      internal: { Internal: true },
    };
    for (const [Name, options] of Object.entries(networks)) {
      if (Name === "internal" && !this.#containers().includes(Name)) continue;
      await this.#post("/networks/create", { Name, Driver: "overlay", ...options });
    }
    for (const name of this.#containers()) {
      if (name === "standalone" || name === "peer") {
        const { Id } = await this.#post("/containers/create", {
          Image: "box",
          Cmd: this.#sleep(name),
        });
        await this.#post(`/containers/${Id}/start`);
      } else await this.#createService(name, name in networks ? name : "front");
    }
  }

  #createService(Name: string, Target: string): Promise<unknown> {
    const transports = Name === "local" ? ["tcp", "udp"] : [];
    const numbers = [PORTS.published, PORTS.private];
    const Ports = transports.flatMap((Protocol) =>
      numbers.map((PublishedPort) => ({ Protocol, TargetPort: PORTS.target, PublishedPort })),
    );
    const own = transports.map((each) => `127.0.0.1:${PORTS.private}:${PORTS.target}/${each}`);
    // A published TCP port is ready only if a process of the task listens on it.
    const server = `nc -ll -p ${PORTS.target} -e cat & exec "$@"`;
    const Command = [...(Name === "local" ? ["sh", "-c", server, "sh"] : []), ...this.#sleep(Name)];
    return this.#post("/services/create", {
      Name,
      Labels: { "skein.placement.ports": own.join() },
      TaskTemplate: {
        ContainerSpec: { Image: "box", Command },
        Networks: [{ Target }],
        Placement: { Constraints: [`node.hostname==host-${Name === "remote" ? 2 : 1}`] },
      },
      EndpointSpec: { Ports },
    });
  }

  async #post(path: string, body?: object): Promise<{ readonly Id?: string }> {
    const response = await this.machines[0].request(`POST ${path}`, body && { body });
    expect(response.status, `${path}: ${response.message}`).to.be.below(300);
    return response.body as { readonly Id?: string };
  }

  #sleep(name: string): readonly string[] {
    return ["/bin/sleep", `9${process.pid}${SLEEPERS.indexOf(name)}`];
  }

  #findPid(name: string): number {
    const args = ["-xf", this.#sleep(name).join(" ")];
    return Number(spawnSync("pgrep", args, { encoding: "utf8" }).stdout);
  }

  async #enter(name: string): Promise<void> {
    const pid = await until(DEADLINE_MS, `${name} runs`, () => this.#findPid(name) || undefined);
    const enter = ["nsenter", `--net=/proc/${pid}/ns/net`];
    this.#pids.set(name, pid);
    this.#probes.set(name, new Probe(enter));
    const { stdout } = await exec("nsenter", [...enter.slice(1), "ip", "-4", "-o", "address"]);
    this.#addresses.set(name, stdout.match(/(?<=inet )(?!127\.)[\d.]+/g) ?? [""]);
  }
}
