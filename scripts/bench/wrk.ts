/** wrk as the client, and the processor time that a proxy spends meanwhile. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { IngressRoute } from "./ingress-routes.ts";
import { readCpuMicroseconds } from "./usage.ts";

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
  const before = readCpuMicroseconds(...route.pids);
  const { stdout } = await promisify(execFile)("wrk", wrkArguments(url, how));
  const spentMs = (readCpuMicroseconds(...route.pids) - before) / 1000;
  const failed = failures(stdout);
  if (failed !== "" && how.keepAlive) throw new Error(`${route.name}: ${failed}`);
  return parseWrkOutput(stdout, spentMs);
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
function failures(output: string): string {
  return (output.match(/Non-2xx[^\n]*|Socket errors[^\n]*/g) ?? []).join(", ");
}

function milliseconds(found: RegExpExecArray | null): number {
  const factor = { us: 0.001, ms: 1, s: 1000 }[found?.[2] ?? "ms"] ?? 1;
  return Number(found?.[1] ?? Number.NaN) * factor;
}
