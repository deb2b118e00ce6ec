import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import type { NftRulesInput, TaskNetworkConfig } from "./plan.ts";
import { buildIpv6Rules, buildNftRules } from "./rules.ts";

const BACK = networkId("back");
const HERE = nodeId("herexxxxxxxx");
const AWAY = nodeId("awayxxxxxxxx");
const subnet = "10.65.130.0/23";

const task = (
  name: string,
  at: number,
  change: Partial<TaskNetworkConfig> = {},
): TaskNetworkConfig => ({
  taskId: taskId(name.padEnd(12, "x")),
  address: `10.65.0.${at}`,
  networks: [{ networkId: BACK, address: `10.65.130.${at}`, subnet }],
  draining: false,
  ...change,
});

/** api: a task here and one on another host. */
const API: ServiceRoute = {
  serviceId: serviceId("api"),
  name: "api",
  ports: [{ publishedPort: 8000, targetPort: 80 }],
  names: {
    dnsrr: false,
    attachments: [{ networkId: BACK, network: "back", subnet, aliases: [], vip: "10.65.130.200" }],
    namedPorts: [],
  },
  backends: [
    { at: 2, node: HERE, host: "192.168.77.1" },
    { at: 3, node: AWAY, host: "192.168.77.2" },
  ].map(({ at, node, host }) => ({
    taskId: taskId(`api${at}`.padEnd(12, "x")),
    nodeId: node,
    dataAddress: `${host}:4789`,
    address: `10.65.0.${at}`,
    networks: [{ networkId: BACK, address: `10.65.130.${at}` }],
    listens: [80],
  })),
};

const INPUT: NftRulesInput = {
  node: { id: HERE, address: "192.168.77.1", gateway: "169.254.1.1", pool: "10.65.0.0/16" },
  tasks: [task("api2", 2), task("db", 9)],
  machines: ["192.168.77.2"],
  routes: [API],
};

/** The elements of a set or map. A `goto` is replaced by the targets of its chain. */
function elements(name: string, change: Partial<NftRulesInput> = {}, write = buildNftRules) {
  const text = write({ ...INPUT, ...change });
  const found = new RegExp(`^(?:set|map) ${name} \\{[^}]*?elements = \\{ (.*) \\}`, "m").exec(text);
  return (found?.[1] ?? "")
    .split(", ")
    .filter(Boolean)
    .map((element) =>
      element.replace(/goto (\w+)/, (_all, chain: string) => {
        const [, targets = ""] = new RegExp(`chain ${chain} \\{[^{]*\\{ (.*) \\}`).exec(text) ?? [];
        return targets.replaceAll(/\d+ : /g, "").replaceAll(", ", " or ");
      }),
    );
}

function toAnyPort(targets: string): readonly string[] {
  return ["tcp", "udp"].map((protocol) => `10.65.130.200 . ${protocol} : ${targets}`);
}

describe("rules while a task of a removed network stops", () => {
  const on = (name: string, at: number, cidr: string, subnet6: string) =>
    task(name, at, {
      networks: [{ networkId: networkId(name), address: `10.65.130.${at}`, subnet: cidr, subnet6 }],
    });

  it("do not connect two networks inside its subnet, and have no ranges that overlap", () => {
    const tasks = [
      on("left", 2, "10.65.130.0/28", "fd00:1::/64"),
      on("old", 40, "10.65.130.0/24", "fd00:1::/48"),
      on("right", 18, "10.65.130.16/28", "fd00:1:0:1::/64"),
    ];
    expect(elements("ways", { tasks })).to.deep.equal([
      "10.65.130.0/28 . 10.65.130.0/28",
      "10.65.130.16/28 . 10.65.130.16/28",
    ]);
    expect(elements("ways", { tasks }, buildIpv6Rules)).to.deep.equal([
      "fd00:1::/64 . fd00:1::/64",
      "fd00:1:0:1::/64 . fd00:1:0:1::/64",
    ]);
  });
});

describe("rules of an inner network on the loopback plane", () => {
  const node = { ...INPUT.node, isInner: true, isRelaying: true } as const;
  const backends = API.backends.map((backend) => ({ ...backend, framed: true as const }));
  const framed = { node, routes: [{ ...API, backends }] };

  it("send frames to a task that is framed", () => {
    expect(elements("away", framed)).to.deep.equal([`10.65.130.3 : ${0xc0_a8_4d_02}`]);
    expect(elements("virtual", framed)).to.deep.equal(elements("virtual"));
    expect(elements("anyport", framed)).to.deep.equal(elements("anyport"));
    expect(elements("relayed", framed)).to.deep.equal([]);
  });

  it("relay the known ports of any other task, which gets its share of a virtual address", () => {
    expect(elements("away", { node })).to.deep.equal([]);
    expect(elements("relayed", { node })).to.deep.equal(["10.65.130.3 . 80"]);
    expect(elements("virtual", { node })).to.deep.equal(["10.65.130.200 . tcp . 80 : 10.65.130.2"]);
    expect(buildNftRules({ ...INPUT, node })).to.include("numgen inc mod 2 < 1 ");
    expect(elements("anyport", { node })).to.deep.equal(toAnyPort("10.65.130.2"));
  });

  it("relay to a task that shares this node's network", () => {
    const change = { ...framed, tasks: [task("db", 9)] };
    expect(elements("relayed", change)).to.deep.equal(["10.65.130.2 . 80"]);
    expect(elements("anyport", change)).to.deep.equal(toAnyPort("10.65.130.3"));
  });

  it("hold no task of a network that this node is not on", () => {
    const tasks = [task("db", 9, { networks: [] })];
    expect(elements("away", { ...framed, tasks })).to.deep.equal([]);
    expect(elements("relayed", { node, tasks })).to.deep.equal([]);
  });
});

describe("rules of the kernel plane behind a load balancer", () => {
  it("leave a port with the PROXY protocol to the node, except in host mode", () => {
    const on = (port: number) => ({ ingress: { proxyProtocolPorts: [port] } });
    expect(elements("published", on(8001))).to.have.length(1);
    expect(elements("published", on(8000))).to.deep.equal([]);
    const routes = [{ ...API, hostMode: true } as const];
    expect(elements("published", { ...on(8000), routes })).to.have.length(1);
  });
});

describe("rules of the kernel plane for a relayed node", () => {
  it("route its tasks to its own host, as if it had no relay", () => {
    const backends = API.backends.map((backend) => ({
      ...backend,
      dataAddress: `${backend.dataAddress} via 192.168.77.9:2377`,
    }));
    expect(elements("away")).to.have.length(2);
    expect(elements("away", { routes: [{ ...API, backends }] })).to.deep.equal(elements("away"));
  });
});

describe("rules of the kernel plane for suspect tasks", () => {
  const changed = (...changes: readonly Partial<RouteBackend>[]): Partial<NftRulesInput> => {
    const backends = API.backends.map((backend, at) => ({ ...backend, ...changes[at] }));
    return { routes: [{ ...API, backends }] };
  };

  it("choose the least suspect task, and keep the route to the others", () => {
    const input = changed({ suspect: "node" }, { suspect: "busy" });
    expect(elements("virtual", input)).to.deep.equal(["10.65.130.200 . tcp . 80 : 10.65.130.2"]);
    expect(elements("anyport", input)).to.deep.equal(toAnyPort("10.65.130.2"));
    expect(elements("published", input)).to.deep.equal([
      "192.168.77.1 . tcp . 8000 : 10.65.0.2 . 80",
    ]);
    expect(elements("away", input)).to.deep.equal(elements("away"));
  });

  it("prefer a suspect task to one whose port is closed", () => {
    const closed = { closedPorts: [80] };
    expect(elements("published", changed(closed, { suspect: "busy" }))).to.deep.equal([
      "192.168.77.1 . tcp . 8000 : 10.65.0.3 . 80",
    ]);
    expect(elements("published", changed(closed, closed))).to.deep.equal([]);
  });
});

describe("rules of the kernel plane", () => {
  it("give each task that listens its turn behind a virtual address", () => {
    expect(elements("virtual")).to.deep.equal([
      "10.65.130.200 . tcp . 80 : 10.65.130.2 or 10.65.130.3",
    ]);
    expect(elements("anyport")).to.deep.equal(toAnyPort("10.65.130.2 or 10.65.130.3"));
    expect(elements("listened")).to.deep.equal(["10.65.130.200 . 80"]);
  });

  it("route to a task that is not in rotation, and leave it out of the virtual address", () => {
    const routes = [{ ...API, backends: [], expected: API.backends }];
    expect(elements("away", { routes })).to.deep.equal(elements("away"));
    expect(elements("virtual", { routes })).to.deep.equal([]);
    expect(elements("anyport", { routes })).to.deep.equal([]);
  });

  it("lead a virtual address to starting tasks if none serves, and no task to itself", () => {
    const expected = API.backends.map((backend) => ({ ...backend, starting: true as const }));
    const routes = [{ ...API, backends: [], expected }];
    expect(elements("anyport", { routes })).to.deep.equal(toAnyPort("10.65.130.2 or 10.65.130.3"));
    expect(elements("published", { routes })).to.deep.equal([]);
    const text = buildNftRules({ ...INPUT, routes });
    const [, chain] = /ip saddr 10\.65\.130\.2 goto (\w+)/.exec(text) ?? [];
    expect(text).to.match(new RegExp(`chain ${chain} \\{[^{]*\\{ 0 : 10.65.130.3 \\}`));
    const mixed = [{ ...API, backends: API.backends.slice(1), expected: expected.slice(0, 1) }];
    expect(elements("anyport", { routes: mixed })).to.deep.equal(toAnyPort("10.65.130.3"));
  });

  it("use `ct timeout` only if the kernel has it", () => {
    expect(buildNftRules(INPUT)).to.not.include("ct timeout");
    expect(buildNftRules({ ...INPUT, hasCtTimeout: true })).to.include('ct timeout set "hasty"');
  });

  it("know virtual addresses of networks that a task of this node is on, and no others", () => {
    const tasks = [task("api2", 2, { networks: [] })];
    for (const name of ["vips", "virtual", "ways"]) {
      expect(elements(name, { tasks }), name).to.deep.equal([]);
    }
    expect(elements("ways")).to.deep.equal([`${subnet} . ${subnet}`]);
  });

  it("skip a local task that drains or is gone before the serving table does", () => {
    const only = ["192.168.77.1 . tcp . 8000 : 10.65.0.3 . 80"];
    const tasks = [task("api2", 2, { draining: true })];
    expect(elements("published", { tasks })).to.deep.equal(only);
    expect(elements("published", { tasks: [] })).to.deep.equal(only);
  });

  const both = ["192.168.77.1 . tcp . 8000 : 10.65.0.2 . 80 or 10.65.0.3 . 80"];
  for (const [what, ingress, expected] of [
    ["nothing", {}, both],
    ["bytes", { protocol: "tcp" }, both],
    ["the proxy address", { usesProxyAddress: true }, both],
    ["HTTP", { protocol: "http" }, []],
    ["no compression", { compress: "off" }, both],
    ["compression", { compress: "all" }, []],
    ["a cookie", { stickyCookie: "id" }, []],
    ["another policy", { policy: "least-connections" }, []],
    ["a PROXY header", { proxyProtocol: true }, []],
  ] as const) {
    it(`serve a published port whose service asks for ${what}: ${expected.length > 0}`, () => {
      const routes = [{ ...API, ingress: { ...DEFAULT_INGRESS, ...ingress } }];
      expect(elements("published", { routes })).to.deep.equal(expected);
    });
  }

  it("serve published ports of UDP beside those of TCP", () => {
    const routes = [{ ...API, ports: [], udpPorts: [{ publishedPort: 53, targetPort: 5353 }] }];
    expect(elements("published", { routes })).to.deep.equal([
      "192.168.77.1 . udp . 53 : 10.65.0.2 . 5353 or 10.65.0.3 . 5353",
    ]);
  });

  it("serve published ports on each listen address that the kernel can forward", () => {
    const listenAddresses = ["198.51.100.1", "203.0.113.1", "127.0.0.1", "2001:db8::1"];
    const fronts = elements("published", { listenAddresses }).map((line) => line.split(" ")[0]);
    expect(fronts).to.deep.equal(["198.51.100.1", "203.0.113.1"]);
  });

  it("serve only host-mode ports to clients on the node's own host", () => {
    expect(elements("hostports", {})).to.deep.equal([]);
    const routes = [{ ...API, hostMode: true } as const];
    expect(elements("hostports", { routes })).to.have.length(1);
  });

  it("leave loopback ports to the node's listener, as no task could see the client", () => {
    const node = { ...INPUT.node, address: "127.0.1.4" };
    expect(elements("published", { node })).to.deep.equal([]);
  });

  it("mark a connection with the machine of its task", () => {
    const mark = 0xc0_a8_4d_02;
    expect(elements("away")).to.deep.equal([`10.65.0.3 : ${mark}`, `10.65.130.3 : ${mark}`]);
    expect(elements("away", { machines: [] })).to.deep.equal([]);
  });

  it("mark traffic of an encrypted network for the sealed tunnel", () => {
    const networks = [
      { networkId: BACK, address: "10.65.130.9", subnet, encrypted: true as const },
    ];
    const tasks = [task("db", 9, { networks })];
    const plain = 0xc0_a8_4d_02;
    const sealed = 0x40_a8_4d_02;
    expect(elements("sealed", { tasks })).to.deep.equal([subnet]);
    expect(elements("away", { tasks })).to.deep.equal([
      `10.65.0.3 : ${plain}`,
      `10.65.130.3 : ${sealed}`,
    ]);
    expect(elements("sealed")).to.deep.equal([]);
    // If the node's process carries all frames, encrypted networks need no separate route.
    const node = { ...INPUT.node, isInner: true as const };
    expect(elements("sealed", { tasks, node })).to.deep.equal([]);
  });

  it("are the same for IPv6, and contain no IPv4 address (buildIpv6Rules)", () => {
    const subnet6 = "fd00:77::/64";
    const tasks = [2, 9].map((at) => {
      const networks = [{ networkId: BACK, address: `10.65.130.${at}`, subnet, subnet6 }];
      return task(at === 2 ? "api2" : "db", at, { networks });
    });
    const names = API.names && {
      ...API.names,
      attachments: API.names.attachments.map((attachment) => ({ ...attachment, subnet6 })),
    };
    const routes = [names === undefined ? API : { ...API, names }, { ...API, name: "old" }];
    const seen = (name: string) => elements(name, { tasks, routes }, buildIpv6Rules);
    expect(seen("virtual")).to.deep.equal(["fd00:77::c8 . tcp . 80 : fd00:77::2 or fd00:77::3"]);
    expect(seen("holders")).to.deep.equal(
      ["api2xxx", "dbxxxxx"].map((name, at) => `"skherexx${name}" . fd00:77::${[2, 9][at]}`),
    );
    expect(seen("ways")).to.deep.equal([`${subnet6} . ${subnet6}`]);
    expect(seen("away")).to.deep.equal([`fd00:77::3 : ${0xc0_a8_4d_02}`]);
    expect(seen("published")).to.deep.equal([]);
    expect(buildIpv6Rules({ ...INPUT, tasks, routes })).to.not.match(/10\.65\.|ipv4|\bip saddr/);
  });

  it("also seal published-port traffic to a task that is only on encrypted networks", () => {
    const plain = 0xc0_a8_4d_02;
    const sealed = 0x40_a8_4d_02;
    const attached = (encrypted: boolean): ServiceRoute[] => {
      const attachments = (API.names?.attachments ?? []).map((attachment) => {
        return encrypted ? { ...attachment, encrypted: true as const } : attachment;
      });
      const names = { dnsrr: false, namedPorts: [], attachments };
      return [{ ...API, names }];
    };
    const findMark = (change: Partial<NftRulesInput>) =>
      elements("away", { tasks: [], ...change })[0];
    expect(findMark({ routes: attached(true) })).to.equal(`10.65.0.3 : ${sealed}`);
    expect(findMark({ routes: attached(false) })).to.equal(`10.65.0.3 : ${plain}`);
    const [route = API] = attached(true);
    const backends = route.backends.map((backend) => {
      const more = { networkId: networkId("front"), address: "10.65.132.3" };
      return { ...backend, networks: [...(backend.networks ?? []), more] };
    });
    expect(findMark({ routes: [{ ...route, backends }] }), "on another, too").to.equal(
      `10.65.0.3 : ${plain}`,
    );
  });

  it("confine a task that is only on internal networks", () => {
    const inner = [{ networkId: BACK, address: "10.65.130.9", subnet, internal: true as const }];
    expect(elements("inner", { tasks: [task("db", 9, { networks: inner })] })).to.have.length(1);
    const more = [...inner, { networkId: networkId("front"), address: "10.65.132.9" }];
    expect(elements("inner", { tasks: [task("db", 9, { networks: more })] })).to.deep.equal([]);
  });
});
