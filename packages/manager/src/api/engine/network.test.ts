import { networkId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import {
  type Bench,
  createBench,
  createService,
  fillSlots,
  initCluster,
  joinNode,
  serviceSpec,
} from "../../store/testing.ts";
import { buildNetworkCreate, inspectNetwork } from "../networks.ts";
import { serviceToEngine } from "./service.ts";
import { taskToEngine } from "./task.ts";

/** `plane` is the cluster's network mode. */
function cluster(plane: "kernel" | "loopback" = "kernel"): Bench {
  const bench = createBench();
  const init = initCluster();
  bench.run({ ...init, cluster: { ...init.cluster, plane } });
  bench.run(joinNode("n1"));
  return bench;
}

/** Runs `POST /networks/create`. Returns "accepted" or the error. */
function create(bench: Bench, pools: readonly object[], more: object = { EnableIPv6: true }) {
  const body = { Name: "both", ...more, IPAM: { Config: pools } };
  const created = buildNetworkCreate(bench.store.view, body, "both");
  return created.ok ? bench.say(created.value.command) : created.error.message;
}

describe("an internal network on the loopback plane", () => {
  it("is accepted", () => {
    const bench = cluster("loopback");
    expect(create(bench, [], { Internal: true })).to.equal("accepted");
  });
});

describe("networks with an address range", () => {
  const pool = {
    Subnet: "10.9.0.0/24",
    Gateway: "10.9.0.9",
    IPRange: "10.9.0.8/30",
    AuxiliaryAddresses: { printer: "10.9.0.10" },
  };
  const run = (bench: Bench, version: number, Config: readonly object[] = [pool]): string => {
    const created = buildNetworkCreate(
      bench.store.view,
      { Name: "part", IPAM: { Config } },
      "part",
    );
    return created.ok ? bench.say(created.value.command, { version }) : created.error.message;
  };

  it("need their command version, and a subnet", () => {
    expect(run(cluster(), 2)).to.include("does not decode");
    expect(run(cluster(), 2, [{ IPRange: pool.IPRange }])).to.include("require --subnet");
  });

  it("give out only the range's free addresses, and show what was requested", () => {
    const bench = cluster();
    expect(run(bench, FEATURES.addresses)).to.equal("accepted");
    const spec = serviceSpec("web");
    const networks = [{ networkId: networkId("part"), aliases: [] }];
    bench.run(createService("web", { ...spec, task: { ...spec.task, networks } }));
    bench.run(fillSlots(bench.store, "web", { 1: "t1", 2: "t2" }));
    const { view } = bench.store;
    const [first, second] = view.tasks.list();
    expect(view.services.list()[0]?.vips?.[0]?.address).to.equal("10.9.0.8");
    expect(first?.networks?.[0]?.address).to.equal("10.9.0.11");
    expect(second?.status.error).to.include("no address free in network part (10.9.0.8/30)");
    const shown = inspectNetwork(view, { reference: "part", verbose: false, scope: "" });
    expect(shown.ok && shown.value.IPAM.Config).to.deep.equal([pool]);
  });
});

describe("networks with IPv6 in the Engine API", () => {
  const four = { Subnet: "10.9.0.0/24", Gateway: "10.9.0.9" };
  const six = { Subnet: "fd00:9::/64" };

  for (const [pools, subnets] of [
    [
      [four, six],
      ["10.9.0.0/24", "fd00:9::/64"],
    ],
    [
      [six, four],
      ["10.9.0.0/24", "fd00:9::/64"],
    ],
    [[six], ["10.65.128.0/23", "fd00:9::/64"]],
    [[], ["10.65.128.0/23", "fd76:8e42:cd63::/64"]],
  ] as const) {
    it(`have a subnet of each family: ${JSON.stringify(pools)}`, () => {
      const bench = cluster();
      expect(create(bench, pools)).to.equal("accepted");
      const { subnet, subnet6 } = bench.store.view.networks.get(networkId("both")) ?? {};
      expect([subnet, subnet6]).to.deep.equal(subnets);
    });
  }

  for (const [pools, more, reason] of [
    [[six], {}, "the subnet fd00:9::/64 is an IPv6 subnet, which requires --ipv6"],
    [[six, six], { EnableIPv6: true }, "more than one subnet per IP family"],
    [[{ ...six, Gateway: "fd00:9::9" }], { EnableIPv6: true }, "Remove the gateway fd00:9::9"],
    [
      [{ ...six, IPRange: "fd00:9::/96" }],
      { EnableIPv6: true },
      "--ip-range and --aux-address for IPv4",
    ],
    [[{ Subnet: "fe80::/64" }], { EnableIPv6: true }, "subnet fe80::/64 is not for hosts"],
  ] as const) {
    it(`are refused with the reason: ${reason}`, () => {
      expect(create(cluster(), pools, more)).to.include(reason);
    });
  }

  it("are rejected on the loopback plane, with the remedy", () => {
    expect(create(cluster("loopback"), [])).to.match(
      /one IPv6 address\nUse the kernel or rootless/,
    );
  });

  it("are shown with both addresses everywhere, IPv4 first", () => {
    const bench = cluster();
    create(bench, [four, six]);
    const spec = serviceSpec("web");
    const networks = [{ networkId: networkId("both"), aliases: [] }];
    bench.run(createService("web", { ...spec, task: { ...spec.task, networks } }));
    bench.run(fillSlots(bench.store, "web", { 1: "t1" }));
    const { view } = bench.store;
    const options = { reference: "both", verbose: false, scope: "" };
    const shown = inspectNetwork(view, options);
    expect(shown.ok && shown.value).to.deep.include({
      EnableIPv6: true,
      IPAM: {
        Driver: "default",
        Options: null,
        Config: [four, { Subnet: "fd00:9::/64", Gateway: "fd00:9::9" }],
      },
    });
    const [service] = view.services.list();
    const [task] = view.tasks.list();
    if (service === undefined || task === undefined) throw new Error("neither service nor task");
    const context = { listed: false, insertDefaults: false, counts: undefined, view };
    expect(serviceToEngine(service, context)).to.have.deep.nested.property("Endpoint.VirtualIPs", [
      { NetworkID: "both", Addr: "10.9.0.1/24" },
      { NetworkID: "both", Addr: "fd00:9::1/64" },
    ]);
    expect(taskToEngine(task, view)).to.have.deep.nested.property(
      "NetworksAttachments[0].Addresses",
      ["10.9.0.2/24", "fd00:9::2/64"],
    );
    const port = { protocol: "tcp", targetPort: 80, publishedPort: 80, mode: "ingress" } as const;
    expect(taskToEngine({ ...task, ports: [port] }, view)).to.have.nested.property(
      "NetworksAttachments[0].Network.Spec.Name",
      "ingress",
    );
  });
});
