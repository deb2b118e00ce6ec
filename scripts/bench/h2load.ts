/** h2load as the client, and the CPU time that a proxy spends meanwhile. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { readCpuMicroseconds } from "./usage.ts";

export interface H2loadSample {
  readonly requests: number;
  readonly rate: number;
  /** The CPU time of the processes, per request. */
  readonly cpuMicros: number;
  /** The mean size of a response's body, as it was sent. */
  readonly bodyBytes: number;
}

const SECONDS = 1;
const TIMEOUT_MS = 20_000;

export interface H2loadOptions {
  /** Makes the requests POSTs. */
  readonly bodyFile?: string | undefined;
  readonly connections?: number | undefined;
  /** The open requests of each connection. */
  readonly streams?: number;
  readonly acceptEncoding?: string | undefined;
}

/** Browsers choose this one. Left alone, h2load would get AES-256 from some of the proxies. */
const CIPHER = "--tls13-ciphers=TLS_AES_128_GCM_SHA256";

/** Rejects if a request fails, or HTTP/2 is not used. */
export async function runH2load(
  url: string,
  pids: readonly number[],
  { bodyFile, connections = 8, streams = 4, acceptEncoding }: H2loadOptions = {},
): Promise<H2loadSample> {
  const body = bodyFile === undefined ? [] : ["--data", bodyFile];
  const load = [`--clients=${connections}`, `--max-concurrent-streams=${streams}`, CIPHER];
  const header =
    acceptEncoding === undefined ? [] : [`--header=accept-encoding: ${acceptEncoding}`];
  const args = ["--duration", `${SECONDS}`, ...load, ...body, ...header];
  const before = readCpuMicroseconds(...pids);
  const { stdout } = await promisify(execFile)("h2load", [...args, url], { timeout: TIMEOUT_MS });
  const spent = readCpuMicroseconds(...pids) - before;
  const requests = Number(/(\d+) succeeded, 0 failed, 0 errored, 0 timeout/.exec(stdout)?.[1] ?? 0);
  if (requests === 0 || !stdout.includes("Application protocol: h2")) {
    throw new Error(`Requests to ${url} failed:\n${stdout}`);
  }
  const bodyBytes = Number(/\((\d+)\) data/.exec(stdout)?.[1]) / requests;
  return { requests, rate: requests / SECONDS, cpuMicros: spent / requests, bodyBytes };
}
