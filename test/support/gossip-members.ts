/** Runs real gossip members in several processes, for fault tests. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { clusterId, nodeId } from "@skein/common/ids";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { wallTime } from "@skein/common/time";
import type { FromGossipProcess, MemberSpec, ToGossipProcess } from "./gossip-process.ts";
import { pause, until } from "./wait.ts";

const PROGRAM = fileURLToPath(new URL("./gossip-process.ts", import.meta.url));

export interface Death {
  readonly by: string;
  readonly subject: string;
  readonly at: number;
}

interface Running {
  readonly child: ChildProcess;
  readonly ids: readonly string[];
  listens: boolean;
  seen: Extract<FromGossipProcess, { kind: "seen" }> | undefined;
}

export class GossipMembers {
  readonly deaths: Death[] = [];
  readonly #processes: Running[] = [];
  /** Shared by all processes and removed here, because a killed process cannot clean up. */
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-gossip-members-"));

  /** Starts one process per entry, with that many members. Resolves when all see each other. */
  async start(sizes: readonly number[]): Promise<void> {
    const cluster = clusterId("c");
    const now = wallTime(Date.now());
    const authority = await createRootCa({ clusterId: cluster, now });
    const count = sizes.reduce((sum, size) => sum + size, 0);
    const net = 100 + (process.pid % 100);
    const specs: MemberSpec[] = [];
    for (let number = 0; number < count; number += 1) {
      const id = `m${String(number).padStart(3, "0")}`;
      const host = `127.${net}.0.${number + 1}`;
      const node = { nodeId: nodeId(id), clusterId: cluster, role: "worker", now } as const;
      const identity = await issueNodeCertificate(authority, { ...node, addresses: [host] });
      specs.push({ id, identity, address: `${host}:17946` });
    }
    const roster = specs.map(({ id, address }) => ({ id, address }));
    let first = 0;
    for (const size of sizes) {
      this.#begin(specs.slice(first, first + size));
      first += size;
    }
    await until(120_000, "every process listens", () =>
      this.#processes.every(({ listens }) => listens),
    );
    for (const { child } of this.#processes) this.#send(child, { kind: "admit", roster });
    await until(120_000, "every member is linked and sees all", async () => {
      await pause(250);
      await this.#sample();
      return this.#processes.every(({ seen, ids }) => seen?.whole === ids.length);
    });
  }

  get size(): number {
    return this.#processes.reduce((sum, { ids }) => sum + ids.length, 0);
  }

  /** The ids of the members in process `number`. */
  getIds(number: number): readonly string[] {
    return this.#at(number).ids;
  }

  signal(number: number, signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void {
    this.#at(number).child.kill(signal);
  }

  block(number: number, milliseconds: number): void {
    this.#send(this.#at(number).child, { kind: "block", milliseconds });
  }

  /** Updates what each live process has seen. */
  async #sample(): Promise<void> {
    const lives = this.#living();
    await Promise.all(
      lives.map(async (running) => {
        const told = once(running.child, "message");
        this.#send(running.child, { kind: "look" });
        await told;
      }),
    );
  }

  async stop(): Promise<void> {
    const lives = this.#living();
    await Promise.all(
      lives.map(async ({ child }) => {
        const ended = once(child, "exit");
        child.kill("SIGKILL");
        await ended;
      }),
    );
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #living(): readonly Running[] {
    return this.#processes.filter(
      ({ child }) => child.exitCode === null && child.signalCode === null,
    );
  }

  #begin(members: readonly MemberSpec[]): void {
    const child = fork(PROGRAM, [this.#directory], {
      execArgv: ["--import", "tsx"],
      serialization: "advanced",
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    const ids = members.map(({ id }) => id);
    const running: Running = { child, ids, listens: false, seen: undefined };
    this.#processes.push(running);
    child.on("message", (message: FromGossipProcess) => {
      if (message.kind === "dead") this.deaths.push(message);
      else if (message.kind === "seen") running.seen = message;
      else running.listens = true;
    });
    this.#send(child, { kind: "start", members });
  }

  #send(child: ChildProcess, message: ToGossipProcess): void {
    child.send(message, () => undefined);
  }

  #at(number: number): Running {
    const running = this.#processes[number];
    if (running === undefined) throw new Error(`no process ${number}`);
    return running;
  }
}
