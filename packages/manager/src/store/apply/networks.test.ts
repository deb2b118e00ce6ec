import { networkId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceSpec } from "@skein/common/model/service";
import { storeTime } from "@skein/common/time";
import { expect } from "chai";
import { allocateAddresses } from "../../leader/orchestrator/allocator.ts";
import { findNetworkViolations } from "../network-audit.ts";
import {
  assign,
  type Bench,
  createCluster,
  createClusterAt,
  createService,
  fillSlots,
  report,
  serviceSpec,
  setDesired,
  updateService,
} from "../testing.ts";

const COOLDOWN = 60_000;

/** A cluster with the network blue of five addresses. */
function withBlue(): Bench {
  const bench = createCluster();
  expect(create(bench, "blue", { subnet: "10.65.128.0/29" })).to.equal("accepted");
  return bench;
}

function create(bench: Bench, name: string, more: object = {}): string {
  const flags = { internal: false, attachable: false, encrypted: false };
  const spec = { name, labels: {}, options: {}, ...flags, ...more };
  return bench.say({ kind: "create-network", networkId: networkId(name), spec });
}

function on(name: string, networks: readonly string[], more: Partial<ServiceSpec> = {}) {
  const spec = serviceSpec(name);
  const attachments = networks.map((one) => ({ networkId: networkId(one), aliases: [] }));
  return { ...spec, task: { ...spec.task, networks: attachments }, ...more };
}

const task = (bench: Bench, id: string) => bench.store.view.tasks.get(taskId(id));
const service = (bench: Bench, id: string) => bench.store.view.services.get(serviceId(id));
const decide = (bench: Bench, now: number) => {
  const context = { view: bench.store.view, now: storeTime(now), newId: () => "x", wall: now };
  return allocateAddresses(context);
};

describe("networks", () => {
  it("give a service a virtual address and each of its tasks one of its own", () => {
    const bench = withBlue();
    bench.run(createService("web", on("web", ["blue"])));
    bench.run(fillSlots(bench.store, "web", { 1: "t1", 2: "t2" }));
    expect(service(bench, "web")?.vips).to.deep.equal([
      { networkId: "blue", address: "10.65.128.2" },
    ]);
    expect(["t1", "t2"].map((id) => task(bench, id)?.networks?.[0]?.address)).to.deep.equal([
      "10.65.128.3",
      "10.65.128.4",
    ]);
    expect(task(bench, "t1")?.address).to.equal("10.65.0.2");
  });

  it("with IPv6 get an IPv6 subnet, once every manager supports that", () => {
    const bench = createClusterAt(1);
    const request = (name: string, version: number, more: object = {}) => {
      const flags = { internal: false, attachable: false, encrypted: false, ipv6: true } as const;
      const spec = { name, labels: {}, options: {}, ...flags, ...more };
      return bench.say({ kind: "create-network", networkId: networkId(name), spec }, { version });
    };
    expect(request("blue", 1)).to.match(/^bug: /);
    expect(bench.store.view.networks.size).to.equal(0);
    bench.run({ kind: "raise-version", version: 2 });
    expect(request("blue", 2)).to.equal("accepted");
    expect(request("red", 2, { subnet6: "fd00:1::/64" })).to.equal("accepted");
    expect(request("grey", 2, { subnet6: "fd00:1::/96" })).to.match(
      /^network-refused: .* overlaps/,
    );
    const found = bench.store.view.networks.list().map(({ subnet6 }) => subnet6);
    expect(found).to.deep.equal(["fd76:8e42:cd63::/64", "fd00:1::/64"]);
    expect(findNetworkViolations(bench.store.view)).to.deep.equal([]);
  });

  it("give no virtual address to a dnsrr service", () => {
    const bench = withBlue();
    bench.run(createService("web", on("web", ["blue"], { endpointMode: "dnsrr" })));
    expect(service(bench, "web")).not.to.have.property("vips");
  });

  it("keep a service's address over updates, until it leaves the network", () => {
    const bench = withBlue();
    create(bench, "red");
    bench.run(createService("web", on("web", ["blue"])));
    const update = (spec: ServiceSpec) =>
      bench.say(updateService("web", service(bench, "web")?.version ?? 0, spec));
    expect(update(on("web", ["red", "blue"]))).to.equal("accepted");
    expect(service(bench, "web")?.vips).to.deep.equal([
      { networkId: "red", address: "10.65.130.2" },
      { networkId: "blue", address: "10.65.128.2" },
    ]);
    expect(update(on("web", ["red"]))).to.equal("accepted");
    expect(bench.store.view.networkAddresses(networkId("blue")).size).to.equal(0);
  });

  it("report at once that no address is free, and take no pool address for it", () => {
    const bench = withBlue();
    bench.run(createService("web", on("web", ["blue"])));
    bench.run(fillSlots(bench.store, "web", { 1: "t1", 2: "t2", 3: "t3", 4: "t4", 5: "t5" }));
    const last = task(bench, "t5");
    expect(last?.status.state).to.equal("new");
    expect(last?.status.error).to.equal(
      "no address free in network blue (10.65.128.0/29): 5 in use; use a larger subnet",
    );
    expect(last).not.to.have.property("address");
    const refused = bench.say(createService("api", on("api", ["blue"])));
    expect(refused).to.match(/^addresses-exhausted: no address free in network blue/);
  });

  it("hold a freed address back for 60 s, then allocate it to a waiting task", () => {
    const bench = withBlue();
    bench.run(createService("web", on("web", ["blue"])));
    bench.run(fillSlots(bench.store, "web", { 1: "t1", 2: "t2", 3: "t3", 4: "t4", 5: "t5" }));
    bench.run(assign("t1", "n1"));
    bench.run(report("t1", "n1", "failed"));
    bench.run(fillSlots(bench.store, "web", { 1: "t6" }));
    bench.run(setDesired("t5", "shutdown"));
    expect(decide(bench, 50).commands).to.deep.equal([{ kind: "delete-tasks", taskIds: ["t1"] }]);
    const freedAt = 1000;
    bench.run({ kind: "delete-tasks", taskIds: [taskId("t1")] }, { time: freedAt });
    expect(task(bench, "t6")?.status.state).to.equal("new");
    expect(decide(bench, freedAt + COOLDOWN - 1)).to.deep.equal({
      commands: [],
      again: freedAt + COOLDOWN,
    });
    const { commands } = decide(bench, freedAt + COOLDOWN);
    expect(commands).to.deep.equal([{ kind: "allocate-tasks", taskIds: ["t6"] }]);
    const [command] = commands;
    if (command === undefined) throw new Error("nothing decided");
    expect(bench.say(command, { time: freedAt + COOLDOWN })).to.equal("accepted");
    expect(task(bench, "t6")?.status.state).to.equal("pending");
    expect(task(bench, "t6")?.networks?.[0]?.address).to.equal("10.65.128.3");
    expect(decide(bench, freedAt + COOLDOWN).commands).to.deep.equal([]);
    // A command decided on an older state is skipped.
    expect(bench.say(command)).to.equal("accepted; t6: does not wait");
  });

  it("are removed only when unused, and are forgotten after the cool-down", () => {
    const bench = withBlue();
    bench.run(createService("web", on("web", ["blue"])));
    const remove = { kind: "remove-network", networkId: networkId("blue") } as const;
    expect(bench.say(remove)).to.equal("network-in-use: network blue is in use by service web");
    bench.run({ kind: "remove-service", serviceId: serviceId("web") });
    expect(bench.say(remove, { time: 5000 })).to.equal("accepted");
    expect(bench.say(remove)).to.equal("network-not-found: network blue not found");
    expect(bench.say(createService("api", on("api", ["blue"])))).to.match(/^network-not-found/);
    const forget = { kind: "forget-network", networkId: networkId("blue") } as const;
    expect(bench.say(forget)).to.equal("accepted; blue: addresses rest");
    expect(decide(bench, 5000)).to.deep.equal({ commands: [], again: 5000 + COOLDOWN });
    expect(decide(bench, 5000 + COOLDOWN).commands).to.deep.equal([forget]);
    expect(bench.say(forget, { time: 5000 + COOLDOWN })).to.equal("accepted");
    expect(create(bench, "again", { subnet: "10.65.128.0/29" })).to.equal("accepted");
  });

  it("have names and numbers of their own; a name is free once its network is removed", () => {
    const bench = withBlue();
    expect(create(bench, "blue")).to.equal(
      "network-name-taken: network with name blue already exists",
    );
    create(bench, "red");
    const vnis = bench.store.view.networks.list().map(({ vni }) => vni);
    expect(vnis).to.deep.equal([4097, 4098]);
  });
});
