/**
 * GET /containers/{id}/stats: the resource usage of a task's processes, read from /proc. The CPU
 * time of an exited process moves to its parent's child times, so the total does not fall.
 */

import { readlinkSync } from "node:fs";
import type { ServerResponse } from "node:http";
import os from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { JSON_CONTENT_TYPE } from "@skein/common/api/api-version";
import { containerId, containerName } from "@skein/common/api/container";
import { isTruthyParameter } from "@skein/common/api/query";
import { GO_ZERO_TIME } from "@skein/common/api/time";
import type { TaskId } from "@skein/common/ids";
import { PROC_TICK_MS, parseProcessStat } from "@skein/common/proc-stat";
import { json, type Reply, streamReply } from "@skein/common/system/http/reply";
import { hasQueryFlag, type RouteRequest } from "@skein/common/system/http/router";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { systemClock } from "@skein/common/system/system-clock";
import { untilTickMs } from "@skein/common/time";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { getContainer, isRunning, requireContainer } from "./lookup.ts";

/** Sampling interval of `stats`, as in Docker. */
const STATS_PERIOD_MS = 1000;

const clock = systemClock();

interface Sample {
  readonly at: string;
  readonly user: number;
  readonly kernel: number;
  readonly system: number;
  readonly memoryBytes: number;
  readonly processes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  /** Undefined if the container shares its node's network. */
  readonly networks: object | undefined;
}

export async function serveContainerStats(
  deps: ContainerDeps,
  request: RouteRequest,
): Promise<Reply> {
  const container = requireContainer(deps, request.subject);
  if (isTruthyParameter(request.query.get("stream") ?? "1")) {
    return streamReply(JSON_CONTENT_TYPE, (response) => follow(deps, response, container.taskId));
  }
  const oneShot = hasQueryFlag(request, "one-shot");
  const before =
    oneShot || !isRunning(container) ? undefined : await sampleContainer(deps, container);
  if (before !== undefined) await sleep(STATS_PERIOD_MS);
  const now = isRunning(container) ? await sampleContainer(deps, container) : undefined;
  return json(toEngine(container, now, before));
}

/** Writes a line each period until the client or the task is gone. A slow reader misses lines. */
async function follow(
  deps: ContainerDeps,
  response: ServerResponse,
  taskId: TaskId,
): Promise<void> {
  let before: Sample | undefined;
  for (;;) {
    const container = getContainer(deps, taskId);
    if (container === undefined || response.destroyed) break;
    const now = isRunning(container) ? await sampleContainer(deps, container) : undefined;
    if (response.writableLength === 0) {
      response.write(`${JSON.stringify(toEngine(container, now, before))}\n`);
    }
    before = now;
    await sleep(untilNextSampleMs());
  }
  response.end();
}

/** All streams sample at the same ticks, and so share one scan of the machine's processes. */
function untilNextSampleMs(): number {
  const pauseMs = untilTickMs(clock.now(), STATS_PERIOD_MS);
  // CPU times have steps of 10 ms, so a short period would give a wrong rate.
  return pauseMs < STATS_PERIOD_MS / 2 ? pauseMs + STATS_PERIOD_MS : pauseMs;
}

export async function sampleContainer(
  deps: ContainerDeps,
  container: LocalContainer,
): Promise<Sample> {
  const members = await deps.engine.members(container.taskId);
  const sum = { user: 0, kernel: 0, memoryBytes: 0, readBytes: 0, writtenBytes: 0 };
  for (const { pid } of members) {
    const { cpuMs = 0, kernelMs = 0 } =
      parseProcessStat(readProcOrEmpty(`/proc/${pid}/stat`)) ?? {};
    sum.user += (cpuMs - kernelMs) * 1e6;
    sum.kernel += kernelMs * 1e6;
    sum.memoryBytes += numberIn(`/proc/${pid}/status`, /^VmRSS:\s+(\d+)/m) * 1024;
    sum.readBytes += numberIn(`/proc/${pid}/io`, /^read_bytes: (\d+)/m);
    sum.writtenBytes += numberIn(`/proc/${pid}/io`, /^write_bytes: (\d+)/m);
  }
  const at = new Date().toISOString();
  const inside = members.find(({ pid }) => hasOwnNetwork(pid));
  const networks = inside && parseNetworkStats(readProcOrEmpty(`/proc/${inside.pid}/net/dev`));
  return { at, ...sum, system: systemNanoseconds(), processes: members.length, networks };
}

function hasOwnNetwork(pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync("/proc/self/ns/net");
  } catch {
    return false;
  }
}

function systemNanoseconds(): number {
  const [, line = ""] = /^cpu +([\d ]+)/m.exec(readProcOrEmpty("/proc/stat")) ?? [];
  // Docker leaves out the eighth column, stolen time.
  const ticks = line.split(" ").slice(0, 7).map(Number);
  return ticks.reduce((sum, tick) => sum + tick, 0) * PROC_TICK_MS * 1e6;
}

function numberIn(path: string, pattern: RegExp): number {
  return Number(pattern.exec(readProcOrEmpty(path))?.[1] ?? 0);
}

function toEngine(
  container: LocalContainer,
  now: Sample | undefined,
  before: Sample | undefined,
): object {
  const limit = container.spec.limitMemoryBytes ?? os.totalmem();
  return {
    read: now?.at ?? GO_ZERO_TIME,
    preread: before?.at ?? GO_ZERO_TIME,
    pids_stats: now === undefined ? {} : { current: now.processes },
    blkio_stats: blockStats(now),
    num_procs: 0,
    storage_stats: {},
    cpu_stats: cpuStats(now),
    precpu_stats: cpuStats(before),
    memory_stats: now === undefined ? {} : { usage: now.memoryBytes, stats: {}, limit },
    name: `/${containerName(container)}`,
    id: containerId(container.taskId),
    ...(now?.networks && { networks: now.networks }),
  };
}

function cpuStats(sample: Sample | undefined): object {
  const throttling = { periods: 0, throttled_periods: 0, throttled_time: 0 };
  const { user = 0, kernel = 0 } = sample ?? {};
  return {
    cpu_usage: {
      total_usage: user + kernel,
      usage_in_kernelmode: kernel,
      usage_in_usermode: user,
    },
    ...(sample === undefined
      ? {}
      : { system_cpu_usage: sample.system, online_cpus: os.cpus().length }),
    throttling_data: throttling,
  };
}

function blockStats(sample: Sample | undefined): object {
  const entry = (op: string, value: number): object => ({ major: 0, minor: 0, op, value });
  const bytes =
    sample === undefined
      ? null
      : [entry("read", sample.readBytes), entry("write", sample.writtenBytes)];
  return {
    io_service_bytes_recursive: bytes,
    io_serviced_recursive: null,
    io_queue_recursive: null,
    io_service_time_recursive: null,
    io_wait_time_recursive: null,
    io_merged_recursive: null,
    io_time_recursive: null,
    sectors_recursive: null,
  };
}

type NetworkStats = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** `table` is /proc/PID/net/dev: eight columns for receiving, then eight for sending. */
function parseNetworkStats(table: string): NetworkStats {
  const rows = [...table.matchAll(/^ *([^\s:]+):([\d ]+)$/gm)].filter(([, name]) => name !== "lo");
  return Object.fromEntries(
    rows.map(([, name, numbers = ""]) => {
      const columns = numbers.trim().split(/ +/).map(Number);
      return [name, { ...direction("rx", columns), ...direction("tx", columns.slice(8)) }];
    }),
  );
}

function direction(prefix: string, [bytes, packets, errors, dropped]: readonly number[]) {
  return {
    [`${prefix}_bytes`]: bytes,
    [`${prefix}_packets`]: packets,
    [`${prefix}_errors`]: errors,
    [`${prefix}_dropped`]: dropped,
  };
}
