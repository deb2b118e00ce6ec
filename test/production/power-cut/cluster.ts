/** Servers that lose their unsynced writes in a power cut, and the checks that follow one. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { BridgedHosts } from "../../hosts/network.ts";
import { Server } from "../../support/server.ts";
import { LoopDisk } from "../../support/server-disk.ts";
import { pause, until } from "../../support/wait.ts";

export const DEADLINE_MS = 180_000;
const FLUSH_POLL_MS = 2;
/** What systemd logs when the node has ended by itself. An empty program does so with status 0. */
const NODE_EXIT = /skein\.service: Scheduled restart job/;

/** Something that a user does. */
export interface Operation {
  /** Its check replaces that of an earlier operation with this subject. */
  readonly subject: string;
  /** The server whose disk it writes most to. */
  readonly server: Server;
  /** About how often it flushes that disk. */
  readonly flushes: number;
  run(): Promise<unknown>;
  /** Needed if `run` cannot be repeated once an interrupted run has had its effect. */
  hasHappened?(): Promise<boolean>;
  /** Once `run` has succeeded, this must pass after every later cut. */
  check(): Promise<unknown>;
}

export interface Cut {
  /**
   * The share of the operation's flushes after which the power goes. Unlike a delay, that does not
   * depend on the machine's speed. Without it, the power goes when the operation has succeeded.
   */
  readonly progress?: number;
  /** Only the operation's server loses power. */
  readonly isLocal?: boolean;
}

export class PowerCutCluster {
  readonly hosts: BridgedHosts;
  readonly servers: Server[] = [];
  /** The servers see this directory too. It is on none of their disks. */
  readonly home = mkdtempSync(join(tmpdir(), "skein-power-"));
  /** The package that the servers install. */
  root = findPackageRoot();
  readonly cleanups: (() => unknown)[] = [];
  readonly #count: number;
  readonly #disks = new Map<Server, LoopDisk>();
  readonly #checks = new Map<string, Operation>();
  /** Where each server's log was at its last cut, until the checks have passed. */
  readonly #logStarts = new Map<Server, number>();

  constructor(count: number) {
    this.#count = count;
    this.hosts = new BridgedHosts(count);
  }

  server(at: number): Server {
    return must(this.servers[at - 1], `server ${at}`);
  }

  async make(): Promise<void> {
    await this.hosts.make();
    for (let at = 1; at <= this.#count; at += 1) {
      const disk = await LoopDisk.create();
      const server = new Server(`s${at}`, this.hosts, at, disk);
      this.servers.push(server);
      this.#disks.set(server, disk);
    }
    await Promise.all(this.servers.map((server) => server.sh("true")));
  }

  async remove(): Promise<void> {
    const removals = await Promise.allSettled(this.servers.map((server) => server.remove()));
    for (const cleanup of this.cleanups) await cleanup();
    await this.hosts.remove();
    rmSync(this.home, { recursive: true, force: true });
    for (const removal of removals) if (removal.status === "rejected") throw removal.reason;
  }

  /** Like `until`, but a node that exits on what a cut has left fails the test at once. */
  waitFor<T>(what: string, check: Parameters<typeof until<T>>[2]): Promise<T> {
    return until<T>(DEADLINE_MS, what, () => {
      for (const [{ name, log }, start] of this.#logStarts) {
        const exit = NODE_EXIT.exec(log.slice(start));
        if (exit === null) continue;
        const before = log.slice(start, start + exit.index).slice(-1500);
        expect.fail(`the node of ${name} exits after the cut:\n${before}${exit[0]}`);
      }
      return check();
    });
  }

  async run(operation: Operation): Promise<void> {
    await operation.run();
    this.#checks.set(operation.subject, operation);
  }

  /** Cuts the power and boots again. Returns false if the operation had not succeeded by then. */
  async runAndCut(operation: Operation, { progress, isLocal }: Cut): Promise<boolean> {
    const disk = must(this.#disks.get(operation.server), "the server's disk");
    const flushesMax = disk.countFlushes() + (progress ?? Infinity) * operation.flushes;
    this.#checks.delete(operation.subject);
    const state = { hasEnded: false };
    const running = this.run(operation).finally(() => {
      state.hasEnded = true;
    });
    const settled = running.catch(() => undefined);
    while (!state.hasEnded && disk.countFlushes() <= flushesMax) await pause(FLUSH_POLL_MS);
    const isAcknowledged = state.hasEnded;
    if (isAcknowledged) await running;
    const victims = isLocal ? [operation.server] : this.servers;
    await Promise.all(victims.map((server) => server.cutPower()));
    for (const server of victims) this.#logStarts.set(server, server.log.length);
    await Promise.all(victims.map((server) => server.boot()));
    await settled;
    // A command outlives the cut of its disk by a moment, in which it may report success.
    if (!isAcknowledged) this.#checks.delete(operation.subject);
    return isAcknowledged;
  }

  /** Waits until everything that was acknowledged is back. It gives no command that repairs. */
  async check(): Promise<void> {
    for (const operation of this.#checks.values()) await operation.check();
    this.#logStarts.clear();
  }

  /** Gives an interrupted command again, as its user would. */
  async repeat(operation: Operation): Promise<void> {
    await this.waitFor(`${operation.subject} can be repeated`, async () => {
      if (!(await operation.hasHappened?.())) await operation.run();
      return true;
    });
    this.#checks.set(operation.subject, operation);
    await operation.check();
  }
}
