/** A process of standby-node-main.ts, with a disk of its own. */
import { type ChildProcess, execFileSync, fork, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { clusterId, type NodeId, nodeId } from "@skein/common/ids";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { systemClock } from "@skein/common/system/system-clock";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { build } from "esbuild";
import { REPOSITORY } from "../../support/local-cluster.ts";
import { until } from "../../support/wait.ts";
import type { NodeCalls, NodeSettings } from "./standby-node-main.ts";

const BUNDLES = join(REPOSITORY, `dist/standby-node-${process.pid}`);
/** Without these options ext4 would soon write what the code under test has failed to sync. */
const MOUNT_EXT4 = 'mount -o loop,noauto_da_alloc,commit=600 "$0.image" "$0"';

let shared: ReturnType<typeof prepare> | undefined;

async function prepare() {
  const main = join(BUNDLES, "main.mjs");
  // The dependencies are inlined too, because the tests start this program dozens of times.
  await build({
    entryPoints: [join(REPOSITORY, "test/failures/support/standby-node-main.ts")],
    outfile: main,
    bundle: true,
    format: "esm",
    platform: "node",
    banner: { js: 'const require = (await import("node:module")).createRequire(import.meta.url);' },
  });
  process.once("exit", () => rmSync(BUNDLES, { recursive: true, force: true }));
  const about = { clusterId: clusterId("standbys"), now: systemClock().wall() };
  return { main, about, authority: await createRootCa(about) };
}

export function runScript(script: string, ...args: readonly string[]): string {
  return execFileSync("sh", ["-ec", script, ...args], { encoding: "utf8", stdio: "pipe" });
}

export class StandbyNode {
  static readonly open = new Set<StandbyNode>();

  readonly id: NodeId;
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-standby-"));
  readonly disk = join(this.#directory, "disk");
  readonly root = join(this.disk, "volumes");
  address = "";
  #settings: Partial<NodeSettings> = {};
  #process: ChildProcess | undefined;
  #calls = 0;
  #isMounted = false;

  constructor(name: string) {
    this.id = nodeId(name);
    mkdirSync(this.disk);
    StandbyNode.open.add(this);
  }

  /** Needs root. Returns false if the machine cannot mount it. */
  mount(type: "tmpfs" | "ext4", megabytes: number): boolean {
    const script =
      type === "tmpfs"
        ? `mount -t tmpfs -o size=${megabytes}m none "$0"`
        : `truncate -s ${megabytes}M "$0.image"; mkfs.ext4 -q "$0.image"; ${MOUNT_EXT4}`;
    this.#isMounted = spawnSync("sh", ["-ec", script, this.disk]).status === 0;
    return this.#isMounted;
  }

  /** Kills a running process first. Settings last for later starts. */
  async start(changes: Partial<NodeSettings> = {}): Promise<void> {
    await this.kill();
    shared ??= prepare();
    const { main, about, authority } = await shared;
    const node = { ...about, nodeId: this.id, role: "worker", addresses: ["127.0.0.1"] } as const;
    const settings: NodeSettings = {
      identity: this.#settings.identity ?? (await issueNodeCertificate(authority, node)),
      root: this.root,
      program: join(REPOSITORY, "packages/worker/dist/volume-copy.mjs"),
      ...{ bootId: "first", stallMs: 60_000, dialMs: 15_000 },
      ...this.#settings,
      ...changes,
    };
    this.#settings = settings;
    const stdio = ["ignore", "pipe", "inherit", "ipc"] as const;
    this.#process = fork(main, { execArgv: [], detached: true, stdio: [...stdio] });
    this.address = await this.#send("getAddress", [settings]);
  }

  call<Name extends keyof NodeCalls>(
    name: Name,
    ...args: Parameters<NodeCalls[Name]>
  ): Promise<Awaited<ReturnType<NodeCalls[Name]>>> {
    return this.#send(name, args);
  }

  /** Resolves, with the step's name, when the process has stopped before it. */
  async stopAfter(steps: number): Promise<{ readonly stopped: Promise<string> }> {
    const output = must(this.#process?.stdout ?? undefined, "the node's output");
    await this.call("stopAfter", steps);
    return { stopped: once(output, "data").then(([line]) => String(line).trim()) };
  }

  /** Kills only the agent, as a crash does. Its copy processes must end by themselves. */
  async kill(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child?.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  }

  /** On ext4. The disk afterwards has only what had reached the device. */
  async cutPower(): Promise<void> {
    if (this.#process !== undefined) killProcessGroup(this.#process.pid, "SIGKILL");
    runScript('cp --sparse=always "$0.image" "$0.copy"', this.disk);
    await this.kill();
    await this.#unmount();
    runScript(`mv "$0.copy" "$0.image"; ${MOUNT_EXT4}`, this.disk);
    this.#settings = { ...this.#settings, bootId: `${this.#settings.bootId}+` };
  }

  async remove(): Promise<void> {
    if (this.#process !== undefined) killProcessGroup(this.#process.pid, "SIGKILL");
    await this.kill();
    if (this.#isMounted) await this.#unmount();
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
    StandbyNode.open.delete(this);
  }

  #unmount(): Promise<unknown> {
    return until(30_000, "the disk is unused", () => runScript('umount "$0"', this.disk));
  }

  #send<Value>(name: string, args: readonly unknown[]): Promise<Value> {
    const child = must(this.#process, "the node's process");
    const id = ++this.#calls;
    return new Promise((resolve, reject) => {
      const died = (): void => reject(new Error("the process died"));
      const answered = (reply: { id: number; value: Value; error?: string }): void => {
        if (reply.id !== id) return;
        child.off("message", answered).off("exit", died);
        if (reply.error === undefined) resolve(reply.value);
        else reject(new Error(reply.error));
      };
      child.on("message", answered).on("exit", died).send({ id, name, args });
    });
  }
}
