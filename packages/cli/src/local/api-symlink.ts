/**
 * The cluster's single API address is a symlink to a live manager's socket. It is replaced by
 * rename, so it is never missing. Polling detects a manager that is frozen or partitioned.
 */
import { readlinkSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { LEADER_HEADER } from "@skein/common/api/manager-headers";
import { ApiClient } from "../api/client.ts";

/** How often the launcher pings the manager behind the cluster's API socket. */
const API_SOCKET_PING_MS = 1000;
/** The launcher skips a manager that takes longer to answer a ping: it is frozen or overloaded. */
const API_SOCKET_PING_TIMEOUT_MS = 1000;

export class ApiSocketSymlink {
  readonly #link: string;
  readonly #managers: () => readonly string[];
  readonly #timer: NodeJS.Timeout;
  #isPolling = false;

  /** `managers` returns the sockets of the running manager processes. */
  constructor(link: string, managers: () => readonly string[]) {
    this.#link = link;
    this.#managers = managers;
    this.#timer = setInterval(() => void this.#poll(), API_SOCKET_PING_MS);
    this.#timer.unref();
  }

  /** Points the link at a running manager. It keeps the current one as long as that runs. */
  update(): void {
    const managers = this.#managers();
    const [first] = managers;
    if (first === undefined || managers.includes(this.#target())) return;
    pointAt(this.#link, first);
  }

  close(): void {
    clearInterval(this.#timer);
    rmSync(this.#link, { force: true });
  }

  async #poll(): Promise<void> {
    if (this.#isPolling) return;
    this.#isPolling = true;
    // A worker starts its manager after a promotion, and the launcher hears nothing of it.
    this.update();
    const target = this.#target();
    const others = this.#managers().filter((socket) => socket !== target);
    if (others.length > 0 && !(await isLeader(target))) {
      for (const socket of others) {
        if (!(await isLeader(socket))) continue;
        pointAt(this.#link, socket);
        break;
      }
    }
    this.#isPolling = false;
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
  const temporary = `${link}.new-${process.pid}`;
  rmSync(temporary, { force: true });
  symlinkSync(socket, temporary);
  renameSync(temporary, link);
}

/** True if the manager responds, leads and is in contact with a majority. */
async function isLeader(socket: string): Promise<boolean> {
  const options = { once: true, timeoutMs: API_SOCKET_PING_TIMEOUT_MS };
  const response = await new ApiClient([socket]).stream({
    method: "GET",
    path: "/_ping",
    ...options,
  });
  return response.ok && response.value.resume().headers[LEADER_HEADER] === "true";
}
