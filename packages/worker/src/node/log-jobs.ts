/**
 * Starts the log jobs: trims and forwards each task's output as its service specifies, and copies
 * the newest output to managers. Returns a function that stops them.
 */

import { join } from "node:path";
import type { TaskId } from "@skein/common/ids";
import type { Network } from "@skein/common/io/network";
import { getLogRetentionBytes } from "@skein/common/model/log-options";
import { toDialAddress } from "@skein/common/relay/own-address";
import { readSettledWall } from "@skein/common/system/system-clock";
import type { AgentTask } from "../agent/task.ts";
import type { Worker } from "../agent/worker.ts";
import { ACCESS_LOG_DIRECTORY, type OutputStreamName, TASKS_DIRECTORY } from "../logs/log-files.ts";
import { AccessLogSweeper } from "../logs/shell/access-sweeper.ts";
import type { LogShipperTask } from "../logs/shell/log-replica.ts";
import { LogShipper } from "../logs/shell/log-shipper.ts";
import { LogTrimmer, type LogTrimmerTask } from "../logs/shell/log-trimmer.ts";
import { fetchServiceIds } from "../logs/shell/service-ids.ts";
import { SyslogForwarder } from "../logs/shell/syslog-forwarder.ts";
import type { NodeContext } from "./context.ts";

export function startLogMaintenance(
  { stateDir, config, own, clock, log, metrics, events, status }: NodeContext,
  network: Pick<Network, "dial">,
  worker: Worker,
): () => void {
  const deps = {
    log,
    metrics,
    directory: join(stateDir, TASKS_DIRECTORY),
    knownSize: (task: string, stream: OutputStreamName) =>
      worker.tailer.marks(task as TaskId, stream)?.end(),
  };
  const trimmer = new LogTrimmer({
    ...deps,
    tasks: () =>
      worker
        .tasks()
        .filter((task) => !task.isTerminal())
        .map((task) => toRetention(task)),
  });
  trimmer.start();
  const forwarder = new SyslogForwarder({
    directory: deps.directory,
    host: config.name,
    log,
    // In a rehearsal, the output waits in its files.
    tasks: () =>
      status.isConfined ? [] : worker.tasks().flatMap((task) => task.assignment() ?? []),
    hasEnded: (id) => worker.task(id)?.isTerminal() === true,
    readLogs: (request, reader) => worker.readLogs(request, reader),
  });
  forwarder.reconcile();
  worker.watchTasks(() => forwarder.reconcile());
  events.on("trusted", () => forwarder.reconcile());
  const handover = new LogShipper({
    ...deps,
    network,
    clock,
    tasks: () => worker.tasks().flatMap((task) => toLogCopy(task)),
    managers: () => worker.info().managers.map((at) => toDialAddress(own, at)),
  });
  handover.start();
  worker.watchTasks((id) => handover.changed(worker.task(id)?.isTerminal() === true));
  return () => {
    trimmer.close();
    forwarder.close();
    handover.close();
  };
}

export function startAccessLogSweeper(
  { stateDir, own, clock, log }: NodeContext,
  network: Pick<Network, "dial">,
  worker: Worker,
): AccessLogSweeper {
  const managers = () => worker.info().managers.map((at) => toDialAddress(own, at));
  const sweeper = new AccessLogSweeper({
    directory: join(stateDir, ACCESS_LOG_DIRECTORY),
    clock,
    settledWall: readSettledWall,
    log,
    fetchIds: (names) => fetchServiceIds({ network, clock, managers }, names),
  });
  sweeper.start();
  return sweeper;
}

/** With the log driver "none", no output is copied to managers. */
function toLogCopy(task: AgentTask): readonly LogShipperTask[] {
  const isCopied = task.assignment() !== undefined && task.assignment()?.spec.log?.name !== "none";
  return isCopied ? [{ ...toRetention(task), taskId: task.taskId, isOver: task.isTerminal() }] : [];
}

function toRetention(task: AgentTask): LogTrimmerTask {
  const { taskId } = task;
  const keepBytes = getLogRetentionBytes(task.assignment()?.spec.log?.options ?? {});
  return keepBytes === undefined ? { taskId } : { taskId, keepBytes };
}
