/** wrk as the client, and the processor time that a proxy spends meanwhile. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { IngressRoute } from "./ingress-routes.ts";
import { readCpuMicroseconds, readProc } from "./usage.ts";

export interface WrkOptions {
  readonly connections: number;
  readonly seconds: number;
  readonly keepAlive: boolean;
}

export interface WrkSample {
  readonly rate: number;
  /** Milliseconds. */
  readonly p50: number;
  readonly p99: number;
  readonly requests: number;
  /** The proxy's processor time per request. */
  readonly cpuMicros: number;
}

export async function runWrk(route: IngressRoute, how: WrkOptions): Promise<WrkSample> {
  const url = `${route.scheme ?? "http"}://${route.host}:${route.port}/`;
  const urls = [url, route.secondUrl ?? []].flat().slice(0, how.connections);
  const each = { ...how, connections: how.connections / urls.length };
  const before = cpuMillis(route.pids);
  const runs = await Promise.all(
    urls.map((one) => promisify(execFile)("wrk", wrkArguments(one, each))),
  );
  const spent = cpuMillis(route.pids) - before;
  const failed = failures(runs.map(({ stdout }) => stdout).join("\n"));
  if (failed !== "" && how.keepAlive) throw new Error(`${route.name}: ${failed}`);
  return runs.map(({ stdout }) => parseWrkOutput(stdout, spent)).reduce(addSamples);
}

/** Adds two runs that took place at the same time, and so share their processor time. */
function addSamples(a: WrkSample, b: WrkSample): WrkSample {
  const requests = a.requests + b.requests;
  return {
    rate: a.rate + b.rate,
    p50: Math.max(a.p50, b.p50),
    p99: Math.max(a.p99, b.p99),
    requests,
    cpuMicros: (a.cpuMicros * a.requests) / requests,
  };
}

export function wrkArguments(url: string, how: WrkOptions): readonly string[] {
  const close = how.keepAlive ? [] : ["-H", "Connection: close"];
  return ["-t1", `-c${how.connections}`, `-d${how.seconds}`, "--latency", ...close, url];
}

/** Parses wrk's output. `spentMillis` is the processor time used during the run. */
export function parseWrkOutput(output: string, spentMillis: number): WrkSample {
  const number = (pattern: RegExp): number => Number(pattern.exec(output)?.[1] ?? Number.NaN);
  const requests = number(/(\d+) requests in/);
  return {
    rate: number(/Requests\/sec:\s+([\d.]+)/),
    p50: milliseconds(/50%\s+([\d.]+)(us|ms|s)/.exec(output)),
    p99: milliseconds(/99%\s+([\d.]+)(us|ms|s)/.exec(output)),
    requests,
    cpuMicros: (spentMillis * 1000) / requests,
  };
}

/** Returns wrk's lines about failed requests, or "" if none failed. */
export function failures(output: string): string {
  return (output.match(/Non-2xx[^\n]*|Socket errors[^\n]*/g) ?? []).join(", ");
}

function milliseconds(found: RegExpExecArray | null): number {
  const factor = { us: 0.001, ms: 1, s: 1000 }[found?.[2] ?? "ms"] ?? 1;
  return Number(found?.[1] ?? Number.NaN) * factor;
}

/** CPU time of processes and their children, since nginx works in a child. */
function cpuMillis(pids: readonly number[]): number {
  const children = pids.flatMap(
    (pid) => readProc(`${pid}/task/${pid}/children`).match(/\d+/g) ?? [],
  );
  return readCpuMicroseconds(...pids, ...children.map(Number)) / 1000;
}
