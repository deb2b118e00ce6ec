/** Sends requests at a steady rate to a published port, round-robin, and records the results. */
import { request as httpRequest } from "node:http";
import { pause } from "../../support/wait.ts";

export interface LoadOptions {
  readonly port: number;
  readonly perSecond: number;
  /** Returns the addresses of the live nodes. Called before each request. */
  readonly addresses: () => readonly string[];
}

export interface SentRequest {
  readonly address: string;
  /** Start and end times, from `performance.now()`. */
  readonly from: number;
  readonly to: number;
  /** The task that answered. */
  readonly taskId: string;
  /** Why the request failed, for example "ECONNRESET" or "status 503". */
  readonly error?: string;
}

/** Opens a new connection for every request, like a first-time visitor. */
export class Load {
  readonly #options: LoadOptions;
  readonly #sent: Promise<SentRequest>[] = [];
  readonly #running: Promise<void>;
  readonly #avoided = new Set<string>();
  #wanted = Number.POSITIVE_INFINITY;

  constructor(options: LoadOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  /** Stops once `count` requests were sent in all, and waits for the last answer. */
  async atLeast(count: number): Promise<readonly SentRequest[]> {
    this.#wanted = Math.max(count, this.#sent.length);
    await this.#running;
    return Promise.all(this.#sent);
  }

  /** Call it before a node's worker is killed: `addresses` learns of that only later. */
  avoid(address: string): void {
    this.#avoided.add(address);
  }

  /** The number of requests sent so far. */
  count(): number {
    return this.#sent.length;
  }

  async #run(): Promise<void> {
    const began = performance.now();
    for (let at = 0; at < this.#wanted; at += 1) {
      const addresses = this.#options.addresses().filter((one) => !this.#avoided.has(one));
      const address = addresses[at % addresses.length];
      if (address !== undefined) this.#sent.push(send(address, this.#options.port));
      // Schedule by absolute time, so that a slow machine does not reduce the rate.
      const due = began + ((at + 1) * 1000) / this.#options.perSecond;
      await pause(Math.max(0, due - performance.now()));
    }
  }
}

/** Sends one request. Never throws. */
export function send(address: string, port: number): Promise<SentRequest> {
  const from = performance.now();
  return new Promise((resolve) => {
    const done = (body: Partial<SentRequest>): void =>
      resolve({ address, from, to: performance.now(), taskId: "", ...body });
    const call = httpRequest(
      { host: address, port, path: "/", agent: false, timeout: 10_000 },
      (response) => {
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (chunk: string) => {
          text += chunk;
        });
        response.on("error", (error) => done({ error: error.message }));
        response.on("end", () => {
          const taskId = /\((\w+)\)/.exec(text)?.[1] ?? "";
          if (response.statusCode === 200) done({ taskId });
          else done({ error: `status ${response.statusCode}` });
        });
      },
    );
    call.on("error", (error) => done({ error: getCode(error) }));
    call.on("timeout", () => call.destroy(new Error("no answer in 10 s")));
    call.end();
  });
}

/** Failed requests, one line each. */
export function failures(sent: readonly SentRequest[]): readonly string[] {
  const first = sent[0]?.from ?? 0;
  return sent
    .filter((request) => request.error !== undefined)
    .map(
      ({ address, from, to, error }) =>
        `${address}: ${error} (sent at ${Math.round(from - first)} ms, ` +
        `ended at ${Math.round(to - first)} ms)`,
    );
}

/** The period during which a process was killed, from `performance.now()`. */
export interface Kill {
  readonly from: number;
  /** Later than `from` if a command did the killing, since a command is slow to start. */
  readonly to: number;
}

/**
 * Drops failed requests that were in flight during the kill; their clients can retry. Refused
 * connections and requests begun after the kill are never excused.
 */
export function withoutCaughtBy(kill: Kill, sent: readonly SentRequest[]): readonly SentRequest[] {
  return sent.filter(
    ({ from, to, error }) =>
      error === undefined || error === "ECONNREFUSED" || from > kill.to || to < kill.from,
  );
}

export function slowest(sent: readonly SentRequest[]): number {
  return Math.round(Math.max(0, ...sent.map(({ from, to }) => to - from)));
}

function getCode(error: Error): string {
  const code: unknown = Reflect.get(error, "code");
  return typeof code === "string" ? code : error.message;
}
