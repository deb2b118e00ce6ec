/** A node's ingress for simulated requests, made of the real balancer and the real counters. */
import type { TaskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { Balancer } from "@skein/worker/dataplane/balancer";
import { RequestEvidence } from "@skein/worker/dataplane/http/request-evidence";
import type { SimClock } from "../sim-clock.ts";

export const SHOP_HOST = "shop.example";
const CLIENT_TIMEOUT_MS = 8000;

export interface Visit {
  readonly client: string;
  readonly target: string;
}

/** A task's response. Undefined if it refuses the connection. */
export type SimApp = (
  task: TaskId,
  visit: Visit,
) => { readonly status: number; readonly afterMs: number } | undefined;

export class SimIngress {
  readonly #clock: SimClock;
  readonly #app: SimApp;
  readonly #balancer: Balancer;
  readonly #evidence = new RequestEvidence();
  #routes: readonly ServiceRoute[] = [];

  constructor(clock: SimClock, nodeId: string, app: SimApp) {
    this.#clock = clock;
    this.#app = app;
    this.#balancer = new Balancer(nodeId);
  }

  setRoutes(routes: readonly ServiceRoute[]): void {
    if (routes !== this.#routes) this.#balancer.replace(routes, this.#clock.now());
    this.#routes = routes;
  }

  /** Returns false if the request will fail, or finds no task. */
  send(visit: Visit, tried = new Set<TaskId>()): boolean {
    const clock = this.#clock;
    const request = { host: SHOP_HOST, target: visit.target };
    const route = this.#balancer.find(443, request);
    const client = { source: visit.client, request };
    const task =
      route && this.#balancer.pick(route.key, clock.now(), tried, client)?.backend.taskId;
    if (task === undefined) return false;
    const response = this.#app(task, visit);
    if (response === undefined) return this.send(visit, tried.add(task));

    const identity = { service: "web", task, method: "GET", ...visit };
    const watched = this.#evidence.begin(clock.now(), identity);
    this.#evidence.sent(clock.now(), watched);
    this.#balancer.count(task, true, 1);

    const isAnswered = response.afterMs < CLIENT_TIMEOUT_MS;
    clock.after(Math.min(response.afterMs, CLIENT_TIMEOUT_MS), () => {
      this.#balancer.count(task, true, -1);
      if (isAnswered) this.#evidence.responded(clock.now(), watched, response.status);
      else this.#evidence.clientLeft(clock.now(), watched);
    });
    return isAnswered && response.status < 500;
  }

  readCounters() {
    const tasks = [...this.#evidence.read(this.#clock.now())];
    return tasks.map(([task, counts]) => ({ task, ...counts }));
  }
}

export function repeat(clock: SimClock, getPauseMs: () => number, action: () => void): void {
  clock.after(getPauseMs(), () => {
    action();
    repeat(clock, getPauseMs, action);
  });
}
