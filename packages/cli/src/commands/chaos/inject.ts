/** Injects one fault, and undoes it however the command ends. */

import { constants } from "node:os";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import { findManagerPid } from "../../local/cluster-file.ts";
import { recordNodeState } from "../../local/fault-record.ts";
import { pauseNode, prepareNodeKill, resumeNode, startNode } from "../../local/nodes.ts";
import {
  listRunningTasks,
  type PreparedKill,
  prepareTaskKill,
  waitForProcessExit,
} from "../../local/processes.ts";
import { listJoinedNodes } from "../local/joined-nodes.ts";
import { setLinkFaults } from "../local/links.ts";
import { callLauncher, loadCluster } from "../local/target-cluster.ts";
import { applyUpdateFlags } from "../service/service.ts";
import { updateSpec } from "../shared/requests.ts";
import { CommandError, orFail, printNotice } from "../shared/target.ts";
import { type PlannedFault } from "./plan.ts";
import type { ChaosCluster } from "./view.ts";

export interface InjectionTarget extends ChaosCluster {
  /** Delays the kill of a task or a node. */
  readonly waitToKill?: (() => Promise<void>) | undefined;
}

interface FaultActions {
  inject(): Promise<unknown>;
  /** Absent if the cluster repairs the fault by itself. */
  undo?(): Promise<unknown>;
}

/** The fault lasts as long as `observe` runs. The `active` ones began before, and end after it. */
export async function withFault<T>(
  cluster: InjectionTarget,
  fault: PlannedFault,
  observe: () => Promise<T>,
  active: readonly PlannedFault[] = [],
): Promise<T> {
  cluster.signal.throwIfAborted();
  const { inject, undo } = createActions(cluster, fault, active);
  try {
    await inject();
    return await observe();
  } finally {
    await undo?.();
  }
}

function createActions(
  { api, stateDir, what, waitToKill }: InjectionTarget,
  fault: PlannedFault,
  active: readonly PlannedFault[],
): FaultActions {
  const { kind, target, tasks } = fault;
  if (kind === "restart") {
    const edit = (service: unknown) => applyUpdateFlags(service, { force: true });
    return { inject: () => updateSpec({ api, kind: "services", name: target, what, edit }) };
  }

  if (kind === "cut-link") {
    const link = { service: fault.service, peer: target };
    return {
      inject: () => setLinkFaults(stateDir, [{ ...link, effect: "hang" }], what),
      undo: () => setLinkFaults(stateDir, [{ ...link, effect: 0 }], "heal the link"),
    };
  }

  const orGone = <T>(found: T | undefined): T => {
    if (found !== undefined) return found;
    throw new CommandError(`Cannot ${what}: ${target} is no longer running\nRun: skein status`);
  };
  const { file } = loadCluster({ stateDir }, what);
  const node = orGone(file.nodes.find(({ name }) => name === (tasks[0]?.node ?? target)));
  const local = { stateDir, node };
  const start = async () => orFail(await startNode(local), `start ${target} again`);
  switch (kind) {
    case "kill-task": {
      const task = findTaskProcess({ stateDir, what }, fault);
      return { inject: () => killInTime(prepareTaskKill(orGone(task)), waitToKill) };
    }
    case "kill-node":
      return { inject: () => killInTime(prepareNodeKill(local), waitToKill), undo: start };
    case "kill-leader": {
      const pid = orGone(findManagerPid(stateDir, target));
      const inject = async () => {
        recordNodeState(stateDir, target, "killed");
        return killProcess(pid, "SIGKILL") && waitForProcessExit([pid]);
      };
      return { inject, undo: start };
    }
    case "freeze-node":
      return {
        inject: async () => orFail(await pauseNode(local), what),
        undo: async () => orFail(resumeNode(local), `resume ${target}`),
      };
    case "cut-node":
      return {
        inject: async () => {
          const joined = await listJoinedNodes(file);
          // A partition replaces the previous one.
          const cut = [...active, fault].flatMap((each) => (each.kind === kind ? each.target : []));
          const rest = [...file.nodes, ...joined].flatMap(({ name }) =>
            cut.includes(name) ? [] : name,
          );
          const groups = [...cut.map((name) => [name]), rest];
          await callLauncher(stateDir, { do: "cut", groups, joined, isolated: cut }, what);
        },
        undo: () => callLauncher(stateDir, { do: "cut", groups: [] }, "heal the network"),
      };
  }
}

async function killInTime(kill: PreparedKill<unknown>, wait?: () => Promise<void>): Promise<void> {
  await wait?.();
  await kill();
}

/** Undefined while the fault's task is starting, and once it has ended. */
export function findTaskProcess(
  { stateDir, what }: Pick<ChaosCluster, "stateDir" | "what">,
  { tasks: [task] }: PlannedFault,
) {
  const node = loadCluster({ stateDir }, what).file.nodes.find(({ name }) => name === task?.node);
  return node && listRunningTasks(stateDir, node).find(({ id }) => id === task?.id);
}

/** Turns signals and a closed output into an abort, so that `finally` blocks still run. */
export async function runInterruptibly(
  run: (signal: AbortSignal) => Promise<void>,
  notice = "Undoing the fault; a rolling restart goes on.",
): Promise<void> {
  const controller = new AbortController();
  const interrupt = (name: NodeJS.Signals): void => {
    if (controller.signal.aborted) return;
    process.exitCode = 128 + constants.signals[name];
    controller.abort();
    printNotice(`Interrupted. ${notice}`);
  };
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"]) process.on(name, interrupt);
  for (const stream of [process.stdout, process.stderr]) {
    stream.removeAllListeners("error").on("error", () => interrupt("SIGPIPE"));
  }

  try {
    await run(controller.signal);
  } catch (error) {
    if (error !== controller.signal.reason) throw error;
  }
}

/** Returns false at the timeout, and throws after an interruption. */
export function pollCluster(
  { signal }: ChaosCluster,
  isDone: () => boolean | Promise<boolean>,
  timeoutMs: number,
  intervalMs = 200,
): Promise<boolean> {
  const attempt = () => {
    signal.throwIfAborted();
    return isDone();
  };
  return pollUntil(attempt, { timeoutMs, intervalMs });
}
