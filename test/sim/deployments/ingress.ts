/** A node's ingress for simulated requests, made of the real balancer and the real counters. */
import type { EntryCounts, ProbeResult, SiteProbe } from "@skein/common/api/site";
import type { TaskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { Balancer } from "@skein/worker/dataplane/balancer";
import { EntryEvidence } from "@skein/worker/dataplane/http/entry-evidence";
import { isWarmingUp, RequestEvidence } from "@skein/worker/dataplane/http/request-evidence";
import { judgeProbe, type ProbeResponse } from "@skein/worker/dataplane/http/site-probe";
import type { SimClock } from "../sim-clock.ts";

export const SHOP_HOST = "shop.example";
const CLIENT_TIMEOUT_MS = 8000;

export interface Visit {
  readonly client: string;
  readonly target: string;
  /** Absent: 443. */
  readonly port?: number;
  /** Absent: `SHOP_HOST`. */
  readonly host?: string;
  /** How long the client waits. */
  readonly timeoutMs?: number;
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
  readonly #entries = new EntryEvidence();
  #routes: readonly ServiceRoute[] = [];

  constructor(clock: SimClock, nodeId: string, app: SimApp) {
    this.#clock = clock;
    this.#app = app;
    this.#balancer = new Balancer(nodeId);
  }

  setRoutes(routes: readonly ServiceRoute[]): void {
    if (routes === this.#routes) return;
    this.#balancer.replace(routes, this.#clock.now());
    this.#entries.serve(this.#clock.now(), this.#balancer.routes());
    this.#routes = routes;
  }

  /** Returns false if the request will fail, is refused, or finds no task. */
  send(visit: Visit, tried = new Set<TaskId>()): boolean {
    const clock = this.#clock;
    const request = { method: "GET", host: visit.host ?? SHOP_HOST, target: visit.target };
    const route = this.#balancer.find(visit.port ?? 443, request);
    if (route === undefined) return false;

    const client = { source: visit.client, request };
    const task = this.#balancer.pick(route.key, clock.now(), tried, client)?.backend.taskId;
    const response = task && this.#app(task, visit);
    if (task !== undefined && response === undefined) return this.send(visit, tried.add(task));

    const atEntry = this.#entries.begin(clock.now(), route.key, visit.client, request);
    if (task === undefined || !response) {
      if (atEntry) this.#entries.failed(clock.now(), atEntry);
      return false;
    }
    if (atEntry) this.#entries.sent(clock.now(), atEntry);

    const identity = { service: "web", task, method: "GET", ...visit };
    const watched = this.#evidence.begin(clock.now(), identity);
    this.#evidence.sent(clock.now(), watched);
    this.#balancer.count(task, true, 1);

    const { timeoutMs = CLIENT_TIMEOUT_MS } = visit;
    const isAnswered = response.afterMs < timeoutMs;
    clock.after(Math.min(response.afterMs, timeoutMs), () => {
      this.#balancer.count(task, true, -1);
      const [now, { status }] = [clock.now(), response];
      if (!isAnswered) {
        this.#evidence.clientLeft(now, watched);
        if (atEntry) this.#entries.clientLeft(now, atEntry);
        return;
      }
      const isEarly = isWarmingUp(now, watched, status);
      const refusal = atEntry && this.#entries.responded(now, atEntry, status, isEarly);
      this.#evidence.responded(now, watched, status, refusal);
    });
    return isAnswered && response.status < 400;
  }

  /** The probe has the host of the last visitor at this node, unless the service states one. */
  judgeProbe({ port, host: stated }: SiteProbe, response: ProbeResponse): ProbeResult {
    const route = this.#balancer.find(port, { host: stated ?? "", target: "/" });
    const host = stated ?? (route && this.#entries.getLastGoodHost(route.key)) ?? "node";
    const plan = { port, host, isHostStated: stated !== undefined };
    return judgeProbe(this.#clock.now(), this.#entries.pages, plan, [response, response]);
  }

  readEntries(): EntryCounts[] {
    return this.#entries.read(this.#clock.now());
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
