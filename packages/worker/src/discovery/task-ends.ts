/**
 * Decides when a task with a network of its own is known to have ended, so that this node ends its
 * flows (docs/internals/overlay.md). The evidence is the list that the task's node gossips.
 *
 * Invariants:
 * F1. A task has ended only if its node's complete list no longer has it, or its node was removed.
 *     Health, rotation, draining and a node's silence end nothing.
 * F2. The one exception is a task that the leader has withdrawn and whose node is silent. It would
 *     be stopped if the node returned. Its TCP connections get REPLACED_TASK_RESET_MS.
 * F3. An address that a running task has is never reported as ended.
 */
import type { NodeId, TaskId } from "@skein/common/ids";
import { deriveIpv6Address } from "@skein/common/ipv6";
import { hasPublishedPorts, type ServiceRoute } from "@skein/common/model/routes";
import type { EndedFlows, FlowTarget, TaskRun } from "../dataplane/protocol.ts";
import { ENDED_ADDRESS_MS, KERNEL_LINGER_MS, REPLACED_TASK_RESET_MS } from "./limits.ts";

export interface ClusterEvidence {
  /** The newest routes from the leader, before gossip adjusts them. */
  readonly routes: readonly ServiceRoute[];
  readonly getNodeState: (node: NodeId) => "responds" | "silent" | "removed";
}

interface KnownTask {
  /** The start of the agent that listed it last. */
  epoch: number;
  run: TaskRun;
  /** From the last routes that listed the task. Absent if none has, for they may be older. */
  service?: ListedTask["service"] | undefined;
  end?: TaskEnd | undefined;
}

interface TaskEnd {
  /** False: F2, which holds only while the node is silent. */
  readonly isCertain: boolean;
  readonly resetAt: number;
  isReset: boolean;
}

interface ListedTask {
  readonly addresses: readonly string[];
  readonly service: Omit<FlowTarget, "addresses">;
}

export class TaskEnds {
  /** By node, so that no node speaks for the tasks of another. */
  readonly #nodes = new Map<NodeId, Map<TaskId, KnownTask>>();
  readonly #restarted = new Set<KnownTask>();
  #reported = JSON.stringify([[], []]);

  /** Takes a node's complete list. */
  observe(now: number, nodeId: NodeId, epoch: number, runs: ReadonlyMap<TaskId, TaskRun>): void {
    const tasks = this.#nodes.get(nodeId) ?? new Map<TaskId, KnownTask>();
    for (const [taskId, task] of tasks) {
      if (runs.has(taskId)) continue;
      // The task's namespace lingers and sends what is queued. A new agent has removed it.
      becomeEnded(task, task.epoch === epoch ? now + KERNEL_LINGER_MS : now);
    }
    for (const [taskId, run] of runs) {
      const task = tasks.get(taskId) ?? { epoch, run };
      tasks.set(taskId, task);
      if (task.run.run !== run.run || task.end?.isCertain === true) {
        this.#restarted.add(task);
        task.end = undefined;
      }
      task.epoch = epoch;
      // A new agent learns the addresses of an adopted task a little later.
      task.run = run.addresses.length > 0 ? run : { ...run, addresses: task.run.addresses };
    }
    if (tasks.size > 0) this.#nodes.set(nodeId, tasks);
  }

  /** Undefined if there is nothing new to do. */
  decide(now: number, { routes, getNodeState }: ClusterEvidence): EndedFlows | undefined {
    if (this.#nodes.size === 0) return undefined;
    const listed = listRoutedTasks(routes);
    const ended: KnownTask[] = [];
    const held = new Set<string>();
    for (const [nodeId, tasks] of this.#nodes) {
      const state = getNodeState(nodeId);
      for (const [taskId, task] of tasks) {
        const row = listed.get(`${nodeId} ${taskId}`);
        listed.delete(`${nodeId} ${taskId}`);
        task.service = row?.service ?? task.service;
        const isWithdrawn = row === undefined && task.service !== undefined;
        if (state === "removed") becomeEnded(task, now);
        else applySilence(now, task, state === "silent" && isWithdrawn);
        if (task.end === undefined) for (const address of task.run.addresses) held.add(address);
        else if (now < task.end.resetAt + ENDED_ADDRESS_MS) ended.push(task);
        else tasks.delete(taskId);
      }
      if (tasks.size === 0) this.#nodes.delete(nodeId);
    }
    // The remaining rows are tasks that have not started, or whose nodes gossip no list.
    for (const { addresses } of listed.values()) for (const address of addresses) held.add(address);
    return this.#report(now, ended, held);
  }

  /** When `decide` must be called, if nothing else changes. */
  wakeAt(): number | undefined {
    let first: number | undefined;
    for (const tasks of this.#nodes.values()) {
      for (const { end } of tasks.values()) {
        if (end === undefined) continue;
        const at = end.isReset ? end.resetAt + ENDED_ADDRESS_MS : end.resetAt;
        first = Math.min(first ?? at, at);
      }
    }
    return first;
  }

  #report(
    now: number,
    ended: readonly KnownTask[],
    held: ReadonlySet<string>,
  ): EndedFlows | undefined {
    const listFree = ({ run }: KnownTask) => run.addresses.filter((each) => !held.has(each)); // F3
    const listAll = (tasks: readonly KnownTask[]) => [...new Set(tasks.flatMap(listFree))].sort();
    const due = ended.filter(({ end }) => end !== undefined && end.resetAt <= now);
    const newlyDue = due.filter(({ end }) => end?.isReset === false);
    for (const { end } of newlyDue) if (end !== undefined) end.isReset = true;
    const toTarget = ({ run, service }: KnownTask) => ({
      addresses: run.addresses,
      vips: [],
      isPublished: false,
      ...service,
    });
    const restarted = [...this.#restarted].map(toTarget);
    this.#restarted.clear();
    const [udp, tcp] = [listAll(ended), listAll(due)];
    const text = JSON.stringify([udp, tcp]);
    if (text === this.#reported && newlyDue.length + restarted.length === 0) return undefined;
    this.#reported = text;
    return { udp, tcp, ended: newlyDue.map(toTarget), restarted };
  }
}

function becomeEnded(task: KnownTask, resetAt: number): void {
  const { end } = task;
  if (end?.isCertain === true) return;
  task.end =
    end !== undefined && end.resetAt <= resetAt
      ? { ...end, isCertain: true }
      : { isCertain: true, resetAt, isReset: false };
}

/** F2. */
function applySilence(now: number, task: KnownTask, isAbandoned: boolean): void {
  if (task.end?.isCertain === true) return;
  if (!isAbandoned) task.end = undefined;
  else task.end ??= { isCertain: false, resetAt: now + REPLACED_TASK_RESET_MS, isReset: false };
}

/** The tasks that the leader wants, by node and task. */
function listRoutedTasks(routes: readonly ServiceRoute[]): Map<string, ListedTask> {
  const listed = new Map<string, ListedTask>();
  for (const route of routes) {
    const { names, backends, expected = [], suspects = [] } = route;
    const attachments = names?.attachments ?? [];
    const inBothFamilies = (networkId: string, address: string): readonly string[] => {
      const network = attachments.find((each) => each.networkId === networkId);
      const ipv6 = deriveIpv6Address(network ?? {}, address);
      return ipv6 === undefined ? [address] : [address, ipv6];
    };
    const vips = attachments.flatMap(({ networkId, vip }) =>
      vip === undefined ? [] : inBothFamilies(networkId, vip),
    );
    const isPublished = hasPublishedPorts(route);
    for (const task of [...backends, ...expected, ...suspects]) {
      const key = `${task.nodeId} ${task.taskId}`;
      // A task with host-mode ports is in a second route.
      const other = listed.get(key);
      const own = (task.networks ?? []).flatMap((on) => inBothFamilies(on.networkId, on.address));
      listed.set(key, {
        addresses: [task.address, ...own, ...(other?.addresses ?? [])],
        service: {
          vips: [...vips, ...(other?.service.vips ?? [])],
          isPublished: isPublished || other?.service.isPublished === true,
        },
      });
    }
  }
  return listed;
}
