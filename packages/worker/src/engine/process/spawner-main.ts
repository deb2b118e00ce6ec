/**
 * The spawner is a small process that starts tasks for the agent. A spawn copies the parent's page
 * tables and blocks its thread until the new program is loaded. That takes 1 ms here; at the
 * agent's size it takes 4 ms on a quiet machine and 50 ms on a busy one. An agent that started many
 * tasks itself would miss heartbeats and be declared dead.
 *
 * The spawner exits with its agent. Tasks outlive both.
 */
import type { ChildProcess } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { systemClock } from "@skein/common/system/system-clock";
import { runHealthCheck } from "../health-check.ts";
import { lowerCpuPriority } from "../limits/priority.ts";
import { TaskFiles } from "../task-files.ts";
import { describeSystemError } from "./resolve.ts";
import type { MessageFromSpawner, MessageToSpawner, SpawnRequest } from "./spawner.ts";
import { readStartPhase } from "./stat.ts";
import { releaseWrapperShell, spawnWrapperShell } from "./wrapper.ts";

/** Shortest pause between checks that a program has finished starting. */
const START_POLL_MS_MIN = 3;
/** Longest pause between checks that a program has finished starting. */
const START_POLL_MS_MAX = 25;
/** A program that waits this long for a disk, or for its own CPU limit, counts as started. */
const START_BLOCKED_MS_MAX = 5000;
/** A program counts as started after this long in any case: a busy machine may starve it. */
const START_SETTLED_MS_MAX = 30_000;

const clock = systemClock();
/** Wrappers that wait to be released. */
const waiting = new Map<TaskId, { readonly child: ChildProcess; readonly isCpuLimited: boolean }>();

process.on("message", (message: MessageToSpawner) => {
  switch (message.kind) {
    case "ping":
      return send({ kind: "pong" });
    case "spawn":
      return spawn(message.request);
    case "release":
      return releaseTask(message.taskId, message.go);
    case "check":
      return void runHealthCheck(message.spec, clock, message.entrance).then((result) =>
        send({ kind: "checked", id: message.id, result }),
      );
  }
});
// The agent died or closed the channel. Wrappers that still wait then read EOF and exit.
process.on("disconnect", () => process.exit());
// These signals are meant for the agent, which may still need health checks while it shuts down.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => undefined);

function spawn({ spec, root, wrapper, inherits, hasCpuGroup, isCpuLimited }: SpawnRequest): void {
  const { taskId } = spec;
  const open: number[] = [];
  try {
    const descriptors = new TaskFiles(root).open(spec, wrapper.user);
    open.push(...Object.values(descriptors));
    const inherited = inherits.map((path) => {
      const descriptor = openSync(path, "r");
      open.push(descriptor);
      return descriptor;
    });
    const child = spawnWrapperShell({ ...wrapper, descriptors, inherited });
    if (!hasCpuGroup && child.pid !== undefined) lowerCpuPriority(child.pid);
    watch(taskId, child, isCpuLimited);
  } catch (error) {
    send({ kind: "refused", taskId, error: describeSystemError(error) });
  } finally {
    for (const descriptor of open) closeSync(descriptor);
  }
}

function watch(taskId: TaskId, child: ChildProcess, isCpuLimited: boolean): void {
  child.once("error", (error) =>
    send({ kind: "refused", taskId, error: describeSystemError(error) }),
  );
  const { pid } = child;
  if (pid === undefined) return; // The `error` event follows.
  waiting.set(taskId, { child, isCpuLimited });
  // Even if our child has exited, it is not reaped before this event loop turn ends.
  const { startTime } = must(readProcessStat(pid), `/proc/${pid}/stat of our child`);
  child.once("exit", () => {
    waiting.delete(taskId);
    send({ kind: "ended", taskId });
  });
  send({ kind: "spawned", taskId, pid, startTime });
}

function releaseTask(taskId: TaskId, go: boolean): void {
  const { child, isCpuLimited = false } = waiting.get(taskId) ?? {};
  if (child === undefined) return;
  waiting.delete(taskId);
  releaseWrapperShell(child, go);
  const { pid } = child;
  if (!go || pid === undefined) return;
  void awaitSettled(pid, isCpuLimited).then(() => send({ kind: "settled", taskId }));
}

/**
 * Polls with backoff. A program that waits for a CPU gets much longer than one that waits for a
 * disk: the next start would only slow it further. Under its own CPU limit, it proves no overload.
 */
async function awaitSettled(pid: number, isCpuLimited: boolean): Promise<void> {
  const since = clock.now();
  for (let blockedMs = 0; blockedMs < START_BLOCKED_MS_MAX; ) {
    const before = clock.now();
    if (before - since >= START_SETTLED_MS_MAX) return;
    await sleep(Math.min(Math.max((before - since) / 2, START_POLL_MS_MIN), START_POLL_MS_MAX));
    const phase = readStartPhase(pid);
    if (phase === "settled") return;
    if (phase === "blocked" || isCpuLimited) blockedMs += clock.now() - before;
  }
}

/** Send errors are ignored: they mean that the agent is gone, and `disconnect` follows. */
function send(message: MessageFromSpawner): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}
