import { serviceId, taskId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { serviceToEngine } from "../api/engine/service.ts";
import { findStoreViolations } from "./invariants.ts";
import { createStore } from "./store.ts";
import {
  type Bench,
  createBench,
  createCluster,
  createClusterAt,
  createService,
  fillSlots,
  port,
  serviceSpec,
  updateService,
} from "./testing.ts";

const RAISE = { kind: "raise-version", version: FEATURES.addresses } as const;

function create(bench: Bench, name: string, ports: ServiceSpec["ports"]): void {
  expect(bench.say(createService(name, serviceSpec(name, { ports })))).to.equal("accepted");
}

function update(bench: Bench, name: string, ports: ServiceSpec["ports"]): void {
  const { version = 0 } = bench.store.view.services.get(serviceId(name)) ?? {};
  const said = bench.say(updateService(name, version, serviceSpec(name, { ports })));
  expect(said).to.equal("accepted");
}

/** The virtual addresses that clients see. */
function shown({ store: { view } }: Bench, name: string): readonly unknown[] {
  expect(findStoreViolations(view)).to.deep.equal([]);
  const service = view.services.get(serviceId(name));
  if (service === undefined) throw new Error(`no service ${name}`);
  const context = { listed: false, insertDefaults: false, counts: undefined, view };
  return (serviceToEngine(service, context).Endpoint?.VirtualIPs ?? []).map(({ Addr }) => Addr);
}

describe("a service's address on ingress", () => {
  it("is given only for an ingress port, and never to a task", () => {
    const bench = createCluster();
    create(bench, "quiet", []);
    create(bench, "direct", [{ ...port(81), mode: "host" }]);
    create(bench, "web", [port(80)]);
    bench.run(fillSlots(bench.store, "web", { 1: "t1" }));
    expect(["quiet", "direct", "web"].flatMap((name) => shown(bench, name))).to.deep.equal([
      "10.65.0.2/16",
    ]);
    expect(bench.store.view.tasks.get(taskId("t1"))?.address).to.equal("10.65.0.3");
  });

  it("stays through updates, and is hidden while no port is published", () => {
    const bench = createCluster();
    create(bench, "web", []);
    const seen = [[port(80)], [port(0), port(81, 81)], [], [port(82)]].map((ports) => {
      update(bench, "web", ports);
      return shown(bench, "web");
    });
    expect(seen).to.deep.equal([["10.65.0.2/16"], ["10.65.0.2/16"], [], ["10.65.0.2/16"]]);
  });

  it("is given to stored services when the version is raised, and replaces no task", () => {
    const old = createClusterAt(FEATURES.addresses - 1);
    create(old, "gone", [port(81)]);
    create(old, "web", [port(80)]);
    old.run(fillSlots(old.store, "web", { 1: "t1" }));
    old.run({ kind: "remove-service", serviceId: serviceId("gone") });
    expect(shown(old, "web")).to.deep.equal([]);
    const { specIndex, taskIndex } = old.store.view.services.get(serviceId("web")) ?? {};
    const bench = createBench(createStore());
    bench.store.restore(old.store.view.index, old.store.snapshot());
    bench.run(RAISE);
    expect([shown(bench, "gone"), shown(bench, "web")]).to.deep.equal([[], ["10.65.0.3/16"]]);
    expect(bench.store.view.services.get(serviceId("web"))).to.include({ specIndex, taskIndex });
  });

  it("does not stop a service if the pool is full, and goes to a waiting task when freed", () => {
    const bench = createCluster("10.65.0.0/30");
    create(bench, "first", [port(80)]);
    create(bench, "second", [port(81)]);
    bench.run(fillSlots(bench.store, "second", { 1: "t1" }));
    expect([shown(bench, "first"), shown(bench, "second")]).to.deep.equal([["10.65.0.2/30"], []]);
    bench.run({ kind: "remove-service", serviceId: serviceId("first") });
    bench.run({ kind: "forget-service", serviceId: serviceId("first") });
    expect(bench.store.view.tasks.get(taskId("t1"))?.address).to.equal("10.65.0.2");
  });
});
