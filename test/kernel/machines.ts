/**
 * Simulated machines for the kernel plane: network namespaces joined by a bridge. Each has one
 * node, except for an extra namespace that holds a client outside the cluster.
 */

import { type ChildProcess, execFile, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type NodeId, nodeId } from "@skein/common/ids";
import { killProcess } from "@skein/common/system/process/kill";
import { namespacePrefix } from "../../packages/worker/src/planes/kernel/names.ts";
import { bundle } from "../support/bundle.ts";
import type { ToHost } from "./host.ts";
import { commandProgram, PROGRAM, type ProgramCommand } from "./program.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** Bundled once, because each host would spend seconds in tsx. */
const BUNDLES = join(ROOT, "dist", `kernel-${process.pid}`);
const HOST = join(BUNDLES, "test/kernel/host.mjs");
const exec = promisify(execFile);
const ip = (line: string) => exec("ip", line.split(" "));

/** Where `ip netns` keeps its names. */
const SPACES = "/var/run/netns";
/** Where `ip netns exec` looks for files to mount over /etc. */
const FILES = "/etc/netns";
export const POOL = "10.65.0.0/16";

export class Machines {
  readonly #run = `t${process.pid.toString(36)}`;
  readonly #sockets = mkdtempSync(join(tmpdir(), "skein-kernel-"));
  readonly #count: number;
  readonly hosts: readonly Host[];

  constructor(count: number) {
    this.#count = count;
    this.hosts = Array.from({ length: count }, (_, at) => new Host(this.#name(at), at + 1));
  }

  async make(): Promise<void> {
    await ip(`link add ${this.#run}br type bridge`);
    await ip(`link set ${this.#run}br up`);
    for (let at = 0; at <= this.#count; at += 1) {
      const name = this.#name(at);
      await ip(`netns add ${name}`);
      await ip(`link add ${this.#run}v${at} type veth peer name u0 netns ${name}`);
      await ip(`link set ${this.#run}v${at} master ${this.#run}br up`);
      await ip(`-n ${name} link set lo up`);
      await ip(`-n ${name} addr add ${machineAddress(at + 1)}/24 dev u0`);
      await ip(`-n ${name} link set u0 up`);
      // Turn on strict reverse-path filtering, as distributions do.
      await exec("ip", ["netns", "exec", name, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1"]);
    }
    await bundle({ root: ROOT, sources: ["test/kernel/host.ts"], directory: BUNDLES });
    for (const host of this.hosts) host.start();
    const argv = inside(this.#name(this.#count), this.program("client"));
    const client = spawn(argv[0] ?? "", argv.slice(1), { stdio: ["ignore", "pipe", "inherit"] });
    await once(client.stdout, "data");
  }

  async remove(): Promise<void> {
    // Kill the tasks first, while their namespaces still have names. Tasks outlive their agent.
    for (const space of listTaskEntries(SPACES, this.hosts)) await endAll(space);
    await Promise.all(this.hosts.map((host) => host.end()));
    const spaces = Array.from({ length: this.#count + 1 }, (_, at) => this.#name(at));
    for (const name of spaces) {
      await endAll(name);
      await ip(`netns del ${name}`).catch(() => undefined);
    }
    await ip(`link del ${this.#run}br`).catch(() => undefined);
    for (const entry of listTaskEntries(FILES, this.hosts))
      rmSync(join(FILES, entry), { recursive: true });
    for (const path of [this.#sockets, BUNDLES]) rmSync(path, { recursive: true, force: true });
  }

  /** The command that starts the test program under a name, by which `request` reaches it. */
  program(name: string): readonly string[] {
    return [process.execPath, "-e", PROGRAM, name, join(this.#sockets, name)];
  }

  /** Tells the named program to make a request, and returns its results. */
  request(name: string, request: ProgramCommand): Promise<readonly string[]> {
    return commandProgram(join(this.#sockets, name), request);
  }

  /** Runs a command in the client's namespace, and returns its output. */
  async onClient(argv: readonly string[]): Promise<string> {
    const [program = "", ...args] = inside(this.#name(this.#count), argv);
    return (await exec(program, args)).stdout;
  }

  clientAddress(): string {
    return machineAddress(this.#count + 1);
  }

  #name(at: number): string {
    return `${this.#run}-${at}`;
  }
}

function machineAddress(number: number): string {
  return `192.168.77.${number}`;
}

/** Enters only the network namespace. `ip netns exec` would hide namespaces created inside. */
function inside(space: string, argv: readonly string[]): readonly string[] {
  return ["nsenter", `--net=/var/run/netns/${space}`, ...argv];
}

async function endAll(space: string): Promise<void> {
  const found = await ip(`netns pids ${space}`).catch(() => undefined);
  for (const pid of found?.stdout.split("\n").filter(Boolean) ?? []) {
    killProcess(Number(pid), "SIGKILL");
  }
}

/** Lists the directory's entries for these hosts' tasks, including those of a killed agent. */
function listTaskEntries(directory: string, hosts: readonly Host[]): readonly string[] {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const prefixes = hosts.map(({ node }) => namespacePrefix(node.id));
  return names.filter((name) => prefixes.some((prefix) => name.startsWith(prefix)));
}

/** One machine; its agent may be killed and started again. */
export class Host {
  readonly node: { readonly id: NodeId; readonly address: string; readonly gateway: string };
  readonly #space: string;
  #child: ChildProcess | undefined;
  #last = 0;

  constructor(space: string, number: number) {
    this.#space = space;
    this.node = {
      id: nodeId(`n${number}${space.slice(-6)}`.padEnd(12, "x")),
      address: machineAddress(number),
      gateway: `169.254.1.${number}`,
    };
  }

  start(): void {
    this.#child = fork(HOST, [], {
      execPath: "/usr/bin/env",
      execArgv: [...inside(this.#space, [process.execPath])],
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
  }

  send(body: ToHost): Promise<string> {
    this.#last += 1;
    const id = this.#last;
    return new Promise((resolve, reject) => {
      const child = this.#child;
      if (child === undefined || child.exitCode !== null) return reject(new Error("it ended"));
      const onReply = (reply: { id: number; value?: unknown; error?: string }): void => {
        if (reply.id !== id) return;
        child.off("message", onReply);
        if (reply.error === undefined) resolve(String(reply.value));
        else reject(new Error(reply.error));
      };
      child.on("message", onReply);
      child.send({ id, body });
    });
  }

  /** Kills the agent without any cleanup, as in a crash. */
  async kill(): Promise<void> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, "exit");
    child.kill("SIGKILL");
    await ended;
  }

  async end(): Promise<void> {
    await this.send({ kind: "close" }).catch(() => "");
    await this.kill();
  }
}
