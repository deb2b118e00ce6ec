/**
 * The cluster's single API address is a symlink to a live manager's socket. It is replaced by
 * rename, so it is never missing. Polling detects a manager that is frozen or partitioned.
 */
import { readlinkSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { Agent, request } from "node:http";
import { untilTick } from "@skein/common/system/system-clock";
import { TOP_SOCKET_LOOK_MS, TOP_SOCKET_PATIENCE_MS } from "../limits.ts";

export class TopSocket {
  readonly #link: string;
  readonly #managers: () => readonly string[];
  /** Keeps the connection, since a new one costs a manager more than the ping does. */
  readonly #agent = new Agent({ keepAlive: true });
  #timer: NodeJS.Timeout | undefined;
  #looking = false;

  /** `managers` returns the sockets of the running manager processes. */
  constructor(link: string, managers: () => readonly string[]) {
    this.#link = link;
    this.#managers = managers;
    this.#arm();
  }

  /** Points the link at a running manager. It keeps the current one as long as that runs. */
  point(): void {
    const managers = this.#managers();
    const [first] = managers;
    if (first === undefined || managers.includes(this.#target())) return;
    pointAt(this.#link, first);
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#agent.destroy();
    rmSync(this.#link, { force: true });
  }

  #arm(): void {
    this.#timer = setTimeout(() => {
      this.#arm();
      void this.#look();
    }, untilTick(TOP_SOCKET_LOOK_MS)).unref();
  }

  async #look(): Promise<void> {
    if (this.#looking) return;
    this.#looking = true;
    const target = this.#target();
    const others = this.#managers().filter((socket) => socket !== target);
    if (others.length > 0 && (target === "" || !(await isGood(target, this.#agent)))) {
      for (const socket of others) {
        if (!(await isGood(socket, this.#agent))) continue;
        pointAt(this.#link, socket);
        break;
      }
    }
    this.#looking = false;
  }

  #target(): string {
    try {
      return readlinkSync(this.#link);
    } catch {
      return "";
    }
  }
}

function pointAt(link: string, socket: string): void {
  const beside = `${link}.new-${process.pid}`;
  rmSync(beside, { force: true });
  symlinkSync(socket, beside);
  renameSync(beside, link);
}

/** True if the manager answers and has a leader, which it loses within a second of a cut. */
function isGood(socketPath: string, agent: Agent): Promise<boolean> {
  const timeout = TOP_SOCKET_PATIENCE_MS;
  return new Promise((resolve) => {
    const ping = request({ socketPath, agent, timeout, path: "/_ping" }, (answer) => {
      answer.resume();
      resolve(answer.headers["swarm"] === "active/manager");
    });
    ping.on("timeout", () => ping.destroy());
    ping.on("error", () => resolve(false));
    ping.end();
  });
}
