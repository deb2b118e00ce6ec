/** Figures are fresh or unknown, and add up: from the counters of nodes to the page. */
import { TrafficMeter } from "@skein/cli/dashboard/traffic-meter";
import { describeTestLoad } from "@skein/dashboard/model/actions";
import { describeFigureSource, formatFigure, readCount } from "@skein/dashboard/model/figure";
import { layoutFlowDiagram } from "@skein/dashboard/model/flow-diagram";
import { describeRequests, readRequests, sumRequests } from "@skein/dashboard/model/requests";
import { buildChartPaths, buildTimelineChart } from "@skein/dashboard/model/timeline";
import { readMachineUsage, readTaskUsage, sumUsageByService } from "@skein/dashboard/model/usage";
import type { DashboardState, RequestRates } from "@skein/dashboard/protocol";
import { expect } from "chai";
import { NOW, scene } from "./scene.ts";

const NODES = ["w1", "w2", "w3"];
const TASK = "solo.1-task";

/** A node's totals for the service. Failed requests found no task. */
interface Totals {
  readonly ok?: number;
  readonly failed?: number;
  readonly abandoned?: number;
  readonly waiting?: number;
}

function toCounters({ ok = 0, failed = 0, abandoned = 0, waiting = 0 }: Totals): object {
  return {
    requests: ok + failed + abandoned + waiting,
    failures: failed,
    connectionFailures: 0,
    codes: { "2xx": ok, "4xx": abandoned, "5xx": failed },
    abandoned,
    waiting,
  };
}

class Watch {
  readonly meter = new TrafficMeter();
  readonly rates: RequestRates[] = [];

  /** `nodes` is undefined if no manager responds. */
  read(second: number, nodes: Readonly<Record<string, Totals>> | undefined): void {
    const wall = 5_000_000 + second * 1000;
    const rows = Object.entries(nodes ?? {}).map(([id, totals]) => {
      const services = [{ service: "solo", ...toCounters(totals) }];
      const tasks = [{ task: TASK, service: "solo", requests: totals.ok ?? 0 }];
      return { id, traffic: { wall, services, tasks } };
    });
    this.rates.push(this.meter.read(nodes && { wall, nodes: rows }, NODES, NOW + second * 1000));
  }

  show(second: number, scope: object = { service: "solo" }): string {
    const figure = readRequests(this.rates.at(-1), scope, NOW + second * 1000);
    return formatFigure(figure, describeRequests);
  }
}

const everywhere = (totals: Totals) => Object.fromEntries(NODES.map((id) => [id, totals]));

/** worker-3 is cut off at the start. Requests wait for five seconds, and then fail at once. */
function watchOutage(): Watch {
  const watch = new Watch();
  for (let second = 0; second <= 6; second += 1) {
    const totals = second < 6 ? { waiting: 10 * second } : { failed: 60 };
    watch.read(second, { w1: totals, w2: totals });
  }
  return watch;
}

function cutOffScene(): DashboardState {
  const state = scene({ services: [["solo", 1, 1]] });
  const w3 = { ...(state.nodes["w3"] ?? expect.fail()), state: "down", local: "cut" } as const;
  const task = { key: "solo.1", id: "next", service: "solo", slot: 1, state: "pending", since: 0 };
  return { ...state, nodes: { ...state.nodes, w3 }, tasks: { "solo.1": task } };
}

describe("dashboard: figures while requests fail", () => {
  it("shows waiting requests before any has failed", () => {
    const watch = new Watch();
    watch.read(0, everywhere({}));
    watch.read(3, everywhere({ waiting: 20 }));
    expect(watch.show(3)).to.equal("0 req/s, 0 failed/s, 60 waiting");
  });

  it("counts a failure once, never more failures than requests, and names a silent node", () => {
    const watch = watchOutage();
    expect(watch.show(6)).to.equal("20 req/s, 20 failed/s, 0 waiting (partial)");
    expect(watch.show(6, {})).to.equal(watch.show(6));
    expect(watch.show(6, { node: "w1" })).to.equal("10 req/s, 10 failed/s, 0 waiting");
    expect(watch.show(6, { node: "w3" })).to.equal("unknown");
    expect(describeFigureSource(readRequests(watch.rates.at(-1), {}, NOW + 8000), String)).to.equal(
      "From the nodes' request counters, 2 s ago, without w3",
    );
  });

  it("counts a request as failed if its client gave up waiting", () => {
    const watch = new Watch();
    watch.read(0, everywhere({}));
    watch.read(1, everywhere({ ok: 1, abandoned: 2 }));
    expect(watch.show(1)).to.equal("9 req/s, 6 failed/s, 0 waiting");
  });

  it("adds up on both sides of the Traffic screen, in the Cluster screen's words", () => {
    const flows = watchOutage().meter.flows("solo");
    const { entries, tasks } = layoutFlowDiagram(cutOffScene(), "solo", flows, NOW + 6000);
    for (const side of [entries, tasks]) {
      const sum = sumRequests(side.flatMap(({ figure }) => figure.value ?? []));
      expect(sum).to.include({ requests: 20, failures: 20 });
    }
    expect(flows.total).to.include({ requests: 20, failures: 20 });
    expect(entries.at(-1)).to.include({ name: "worker-3", fault: "cut off" });
    expect(entries.at(-1)?.figure.value).to.equal(undefined);
    const labels = tasks.map(({ name, note }) => `${name} ${note}`.trim());
    expect(labels).to.eql(["solo.1 pending", "no current task"]);
  });

  it("draws failures on the scale of all requests, and labels what the curves lack", () => {
    const { traffic } = buildTimelineChart(watchOutage().rates, [], NOW + 6000);
    expect(traffic?.most).to.equal(20);
    expect(traffic?.failures).to.eql(traffic?.requests);
    expect(traffic?.periods.map(({ kind }) => kind)).to.eql(["unknown", "waiting", "partial"]);
  });

  it("shows the waiting requests of the page's own load", () => {
    const load = { service: "solo", ok: 61, retried: 0, failed: 0, waiting: 80, slowestMs: 4 };
    expect(describeTestLoad(load)).to.contain("61 requests answered, none failed, 80 waiting");
  });
});

describe("dashboard: figures without a fresh reading", () => {
  const watchBusy = (): Watch => {
    const watch = new Watch();
    watch.read(0, everywhere({}));
    watch.read(1, everywhere({ ok: 6 }));
    return watch;
  };

  it("has no rate once no manager responds, neither the old one nor zero", () => {
    const watch = watchBusy();
    expect(watch.show(1)).to.equal("18 req/s, 0 failed/s, 0 waiting");
    watch.read(2, undefined);
    for (const scope of [{}, { service: "solo" }, { service: "idle" }, { node: "w1" }])
      expect(watch.show(2, scope)).to.equal("unknown");
    const flows = watch.meter.flows("solo");
    const { entries, tasks, edges } = layoutFlowDiagram(cutOffScene(), "solo", flows, NOW + 2000);
    expect([...entries, ...tasks].flatMap(({ figure }) => figure.value ?? [])).to.eql([]);
    expect(edges).to.eql([]);
  });

  it("does not show the mean of an outage as the present rate", () => {
    const watch = watchBusy();
    watch.read(60, everywhere({ ok: 600 }));
    expect(watch.show(60)).to.equal("unknown");
    watch.read(61, everywhere({ ok: 600 }));
    expect(watch.show(61)).to.equal("0 req/s, 0 failed/s, 0 waiting");
  });

  it("lets a rate expire, in the present, in the past and in charts", () => {
    const watch = watchBusy();
    expect(watch.show(7)).to.contain("18 req/s");
    expect(watch.show(8)).to.equal("unknown");
    expect(readRequests(watch.rates.at(-1), {}, undefined).value, "offline").to.equal(undefined);
    const { traffic } = buildTimelineChart(watch.rates, [], NOW + 30_000);
    expect(traffic?.requests.filter((value) => value !== undefined)).to.have.length(7);
    expect(traffic?.periods.at(-1)).to.include({ kind: "unknown", to: 1 });
    const { line } = buildChartPaths([2, 2, undefined, 0], { width: 30, height: 10, most: 2 });
    expect(line).to.equal("M0 0C5 0 5 0 10 0M30 10");
  });

  it("lets usage expire, and marks a sum that lacks a task", () => {
    const tasks = Object.values(scene({ services: [["solo", 2, 0]] }).tasks);
    const usage = {
      at: NOW,
      machines: { w1: { at: NOW, memory: { used: 1, total: 2 } }, w2: { missing: "no route" } },
      tasks: { [TASK]: { at: NOW, memoryBytes: 5, diskAt: NOW, diskBytes: 7 } },
    };
    const read = (now: number | undefined) => [
      formatFigure(readMachineUsage(usage, "w1", "memory", now), ({ used }) => String(used)),
      formatFigure(readMachineUsage(usage, "w2", "memory", now), String),
      formatFigure(readTaskUsage(usage, TASK, now).diskBytes, String),
      formatFigure(
        sumUsageByService(tasks, usage, now).get("solo")?.memoryBytes ?? expect.fail(),
        String,
      ),
    ];
    expect(read(NOW + 2000)).to.eql(["1", "unknown", "7", "5 (partial)"]);
    expect(read(NOW + 9000)).to.eql(["unknown", "unknown", "7", "unknown"]);
    expect(read(undefined)).to.eql(["unknown", "unknown", "unknown", "unknown"]);
  });

  it("has no count without a majority", () => {
    expect([readCount({}, 3).value, readCount({ stale: true }, 3).value]).to.eql([3, undefined]);
  });
});
