/**
 * Checks the leader's result of each rollout against what the machines ran. The oracle shares no
 * code with the manager: it knows the user's last request, and every process that was started.
 */
import { assert } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { getRollout } from "@skein/manager/leader/orchestrator/rollout";
import type { ClusterView } from "@skein/manager/store/view";
import type { SimTaskProcess } from "./sim-engine.ts";
import type { SimNode } from "./sim-node.ts";
import type { World } from "./world.ts";

const POLL_MS = 20;
/** The one constraint that the oracle understands. */
export const NOT_FIRST_WORKER = "node.hostname!=worker-1";

interface Started {
  readonly process: SimTaskProcess;
  readonly node: SimNode;
}

export class RolloutChecks {
  /** The states in which each mode was seen at rest: "global failed". */
  readonly results = new Set<string>();
  readonly #world: World;
  readonly #started = new Map<TaskId, Started>();
  /** The last request for each service. Absent while one is being written. */
  readonly #requested = new Map<string, ServiceSpec>();

  constructor(world: World) {
    this.#world = world;
    this.#poll();
  }

  recordStart(node: SimNode, taskId: TaskId): void {
    const process = node.machine.processes.get(taskId);
    if (process !== undefined) this.#started.set(taskId, { process, node });
  }

  request(spec: ServiceSpec, write: () => void): void {
    this.#requested.delete(spec.name);
    write();
    this.#requested.set(spec.name, spec);
    // The controllers have not reacted yet, so the old tasks still look as if all were well.
    this.#check();
  }

  /** Call it when no fault is active and the cluster has stopped acting. */
  checkAtRest(): void {
    for (const { view, service, spec, state } of this.#listRollouts()) {
      const lack = this.#findLack(view, service, spec, true) ?? findStoppedUpdate(service, spec);
      const expected = lack === undefined ? "complete" : "failed";
      assert(
        state === expected,
        () => `${spec.name} is ${state} at rest, not ${expected}: ${lack}`,
      );
      const mode = spec.update?.order === "blue-green" ? "blue-green" : spec.mode.kind;
      this.results.add(`${mode} ${state}`).add(service.updateStatus?.state ?? "no update");
    }
  }

  #poll(): void {
    this.#check();
    this.#world.clock.after(POLL_MS, () => this.#poll());
  }

  #check(): void {
    for (const { view, service, spec, state } of this.#listRollouts()) {
      const stopped = findStoppedUpdate(service, spec);
      assert(!stopped || state === "failed", () => `${spec.name} is ${state}, but ${stopped}`);
      if (state !== "complete") continue;
      const lack = this.#findLack(view, service, spec, false);
      assert(lack === undefined, () => `${spec.name} is complete, but ${lack}`);
    }
  }

  #listRollouts() {
    const manager = this.#world.leader()?.liveManager;
    if (manager === undefined) return [];
    const { view } = manager;
    return [...this.#requested.values()].flatMap((spec) => {
      const service = view.serviceByName(spec.name);
      if (service === undefined) return [];
      return { view, service, spec, state: getRollout(view, service, manager.storeNow()).state };
    });
  }

  /**
   * Says what is missing of the requested state. During faults, the leader may not have heard yet
   * that a process has ended. So only at rest must the process be alive.
   */
  #findLack(view: ClusterView, service: Service, spec: ServiceSpec, isAtRest: boolean) {
    const { mode, task } = spec;
    const isJob = mode.kind.endsWith("job");
    const fits = (name: string) => name !== "worker-1" || task.constraints.length === 0;
    const hosts = view.slotsOfService(service.id).flatMap(({ taskId }) => {
      const started = taskId && this.#started.get(taskId);
      if (!started || `V=${started.process.spec.env["V"]}` !== task.process.env[0]) return [];
      const { state, exitCode } = started.process;
      const mayEnd = isJob || task.restart?.condition === "none";
      if (mayEnd && state === "exited" && exitCode === 0) return started.node.name;
      if (isJob) return [];
      const isAlive = isAtRest ? state === "running" : isReportedServing(view, service, taskId);
      return isAlive && fits(started.node.name) ? started.node.name : [];
    });
    if (mode.kind === "replicated" || mode.kind === "replicated-job") {
      const wanted = mode.kind === "replicated" ? mode.replicas : mode.completions;
      return hosts.length === wanted ? undefined : `${hosts.length} of ${wanted} slots have it`;
    }
    const bare = this.#world.workers
      .filter(
        ({ name, config }) => fits(name) && view.nodes.get(config.nodeId)?.status.state === "ready",
      )
      .find(({ name }) => !hosts.includes(name));
    return bare && `${bare.name} lacks it`;
  }
}

function isReportedServing(view: ClusterView, { traffic }: Service, id: TaskId): boolean {
  const task = view.tasks.get(id);
  if (task?.status.state !== "running" || task.status.inRotation !== true) return false;
  return traffic === undefined || traffic.taskIndex === task.taskIndex;
}

/** The user never rolls back here, so any rollback is the cluster's. */
function findStoppedUpdate(service: Service, spec: ServiceSpec): string | undefined {
  const state = service.updateStatus?.state;
  if (state?.endsWith("paused") || state?.startsWith("rollback")) return `its update is ${state}`;
  return service.spec.task.process.env[0] === spec.task.process.env[0]
    ? undefined
    : "it was undone";
}
