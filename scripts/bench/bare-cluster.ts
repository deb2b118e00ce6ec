/** The floors of the writes, idle and overlay benchmarks: bare processes (bare-node.ts). */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { GOSSIP_PROBE_MS, HEARTBEAT_MS_DEFAULT } from "@skein/common/limits";
import { build } from "esbuild";
import { findFreePort } from "../../test/support/free-port.ts";
import { PeerProcess } from "./peer-process.ts";
import { CONFIG_WRITE, type WritableStore } from "./replicated-store.ts";

/** The interval of an idle leader's heartbeats (raft/heartbeat.ts, H3). */
const RAFT_IDLE_HEARTBEAT_MS = 175;

export class BareCluster {
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-bench-bare-"));
  readonly #program = join(this.#directory, "bare-node.mjs");
  readonly #members: PeerProcess[] = [];

  get pids(): readonly number[] {
    return this.#members.flatMap(({ pid }) => pid ?? []);
  }

  /** Starts a leader and two followers. Only the leader accepts writes. */
  async startWriters(): Promise<WritableStore> {
    const target = join(this.#directory, "leader.sock");
    const followers: number[] = [];
    for (const name of ["a", "b"]) {
      const port = await findFreePort();
      await this.#start("follower", port, join(this.#directory, name));
      followers.push(port);
    }
    await this.#start("leader", target, join(this.#directory, "leader"), ...followers);
    const findLeader = async () => ({ target });
    return { name: "bare Node.js", targets: [target], write: CONFIG_WRITE, findLeader };
  }

  /** Starts nine processes that exchange as many messages as 3 managers and 3 workers do. */
  async startIdlers(): Promise<void> {
    const start = async (beats: readonly string[]): Promise<number> => {
      const port = await findFreePort();
      await this.#start("echo", port, ...beats);
      return port;
    };
    const followers = [await start([]), await start([])];
    const leader = await start(followers.map((port) => `${port}:${RAFT_IDLE_HEARTBEAT_MS}:0`));
    const nodes: number[] = [];
    while (nodes.length < 6) {
      // Each pair of nodes probes in one of three slots, as in gossip/slots.ts.
      const probes = nodes.map((port, at) => {
        const offsetMs = Math.floor((((at + nodes.length) % 3) * GOSSIP_PROBE_MS) / 3);
        return `${port}:${GOSSIP_PROBE_MS}:${offsetMs}`;
      });
      nodes.push(await start([`${leader}:${HEARTBEAT_MS_DEFAULT}:0`, ...probes]));
    }
  }

  /** Starts two processes with TLS between them. Returns the port that leads to `target`. */
  async startTunnel(target: number): Promise<number> {
    const exit = await findFreePort();
    await this.#start("decrypt", exit, target);
    const entry = await findFreePort();
    await this.#start("encrypt", entry, exit);
    return entry;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#members.map((member) => member.stop()));
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #start(...args: readonly (string | number)[]): Promise<void> {
    if (this.#members.length === 0) {
      // A bundle needs no loader, whose thread would count as the process's cost.
      const entryPoints = [fileURLToPath(new URL("bare-node.ts", import.meta.url))];
      const options = { bundle: true, platform: "node", format: "esm" } as const;
      await build({ ...options, entryPoints, outfile: this.#program });
    }
    const log = join(this.#directory, `${this.#members.length}.log`);
    const member = new PeerProcess([process.execPath, this.#program, ...args.map(String)], log);
    this.#members.push(member);
    await member.waitUntil(async () => readFileSync(log, "utf8").includes("ready"));
  }
}
