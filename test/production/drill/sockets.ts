/**
 * WebSockets that only listen. A client that sent something would get a reset from a rebooted
 * server, and so hide a connection that hangs.
 */
import { WebSocket } from "ws";
import { ALL, DOMAIN, poll, type Site } from "../site.ts";

const SOCKETS_PER_SERVER = 3;

interface Listener {
  readonly socket: WebSocket;
  readonly entry: number;
  /** The process at the other end, such as `server-1 5f3a09c2`. */
  replica: string;
  heardAt: number;
}

export class Sockets {
  /** How many sockets outlasted a step, and how many were closed in one. */
  readonly counts = { kept: 0, closed: 0 };
  readonly #site: Site;
  #listeners: Listener[] = [];

  constructor(site: Site) {
    this.#site = site;
  }

  /** Opens sockets until each server has its share. */
  async fill(): Promise<void> {
    this.#listeners = this.#listeners.filter(isOpen);
    for (const entry of ALL) {
      const open = this.#listeners.filter((listener) => listener.entry === entry).length;
      for (let count = open; count < SOCKETS_PER_SERVER; count += 1) this.#open(entry);
    }
    await poll("new WebSockets have a message or are closed", () =>
      this.#listeners.every((listener) => listener.replica !== "" || !isOpen(listener)),
    );
    const refused = this.#listeners.find(({ replica }) => replica === "");
    if (refused !== undefined) throw new Error(`server-${refused.entry} refused a WebSocket`);
  }

  /** Closes the sockets that enter at these servers. */
  close(entries: readonly number[]): void {
    for (const { socket, entry } of this.#listeners) {
      if (entries.includes(entry)) socket.terminate();
    }
    this.#listeners = this.#listeners.filter(({ entry }) => !entries.includes(entry));
  }

  /** Describes the sockets that are open, but have had no message since `time`. */
  listSilent(time: number): readonly string[] {
    return this.#listeners.filter((one) => isOpen(one) && one.heardAt < time).map(describeListener);
  }

  /** Counts the outcome of a step. Describes the sockets that it closed without a cause. */
  check(touched: readonly number[]): readonly string[] {
    const closed = this.#listeners.filter((listener) => !isOpen(listener));
    this.counts.closed += closed.length;
    this.counts.kept += this.#listeners.length - closed.length;
    const hasCause = ({ entry, replica }: Listener) =>
      touched.some((at) => at === entry || replica.startsWith(`server-${at} `));
    return closed.filter((listener) => !hasCause(listener)).map(describeListener);
  }

  #open(entry: number): void {
    const options = { servername: DOMAIN, headers: { host: DOMAIN }, rejectUnauthorized: false };
    const socket = new WebSocket(`wss://${this.#site.hosts.address(entry)}/`, options);
    const listener = { socket, entry, replica: "", heardAt: 0 };
    this.#listeners.push(listener);
    socket.on("error", () => undefined);
    socket.on("message", (data) => {
      listener.replica = String(data);
      listener.heardAt = performance.now();
    });
  }
}

function isOpen({ socket }: Listener): boolean {
  return socket.readyState !== WebSocket.CLOSED;
}

function describeListener({ entry, replica }: Listener): string {
  return `through server-${entry} to ${replica}`;
}
