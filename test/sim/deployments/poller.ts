/** Stands in for api/shell/deployment-poller.ts, and for the nodes that it asks. */
import type { ProbeResult } from "@skein/common/api/site";
import { type TaskId, taskId } from "@skein/common/ids";
import { SITE_PROBE_TIMEOUT_MS } from "@skein/common/limits";
import type { Service } from "@skein/common/model/service";
import type { SiteEntry } from "@skein/common/model/site";
import type { ObserverContext } from "@skein/manager/leader/deployments/observe";
import {
  addBaselineProbes,
  listSiteEntries,
  type ProbeOrder,
  planBaselineProbes,
} from "@skein/manager/leader/deployments/site-entries";
import { DeploymentWatcher, needsWatcher } from "@skein/manager/leader/deployments/watcher";
import { TRIAL_POLL_MS } from "@skein/manager/leader/orchestrator/trial-counter";
import type { Command } from "@skein/manager/store/command";
import type { ClusterView } from "@skein/manager/store/view";
import type { SimClock } from "../sim-clock.ts";
import { repeat, type SimApp, type SimIngress } from "./ingress.ts";
import { STACK } from "./stack.ts";

const BASELINE_PROBE_MS_MAX = 2000;
const VOLUME_CHECK_MS = 200;
const UNKNOWN: ProbeResult = { outcome: "unknown" };

export interface PolledCluster {
  readonly clock: SimClock;
  readonly respond: SimApp;
  /** Undefined while there is no leader. Each leader has a view of its own. */
  getContext(): ObserverContext | undefined;
  /** Those of the nodes that are up, by node id. */
  listIngresses(): ReadonlyMap<string, SimIngress>;
  /** False for a task that has ended or drains, and on a node that is off. */
  mayProbe(task: TaskId): boolean;
  hasWritten(service: Service, index: number): boolean;
  propose(command: Command): void;
}

export class SimPoller {
  /** How many probes were sent. */
  probes = 0;
  readonly #cluster: PolledCluster;
  #watching: { readonly view: ClusterView; readonly watcher: DeploymentWatcher } | undefined;

  constructor(cluster: PolledCluster) {
    this.#cluster = cluster;
    repeat(
      cluster.clock,
      () => TRIAL_POLL_MS,
      () => this.#poll(),
    );
  }

  measureSite(view: ClusterView): readonly SiteEntry[] {
    const counts = [...this.#cluster.listIngresses().values()].flatMap((it) => it.readEntries());
    return listSiteEntries(view, STACK, counts).map((entry) => {
      const results = planBaselineProbes(view, STACK, entry)
        .map((order) => this.#probe(order))
        .map(({ result, afterMs }) => (afterMs < BASELINE_PROBE_MS_MAX ? result : UNKNOWN));
      return addBaselineProbes(entry, results);
    });
  }

  #poll(): void {
    const cluster = this.#cluster;
    const context = cluster.getContext();
    if (context === undefined || !needsWatcher(context.view)) {
      this.#watching = undefined;
      return;
    }

    const { view } = context;
    if (this.#watching?.view !== view) this.#watching = { view, watcher: new DeploymentWatcher() };
    const nodes = [...cluster.listIngresses()];
    const { commands, probes, volumeChecks } = this.#watching.watcher.poll(context, {
      tasks: new Map(nodes.map(([id, ingress]) => [id, ingress.readCounters()])),
      entries: new Map(nodes.map(([id, ingress]) => [id, ingress.readEntries()])),
    });

    for (const order of probes) {
      const { result, afterMs } = this.#probe(order);
      cluster.clock.after(afterMs, () => order.done(result));
    }
    for (const { services, toCommand } of volumeChecks) {
      const areUntouched = services.map((row) => !cluster.hasWritten(row.service, row.index));
      cluster.clock.after(VOLUME_CHECK_MS, () => cluster.propose(toCommand(areUntouched)));
    }
    for (const command of commands) cluster.propose(command);
  }

  #probe({ nodeId, probe }: ProbeOrder): {
    readonly result: ProbeResult;
    readonly afterMs: number;
  } {
    const task = taskId(probe.taskId);
    const node = this.#cluster.listIngresses().get(nodeId);
    if (!node || !this.#cluster.mayProbe(task)) return { result: UNKNOWN, afterMs: 1 };

    this.probes += 1;
    const response = this.#cluster.respond(task, { client: "probe", target: "/" });
    const afterMs = Math.min(response?.afterMs ?? 1, SITE_PROBE_TIMEOUT_MS);
    const isAnswered = response !== undefined && afterMs < SITE_PROBE_TIMEOUT_MS;
    return { result: node.judgeProbe(probe, isAnswered ? response : "failed"), afterMs };
  }
}
