/** Closed-loop HTTP load: each connection sends its next request when the last is answered. */
import { Agent, request } from "node:http";
import { median, roundFigure } from "./statistics.ts";

export interface LoadOptions {
  readonly connections: number;
  readonly durationMs: number;
  /** Where each connection goes; "/path" is a unix socket, "host:port" is TCP. */
  readonly targets: readonly string[];
  readonly path: string;
  /** The body of request number `n`; absent: a GET. */
  readonly body?: (n: number) => string;
}

export interface LoadResult {
  readonly perSecond: number;
  readonly p50: number;
  readonly p99: number;
  readonly errors: number;
}

export async function runLoad(options: LoadOptions): Promise<LoadResult> {
  const latencies: number[] = [];
  let next = 0;
  let errors = 0;
  const begin = performance.now();
  const end = begin + options.durationMs;
  const agents = Array.from(
    { length: options.connections },
    () => new Agent({ keepAlive: true, maxSockets: 1 }),
  );
  const worker = async (agent: Agent, at: number): Promise<void> => {
    const target = options.targets[at % options.targets.length] ?? "";
    const sendOnce = async (method: string, path: string, body?: string): Promise<void> => {
      const since = performance.now();
      const status = await sendRequest(agent, target, { method, path, body });
      if (status >= 200 && status < 300) latencies.push(performance.now() - since);
      else errors += 1;
    };
    while (performance.now() < end) {
      next += 1;
      const n = next;
      await sendOnce(options.body === undefined ? "GET" : "POST", options.path, options.body?.(n));
    }
  };
  await Promise.all(agents.map(worker));
  const seconds = (performance.now() - begin) / 1000;
  for (const agent of agents) agent.destroy();
  latencies.sort((a, b) => a - b);
  const at = (share: number): number =>
    Number((latencies[Math.floor(share * (latencies.length - 1))] ?? Number.NaN).toFixed(2));
  return { perSecond: Math.round(latencies.length / seconds), p50: at(0.5), p99: at(0.99), errors };
}

export interface LoadSummary extends Omit<LoadResult, "perSecond"> {
  readonly rates: readonly number[];
}

/** The rate of each round, the medians of their latencies, and the sum of their errors. */
export function summarizeLoads(rounds: readonly LoadResult[]): LoadSummary {
  return {
    rates: rounds.map(({ perSecond }) => perSecond),
    p50: roundFigure(median(rounds.map(({ p50 }) => p50))),
    p99: roundFigure(median(rounds.map(({ p99 }) => p99))),
    errors: rounds.reduce((sum, { errors }) => sum + errors, 0),
  };
}

export interface HttpCall {
  readonly method: string;
  readonly path: string;
  readonly body: string | undefined;
}

/** Resolves to the status, or to 0 if there was no complete response. */
export function sendRequest(
  agent: Agent,
  target: string,
  { method, path, body }: HttpCall,
  signal?: AbortSignal,
): Promise<number> {
  const [host = "", port = ""] = target.split(":");
  const where = target.startsWith("/") ? { socketPath: target } : { host, port: Number(port) };
  const headers =
    body === undefined
      ? {}
      : { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
  return new Promise((resolve) => {
    const call = request({ ...where, agent, path, method, headers, signal }, (response) => {
      response.resume();
      response.on("end", () => resolve(response.statusCode ?? 0));
      response.on("error", () => resolve(0));
    });
    call.on("error", () => resolve(0));
    call.end(body);
  });
}
