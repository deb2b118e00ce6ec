import { containerId } from "@skein/common/api/container";
import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import { toServiceRoute } from "../planes/bridge/members.ts";
import { DNS_RECORD_TYPES, type DnsRecord, type DnsResponse } from "./message.ts";
import { DnsNameTable, IDENTITY_ADDRESS_MAPPER } from "./name-table.ts";
import { resolveDnsQuestion } from "./resolve.ts";

interface Shape {
  readonly on: Readonly<Record<string, string | undefined>>;
  readonly aliases?: readonly string[];
  readonly stack?: string;
  readonly tasks?: number;
  readonly dnsrr?: boolean;
  readonly subnet6?: string;
}

function service(name: string, at: number, shape: Shape): ServiceRoute {
  const networks = Object.keys(shape.on);
  return {
    serviceId: serviceId(name),
    name,
    ports: [],
    names: {
      ...(shape.stack === undefined ? {} : { stack: shape.stack }),
      dnsrr: shape.dnsrr ?? false,
      attachments: Object.entries(shape.on).map(([network, vip]) => ({
        networkId: networkId(network),
        network,
        subnet: "10.65.128.0/23",
        ...(shape.subnet6 === undefined ? {} : { subnet6: shape.subnet6 }),
        aliases: shape.aliases ?? [],
        ...(vip === undefined ? {} : { vip }),
      })),
      namedPorts: [{ name: "http", port: 3000 }],
    },
    backends: Array.from({ length: shape.tasks ?? 2 }, (_, index) => ({
      taskId: taskId(`${name}-${index}`),
      nodeId: nodeId("n1"),
      dataAddress: "127.0.1.4:4789",
      address: `10.65.${at}.${index + 1}`,
      slot: index + 1,
      networks: networks.map((id) => {
        return { networkId: networkId(id), address: `10.65.129.${index}` };
      }),
      listens: [3000],
    })),
  };
}

const ROUTES = [
  service("web", 1, { on: { front: "10.65.128.2" } }),
  service("api", 2, {
    on: { front: "10.65.128.3", back: "10.65.130.3" },
    aliases: ["backend"],
  }),
  service("db", 3, { on: { back: undefined }, dnsrr: true, aliases: ["backend"] }),
  service("empty", 4, { on: { back: undefined }, dnsrr: true, tasks: 0 }),
  service("shop_api", 5, { on: { shop_default: "10.65.132.2" }, stack: "shop" }),
];

const SUBNET6 = "fd12:3456:789a::/64";
const SIX = new DnsNameTable(
  [
    service("web", 1, { on: { front: "10.65.128.2" }, subnet6: SUBNET6 }),
    service("db", 2, { on: { front: undefined }, dnsrr: true, subnet6: SUBNET6 }),
    service("old", 3, { on: { back: "10.65.130.2" } }),
  ],
  {
    vip: (address) => address,
    task: ({ networks }) => networks?.[0]?.address ?? "",
  },
);

const loopback = (address: string) => address.replace(/^10\./, "127.");
const table = new DnsNameTable(ROUTES, {
  vip: loopback,
  task: ({ address }) => loopback(address),
});

function lookup(
  name: string,
  on?: readonly string[],
  type: keyof typeof DNS_RECORD_TYPES = "A",
  rotation = 0,
) {
  const client = { networks: on?.map(networkId), rotation };
  return resolveDnsQuestion(table, client, { name, type: DNS_RECORD_TYPES[type], class: 1 });
}

function lookupIpv6(name: string, on: string, type: keyof typeof DNS_RECORD_TYPES): string {
  const client = { networks: [networkId(on)], rotation: 0 };
  return format(resolveDnsQuestion(SIX, client, { name, type: DNS_RECORD_TYPES[type], class: 1 }));
}

function format(answer: DnsResponse | undefined): string {
  if (answer === undefined) return "forward";
  if (answer.answers.length === 0) {
    expect(answer.authority.map(({ type }) => type)).to.deep.equal(["SOA"]);
    return answer.rcode === "noerror" ? "nodata" : answer.rcode;
  }
  const text = (record: DnsRecord) => {
    if (record.type === "A" || record.type === "AAAA") return record.address;
    if (record.type === "SRV") return `${record.target}:${record.port}`;
    return record.type === "PTR" ? record.target : "soa";
  };
  return answer.answers.map(text).join(" ");
}

describe("the names of a task", () => {
  const queue = service("queue", 6, { on: { back: "10.65.130.6" }, tasks: 3 });
  const hostnames = ["Mq-1", "queue", "shared"];
  const [first, ...starting] = queue.backends.map((task, at) => {
    return { ...task, hostname: hostnames[at] ?? "" };
  });
  const agent = service("agent", 7, { on: { back: undefined }, dnsrr: true });
  const global = agent.backends.map((task) => ({ ...task, slot: 0, hostname: "shared" }));
  const routes = [
    { ...queue, backends: first === undefined ? [] : [first], expected: starting },
    { ...agent, backends: global },
  ];
  const names = new DnsNameTable(routes, { vip: (vip) => vip, task: ({ address }) => address });
  const find = (name: string, on = "back", links = new Map<string, string>()): string => {
    const client = { networks: [networkId(on)], links, rotation: 0 };
    return format(resolveDnsQuestion(names, client, { name, type: DNS_RECORD_TYPES.A, class: 1 }));
  };

  it("are its hostname, short id and name, on its networks only (R1)", () => {
    const short = containerId(taskId("queue-0")).slice(0, 12);
    for (const name of ["mq-1", "mq-1.back", short, "queue.1.queue-0"]) {
      expect([find(name), find(name, "front")], name).to.deep.equal(["10.65.6.1", "forward"]);
    }
    expect(find("agent.n1.agent-1")).to.equal("10.65.7.2");
  });

  it("resolve before it is in rotation, and hide no service (R5)", () => {
    expect(find("queue.2.queue-1")).to.equal("10.65.6.2");
    expect(find("shared")).to.equal("10.65.6.3 10.65.7.1 10.65.7.2");
    expect(find("queue")).to.equal("10.65.130.6");
    expect(find("tasks.queue")).to.equal("10.65.6.1");
  });

  it("are not forwarded in the cluster's zone while the task is missing (R3)", () => {
    expect(find("mq-1.skein.internal")).to.equal("10.65.6.1");
    expect([find("mq-2.skein.internal"), find("mq-2")]).to.deep.equal(["nxdomain", "forward"]);
  });

  it("have the aliases that a client links to them", () => {
    expect(find("broker", "back", new Map([["broker", "mq-1"]]))).to.equal("10.65.6.1");
  });
});

describe("a standalone container's names", () => {
  const on = (name: string, subnet: number, names: readonly string[]) => {
    const where = { subnet: `172.${subnet}.0.0/16`, address: `172.${subnet}.0.2` };
    return { id: name, name, ...where, names, internal: false };
  };
  const networks = [on("local", 18, ["db", "alias"]), on("bridge", 17, [])];
  const route = toServiceRoute({ taskId: taskId("t1"), networks });
  const names = new DnsNameTable([route], IDENTITY_ADDRESS_MAPPER);
  const find = (name: string, network: string, type: number = DNS_RECORD_TYPES.PTR): string => {
    const client = { networks: [networkId(network)], rotation: 0 };
    return format(resolveDnsQuestion(names, client, { name, type, class: 1 }));
  };

  it("have the network as a suffix, also in reverse, and none is on bridge", () => {
    expect(find("db.local", "local", DNS_RECORD_TYPES.A)).to.equal("172.18.0.2");
    expect(find("2.0.18.172.in-addr.arpa", "local")).to.equal("db.local");
    expect(find("2.0.18.172.in-addr.arpa", "bridge")).to.equal("forward");
    expect(find("2.0.17.172.in-addr.arpa", "bridge")).to.equal("forward");
  });
});

describe("names", () => {
  for (const [name, networks, expected] of [
    ["web", ["front"], "127.65.128.2"],
    ["WEB", ["front"], "127.65.128.2"],
    ["web.skein.internal", ["front"], "127.65.128.2"],
    ["web.front", ["front"], "127.65.128.2"],
    ["tasks.web", ["front"], "127.65.1.1 127.65.1.2"],
    ["2.web", ["front"], "127.65.1.2"],
    ["3.web", ["front"], "nxdomain"],
    ["3.web.skein.internal", ["front"], "nxdomain"],
    ["db", ["back"], "127.65.3.1 127.65.3.2"],
    ["tasks.db", ["back"], "127.65.3.1 127.65.3.2"],
    ["empty", ["back"], "nodata"],
    ["backend", ["back"], "127.65.130.3 127.65.3.1 127.65.3.2"],
    ["backend", ["front"], "127.65.128.3"],
    ["api.shop", ["shop_default"], "127.65.132.2"],
    ["shop_api", ["shop_default"], "127.65.132.2"],
    ["nope", ["front"], "forward"],
    ["nope.skein.internal", ["front"], "nxdomain"],
    ["skein.internal", ["front"], "nodata"],
    ["example.com", ["front"], "forward"],
    ["", ["front"], "forward"],
    ["LocalHost", ["front"], "127.0.0.1"],
    ["web.localhost", ["front"], "127.0.0.1"],
    ["notlocalhost", ["front"], "forward"],
  ] as const) {
    it(`${name} on ${networks.join()} is ${expected}`, () => {
      expect(format(lookup(name, networks))).to.equal(expected);
    });
  }

  it("do not resolve for a client that shares no network with them (R1)", () => {
    expect(format(lookup("db", ["front"]))).to.equal("forward");
    expect(format(lookup("tasks.db.skein.internal", ["front"]))).to.equal("nxdomain");
    expect(format(lookup("web", []))).to.equal("forward");
    expect(format(lookup("1.3.65.127.in-addr.arpa", ["front"], "PTR"))).to.equal("nxdomain");
  });

  it("resolve on the client's first network, and all resolve for the node itself", () => {
    expect(format(lookup("api", ["back", "front"]))).to.equal("127.65.130.3");
    expect(format(lookup("api", ["front", "back"]))).to.equal("127.65.128.3");
    expect(format(lookup("db"))).to.equal("127.65.3.1 127.65.3.2");
  });

  it("without a record of the type are no data, not unknown (R2)", () => {
    for (const type of ["AAAA", "MX", "TXT"] as const) {
      expect(format(lookup("web", ["front"], type)), type).to.equal("nodata");
    }
  });

  it("that are not there come with the SOA of their own zone (R2)", () => {
    for (const [name, zone] of [
      ["nope.skein.internal", "skein.internal"],
      ["3.web", ""],
      ["9.9.65.127.in-addr.arpa", ""],
      ["_9._tcp.web.Skein.Internal", "skein.internal"],
    ] as const) {
      const soa = lookup(name, ["front"])?.authority.map((record) => record.name);
      expect(soa, name).to.deep.equal([zone]);
    }
  });

  it("like localhost have loopback addresses and no other records", () => {
    expect(format(lookup("localhost", ["front"], "AAAA"))).to.equal("::1");
    expect(format(lookup("localhost", ["front"], "ANY"))).to.equal("127.0.0.1 ::1");
    expect(format(lookup("localhost", ["front"], "MX"))).to.equal("nodata");
  });

  it("with several addresses rotate their order", () => {
    const first = [0, 1, 2].map((rotation) =>
      format(lookup("tasks.web", ["front"], "A", rotation)),
    );
    expect(first).to.deep.equal([
      "127.65.1.1 127.65.1.2",
      "127.65.1.2 127.65.1.1",
      "127.65.1.1 127.65.1.2",
    ]);
  });

  it("of ports lead to each task, with its address beside (SRV)", () => {
    for (const name of ["_http._tcp.web", "_3000._tcp.web"]) {
      const answer = lookup(name, ["front"], "SRV");
      expect(format(answer)).to.equal("1.web.skein.internal:3000 2.web.skein.internal:3000");
      expect(
        answer?.additional.map((record) => record.type === "A" && record.address),
      ).to.deep.equal(["127.65.1.1", "127.65.1.2"]);
    }
    expect(format(lookup("_9._tcp.web.skein.internal", ["front"], "SRV"))).to.equal("nxdomain");
  });

  for (const [name, on, type, expected] of [
    ["web", "front", "AAAA", "fd12:3456:789a::2"],
    ["web", "front", "A", "10.65.128.2"],
    ["web", "front", "ANY", "10.65.128.2 fd12:3456:789a::2"],
    ["tasks.web", "front", "AAAA", "fd12:3456:789a::100 fd12:3456:789a::101"],
    ["db", "front", "AAAA", "fd12:3456:789a::100 fd12:3456:789a::101"],
    ["old", "back", "AAAA", "nodata"],
    ["web", "back", "AAAA", "forward"],
  ] as const) {
    it(`have addresses of IPv6 where the network has: ${name} ${type} on ${on}`, () => {
      expect(lookupIpv6(name, on, type)).to.equal(expected);
    });
  }

  it("are found for IPv6 addresses (PTR), and foreign addresses are forwarded", () => {
    const reverse = (digits: string) => `${[...digits].toReversed().join(".")}.ip6.arpa`;
    const web = reverse("fd123456789a00000000000000000002");
    expect(lookupIpv6(web, "front", "PTR")).to.equal("web.skein.internal");
    expect(lookupIpv6(web, "back", "PTR")).to.equal("nxdomain");
    const task = reverse("fd123456789a00000000000000000101");
    expect(lookupIpv6(task, "front", "PTR")).to.match(/^2\./);
    const nobody = reverse("fd123456789a00000000000000000999");
    expect(lookupIpv6(nobody, "front", "PTR")).to.equal("nxdomain");
    const other = reverse("20010db8000000000000000000000001");
    expect(lookupIpv6(other, "front", "PTR")).to.equal("forward");
  });

  it("are found for IPv4 addresses (PTR), and foreign addresses are forwarded", () => {
    const reverse = (address: string) => `${address.split(".").reverse().join(".")}.in-addr.arpa`;
    expect(format(lookup(reverse("127.65.1.2"), ["front"], "PTR"))).to.equal(
      "2.web.skein.internal",
    );
    expect(format(lookup(reverse("127.65.128.2"), ["front"], "PTR"))).to.equal(
      "web.skein.internal",
    );
    expect(format(lookup(reverse("127.65.9.9"), ["front"], "PTR"))).to.equal("nxdomain");
    expect(format(lookup(reverse("8.8.8.8"), ["front"], "PTR"))).to.equal("forward");
  });
});

describe("names of suspect tasks (R4)", () => {
  function addresses(name: string, busySlots: readonly number[]): readonly string[] {
    const route = service("db", 3, { on: { back: undefined }, dnsrr: true });
    const backends = route.backends.map((backend) =>
      busySlots.includes(backend.slot ?? 0) ? { ...backend, suspect: "busy" as const } : backend,
    );
    const names = new DnsNameTable([{ ...route, backends }], {
      vip: (address) => address,
      task: ({ address }) => address,
    });
    const question = { name, type: DNS_RECORD_TYPES.A, class: 1 };
    const answers =
      resolveDnsQuestion(names, { networks: undefined, rotation: 0 }, question)?.answers ?? [];
    return answers.flatMap((record) => (record.type === "A" ? [record.address] : []));
  }

  it("resolve only when the name has no better task", () => {
    expect(addresses("db", [1])).to.deep.equal(["10.65.3.2"]);
    expect(addresses("1.db", [1])).to.deep.equal(["10.65.3.1"]);
    expect(addresses("tasks.db", [1, 2])).to.deep.equal(["10.65.3.1", "10.65.3.2"]);
  });
});
