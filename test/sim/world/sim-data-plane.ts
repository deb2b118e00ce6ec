/**
 * The data plane of a simulated node. A task enters the load balancer's rotation shortly after it
 * listens. The node serves the routes that it was given last.
 */

import type { TaskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { DataPlaneChannel } from "@skein/worker/agent/worker";
import type { MessageFromDataPlane, MessageToDataPlane } from "@skein/worker/dataplane/protocol";
import type { SimProcessClock } from "../sim-clock.ts";
import type { SimMachine } from "./sim-engine.ts";

export class SimDataPlane implements DataPlaneChannel {
  readonly #clock: SimProcessClock;
  readonly #machine: SimMachine | undefined;
  #listener: ((message: MessageFromDataPlane) => void) | undefined;
  #routes: readonly ServiceRoute[] = [];
  readonly #tasks = new Set<string>();

  constructor(clock: SimProcessClock, machine?: SimMachine) {
    this.#machine = machine;
    this.#clock = clock;
  }

  /** The routes that this node currently serves. */
  get routes(): readonly ServiceRoute[] {
    return this.#routes;
  }

  onMessage(listener: (message: MessageFromDataPlane) => void): void {
    this.#listener = listener;
  }

  post(message: MessageToDataPlane): void {
    if (message.kind === "routes") this.#routes = message.routes;
    if (message.kind === "task-gone") this.#tasks.delete(message.taskId);
    if (message.kind !== "task") return;
    const { taskId, draining } = message.task;
    const report = { kind: "draining", taskId, awaitsRequests: false } as const;
    if (draining) this.#clock.deliver(10, () => this.#listener?.(report));
    if (this.#tasks.has(taskId)) return;
    this.#tasks.add(taskId);
    this.#clock.deliver(10, () => this.#probe(taskId));
  }

  #probe(taskId: TaskId): void {
    if (!this.#tasks.has(taskId)) return;
    if (this.#machine?.processes.get(taskId)?.isClosed)
      this.#clock.deliver(100, () => this.#probe(taskId));
    else this.#listener?.({ kind: "in-rotation", taskId });
  }
}
