/**
 * Tells the launcher of a local cluster which replicas run on this node, for their own addresses.
 * It follows the agent's messages to the data plane, so it needs no manager.
 *
 * Invariant: a task is reported while it runs, does not drain and has a published TCP port. Only
 * changes are sent.
 */
import type { TaskId } from "@skein/common/ids";
import { HTTP_PORT, HTTPS_PORT } from "@skein/common/model/domain";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { MessageToLauncher, ReplicaTask } from "@skein/common/wire/local-messages";
import { listRoutedPorts } from "../dataplane/loopback-ports.ts";
import type { LocalTask, MessageToDataPlane } from "../dataplane/protocol.ts";

export class ReplicaReports {
  readonly #tasks = new Map<TaskId, LocalTask>();
  /** The JSON of each task's last report. */
  readonly #reported = new Map<TaskId, string>();
  /** Published TCP ports by the ID of their service, or of their task if they are in host mode. */
  #ports: ReadonlyMap<string, readonly number[]> = new Map();
  #serving: ReadonlySet<TaskId> = new Set();

  record(message: MessageToDataPlane): readonly MessageToLauncher[] {
    if (message.kind === "task") {
      this.#tasks.set(message.task.taskId, message.task);
      return this.#report(message.task.taskId);
    }
    if (message.kind === "task-gone") {
      this.#tasks.delete(message.taskId);
      return this.#report(message.taskId);
    }
    if (message.kind !== "routes") return [];

    const { routes } = message;
    this.#ports = new Map(routes.map((route) => [getOwnerId(route), listTcpPorts(route)]));
    this.#serving = new Set(routes.flatMap(({ backends }) => backends.map(({ taskId }) => taskId)));
    return [...this.#tasks.keys()].flatMap((taskId) => this.#report(taskId));
  }

  #report(taskId: TaskId): readonly MessageToLauncher[] {
    const task = this.#describe(taskId);
    const json = task && JSON.stringify(task);
    if (json === this.#reported.get(taskId)) return [];
    if (json === undefined) this.#reported.delete(taskId);
    else this.#reported.set(taskId, json);
    return [{ kind: "replica", taskId, ...(task && { task }) }];
  }

  #describe(taskId: TaskId): ReplicaTask | undefined {
    const task = this.#tasks.get(taskId);
    if (task?.serviceId === undefined || task.draining) return undefined;
    const ports = [task.serviceId, taskId].flatMap((owner) => this.#ports.get(owner) ?? []);
    if (ports.length === 0) return undefined;
    return { name: task.name, ports, isServing: this.#serving.has(taskId) };
  }
}

function getOwnerId({ serviceId, hostMode, backends }: ServiceRoute): string {
  return (hostMode && backends[0]?.taskId) ?? serviceId;
}

function listTcpPorts(route: ServiceRoute): readonly number[] {
  const ports = listRoutedPorts(route, "tcp").map(({ publishedPort }) => publishedPort);
  return route.domain === undefined ? ports : [...ports, HTTP_PORT, HTTPS_PORT];
}
