import { serviceId } from "@skein/common/ids";
import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import {
  assign,
  type Bench,
  createCluster,
  createService,
  fillSlots,
  joinNode,
  report,
  serviceSpec,
} from "../../store/testing.ts";
import { explainDependencyWait } from "./dependencies.ts";

function scene(dependsOn: string, mode?: ServiceSpec["mode"]): Bench {
  const bench = createCluster();
  bench.run(joinNode("n1"));
  const db = serviceSpec("db", mode === undefined ? {} : { mode });
  bench.run(createService("db", db));
  bench.run(
    createService("web", serviceSpec("web", { labels: { "skein.depends_on": dependsOn } })),
  );
  return bench;
}

function reason({ store }: Bench): string | undefined {
  return explainDependencyWait(store.view, store.view.services.get(serviceId("web")));
}

function run(bench: Bench, slots: Readonly<Record<number, string>>, service = "db"): void {
  bench.run(fillSlots(bench.store, service, slots));
  for (const task of Object.values(slots)) {
    bench.run(assign(task, "n1"));
    const running = report(task, "n1", "running");
    const items = running.items.map((item) => ({
      ...item,
      status: { ...item.status, inRotation: true },
    }));
    bench.run({ ...running, items });
  }
}

describe("services that wait for others", () => {
  it("start once the dependency's first task runs", () => {
    const bench = scene("db=service_started", { kind: "replicated", replicas: 2 });
    expect(reason(bench)).to.equal("waiting for db to start");
    run(bench, { 1: "t1" });
    expect(reason(bench)).to.equal(undefined);
  });

  it("start if the dependency has already completed", () => {
    const bench = scene("db=service_started");
    run(bench, { 1: "t1" });
    bench.run(report("t1", "n1", "complete"));
    expect(reason(bench)).to.equal(undefined);
  });

  it("do not wait for the start of a service without replicas", () => {
    const bench = scene("db=service_started", { kind: "replicated", replicas: 0 });
    expect(reason(bench)).to.equal(undefined);
  });

  it("start once all tasks of the dependency are healthy", () => {
    const bench = scene("db=service_healthy", { kind: "replicated", replicas: 2 });
    run(bench, { 1: "t1" });
    expect(reason(bench)).to.equal("waiting for db to be healthy (1 of 2)");
    run(bench, { 2: "t2" });
    expect(reason(bench)).to.equal(undefined);
  });

  it("name every unmet dependency, including missing services", () => {
    const bench = scene("db=service_healthy,cache=service_started");
    expect(reason(bench)).to.equal(
      "waiting for db to be healthy (0 of 1), cache, which does not exist",
    );
  });

  it("wait only before they first start", () => {
    const bench = scene("db=service_started");
    run(bench, { 1: "t1" });
    run(bench, { 1: "w1" }, "web");
    bench.run(report("t1", "n1", "failed"));
    expect(reason(bench)).to.equal(undefined);
  });

  it("do not wait without the label", () => {
    expect(reason(scene(""))).to.equal(undefined);
  });
});
