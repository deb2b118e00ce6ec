/**
 * Tests the kernel plane (task networking by VXLAN and nftables) on five simulated machines with
 * three networks, plus a client outside the cluster. Reverse-path filtering is strict and no
 * machine has a default route, so the plane must add every route that it needs.
 */
import { type NetworkId, networkId, serviceId, taskId } from "@skein/common/ids";
import { deriveIpv6Address } from "@skein/common/ipv6";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import {
  taskInterfaceName,
  taskNamespaceName,
} from "../../packages/worker/src/planes/kernel/names.ts";
import type { NetworkPlaneTask } from "../../packages/worker/src/planes/plane.ts";
import { until } from "../support/wait.ts";
import { type Host, Machines, POOL } from "./machines.ts";
import { PORT } from "./program.ts";

const FRONT = networkId("front");
const BACK = networkId("back");
const SIDE = networkId("side");
const SUBNETS = { [FRONT]: "10.65.128.0/23", [BACK]: "10.65.130.0/23", [SIDE]: "10.65.132.0/23" };
/** The front network has no IPv6. */
const SUBNETS6 = { [BACK]: "fd00:77::/64", [SIDE]: "fd00:88::/64" };
const PUBLISHED = 8000;
/** The virtual address of the service "api" on the network "back". */
const VIP = "10.65.130.200";
const UNREACHABLE = /^(ENETUNREACH|EHOSTUNREACH)$/;

interface Placed extends NetworkPlaneTask {
  readonly host: Host;
  readonly service: string;
  readonly slot: number;
}

describe("kernel plane, five machines", function () {
  this.timeout(120_000);
  const machines = new Machines(5);
  const { hosts } = machines;
  const placed: Placed[] = [];

  before(async () => {
    await machines.make();
    await Promise.all(hosts.map((host) => open(host, [])));
    // web is on front and back, api and db on back, shop on front, and mill on side.
    place("web", 0, [FRONT, BACK]);
    place("api", 1, [BACK]);
    place("api", 2, [BACK]);
    place("db", 3, [BACK]);
    place("shop", 4, [FRONT]);
    place("mill", 4, [SIDE]);
    await Promise.all(placed.map(begin));
    await Promise.all(hosts.map((host) => sendRoutes(host)));
  });

  after(() => machines.remove());

  async function open(host: Host, running: readonly NetworkPlaneTask[]): Promise<void> {
    await host.send({ kind: "open", node: { ...host.node, pool: POOL }, running });
    const addresses = hosts.map(({ node }) => node.address);
    await host.send({ kind: "tell", message: { kind: "hosts", hosts: addresses } });
  }

  async function begin({ host, service, slot, ...task }: Placed): Promise<void> {
    await host.send({ kind: "begin", task, argv: machines.program(`${service}.${slot}`) });
  }

  function place(service: string, at: number, networks: readonly NetworkId[]): void {
    const host = hosts[at];
    if (host === undefined) throw new Error("no host");
    const number = placed.length + 2;
    const slot = placed.filter((other) => other.service === service).length + 1;
    const addresses = networks.map((id) => {
      const subnet = SUBNETS[id] ?? "";
      return { networkId: id, ...getSubnets(id), address: subnet.replace("0/23", String(number)) };
    });
    const id = taskId(`${service}${slot}`.padEnd(25, "x"));
    const where = { address: `10.65.0.${number}`, networks: addresses };
    placed.push({ host, service, slot, taskId: id, ...where });
  }

  function getSubnets(id: NetworkId) {
    const [subnet = "", subnet6] = [SUBNETS[id], SUBNETS6[id]];
    return subnet6 === undefined ? { subnet } : { subnet, subnet6 };
  }

  /** Sends the routes to a host. They are in the kernel when this resolves. */
  async function sendRoutes(host: Host, serving: readonly Placed[] = placed): Promise<void> {
    const routes = ["web", "api", "db", "shop"].map((name) => buildRoute(name, serving));
    await host.send({ kind: "tell", message: { kind: "routes", routes } });
    await host.send({ kind: "audit" });
  }

  function buildRoute(name: string, serving: readonly Placed[]): ServiceRoute {
    const tasks = serving.filter(({ service }) => service === name);
    const isApi = name === "api";
    const attachments = task(name).networks.map(({ networkId: id }) => {
      const base = { networkId: id, network: id, ...getSubnets(id), aliases: [] };
      return isApi ? { ...base, vip: VIP } : base;
    });
    return {
      serviceId: serviceId(name),
      name,
      ports: isApi ? [{ publishedPort: PUBLISHED, targetPort: PORT }] : [],
      udpPorts: isApi ? [{ publishedPort: PORT, targetPort: PORT }] : [],
      names: { dnsrr: !isApi, attachments, namedPorts: [] },
      backends: tasks.map(({ host, taskId: id, address, slot, networks }) => ({
        taskId: id,
        nodeId: host.node.id,
        dataAddress: `${host.node.address}:4789`,
        address,
        slot,
        networks,
        listens: [PORT],
      })),
    };
  }

  function task(service: string, slot = 1): Placed {
    const found = placed.find((other) => other.service === service && other.slot === slot);
    if (found === undefined) throw new Error(`no task ${service}.${slot}`);
    return found;
  }

  const inner = (member: Placed) =>
    member.networks.find((n) => n.networkId === BACK)?.address ?? "";
  const run = (host: Host, line: string) => host.send({ kind: "run", argv: line.split(" ") });
  /** Runs an `ip` command in a task's namespace, as a task with root rights there could. */
  const inside = ({ host, taskId: id }: Placed, line: string) =>
    run(host, line.replace("ip", `ip -n ${taskNamespaceName(host.node.id, id)}`));
  const beside = (member: Placed) => deriveIpv6Address(getSubnets(BACK), inner(member)) ?? "";
  const get = async (from: string, host: string, port = PORT): Promise<string> => {
    const [response = ""] = await machines.request(from, {
      kind: "get",
      to: `http://${host}:${port}/`,
    });
    return response;
  };
  const published = (host: Host | undefined) => `${host?.node.address}:${PUBLISHED}`;

  it("lets any program resolve the tasks of its networks on other hosts", async () => {
    const own = [inner(task("web")), beside(task("web"))].map((address) => `db.1 ${address}`);
    expect(await get("web.1", "db")).to.be.oneOf(own);
    expect(await get("api.1", "2.api")).to.match(/^api\.2 /);
    expect(await get("shop.1", "web")).to.match(/^web\.1 /);
    expect(await get("shop.1", task("web").networks[0]?.address ?? "")).to.match(/^web\.1 /);
  });

  it("isolates networks, by name and by address", async () => {
    expect(await get("shop.1", "db")).to.match(/^(ENOTFOUND|EAI_AGAIN)$/);
    for (const address of [inner(task("db")), VIP, task("db").address]) {
      expect(await get("shop.1", address), address).to.match(UNREACHABLE);
    }
    expect(await get("db.1", task("shop").networks[0]?.address ?? "")).to.match(UNREACHABLE);
  });

  it("balances a virtual address round-robin, and preserves the client's address", async () => {
    const own = inner(task("db"));
    const url = `http://${VIP}:${PORT}/`;
    const responses = await machines.request("db.1", { kind: "get", to: url, times: 4 });
    const each = [`api.1 ${own}`, `api.2 ${own}`];
    expect(responses.toSorted()).to.deep.equal(each.flatMap((line) => [line, line]));
    const datagrams = await machines.request("db.1", { kind: "ask", to: VIP, times: 2 });
    expect(datagrams.toSorted()).to.deep.equal(each);
    // A request that is balanced back to its sender comes from the node's gateway address.
    const self = await machines.request("api.1", { kind: "get", to: url, times: 2 });
    expect(self.toSorted()).to.deep.equal(["api.1 169.254.1.2", `api.2 ${inner(task("api"))}`]);
    const echoes = await machines.request("api.1", { kind: "ask", to: VIP, times: 2 });
    expect(echoes.toSorted()).to.deep.equal([`api.1 ${VIP}`, `api.2 ${inner(task("api"))}`]);
    expect(await get("db.1", VIP, PORT + 1)).to.equal("ECONNREFUSED");
  });

  it("does the same over IPv6, on a dual-stack network", async () => {
    const names = async (from: string, query: string) =>
      (await machines.request(from, { kind: "names", to: query }))[0];
    const [db = "", own = ""] = ["db", "web"].map((service) => beside(task(service)));
    expect(await names("web.1", "db")).to.equal(db);
    expect(await names("web.1", db)).to.equal("1.db.skein.internal");
    expect(await names("shop.1", "web")).to.equal("ENODATA");
    expect(await get("web.1", `[${db}]`)).to.equal(`db.1 ${own}`);
    const vip = await names("db.1", "api");
    const to = `http://[${vip}]:${PORT}/`;
    const each = [`api.1 ${db}`, `api.2 ${db}`];
    const responses = await machines.request("db.1", { kind: "get", to, times: 4 });
    expect(responses.toSorted()).to.deep.equal(each.flatMap((line) => [line, line]));
    const datagrams = await machines.request("db.1", { kind: "ask", to: vip ?? "", times: 2 });
    expect(datagrams.toSorted()).to.deep.equal(each);
    const self = await machines.request("api.1", { kind: "get", to, times: 2 });
    const node = "fd53:6b65:696e::a9fe:102";
    expect(self.toSorted()).to.deep.equal([`api.1 ${node}`, `api.2 ${beside(task("api"))}`]);
    expect(await get("db.1", `[${vip}]`, PORT + 1)).to.equal("ECONNREFUSED");
  });

  it("refuses IPv6 at once for an IPv4-only program, so that clients fall back", async () => {
    const apis = placed.filter(({ service }) => service === "api");
    const chain = "add chain ip6 foreign f { type filter hook input priority 0; }";
    const rule = `add rule ip6 foreign f tcp dport ${PORT} reject with tcp reset`;
    const rules = ["add table ip6 foreign", chain, rule].join("; ");
    const nft = async (text: string): Promise<void> => {
      for (const { host, taskId: id } of apis) {
        const where = ["ip", "netns", "exec", taskNamespaceName(host.node.id, id)];
        await host.send({ kind: "run", argv: [...where, "nft", text] });
      }
    };
    await nft(rules);
    const [vip = ""] = await machines.request("db.1", { kind: "names", to: "api" });
    expect(await get("db.1", `[${vip}]`)).to.equal("ECONNREFUSED");
    expect(await get("db.1", "api")).to.match(/^api\.\d 10\.65\./);
    await nft("delete table ip6 foreign");
  });

  it("confines IPv6 to a network's tasks, even if a task adds its own routes", async () => {
    const machine = (at: number) => `fd00:99::${at}`;
    for (const [at, host] of hosts.entries()) {
      await run(host, `ip addr add ${machine(at)}/64 dev u0 nodad`);
    }
    await machines.onClient(`ip addr add ${machine(9)}/64 dev u0 nodad`.split(" "));
    const db = task("db");
    const mill = task("mill");
    const shop = task("shop");
    const to = beside(task("db"));
    const nextHop = "via fe80::1 dev eth0 onlink";
    await inside(db, `ip route add fd00:99::/64 ${nextHop}`);
    await inside(mill, `ip route add fd00::/16 ${nextHop}`);
    expect(await get("mill.1", `[${to}]`), "another network").to.match(UNREACHABLE);
    expect(await get("db.1", `[${machine(9)}]`), "the world").to.match(UNREACHABLE);
    await machines.onClient(`ip route add fd00:77::/64 via ${machine(3)}`.split(" "));
    // Both requests time out, although a return route exists.
    const [node, outside] = await Promise.all([
      get("db.1", `[${machine(3)}]`),
      get("client", `[${to}]`),
    ]);
    expect([node, outside]).to.deep.equal(["TimeoutError", "TimeoutError"]);
    // On a network without IPv6, the node disables IPv6 on the task's interface.
    const device = taskInterfaceName(shop.host.node.id, shop.taskId);
    const off = `cat /proc/sys/net/ipv6/conf/${device}/disable_ipv6`;
    expect(await run(shop.host, off)).to.equal("1");
    expect(await get("web.1", `[${to}]`)).to.match(/^db\.1 /);
  });

  it("serves every node's published port, and the task sees the client's address", async () => {
    const client = machines.clientAddress();
    for (const host of hosts) {
      const to = `http://${published(host)}/`;
      const responses = await machines.request("client", { kind: "get", to, times: 2 });
      expect(responses.toSorted()).to.deep.equal([`api.1 ${client}`, `api.2 ${client}`]);
    }
  });

  it("serves a published UDP port the same way", async () => {
    const client = machines.clientAddress();
    for (const host of hosts.slice(0, 2)) {
      const to = host.node.address;
      const responses = await machines.request("client", { kind: "ask", to, times: 2 });
      expect(responses.toSorted()).to.deep.equal([`api.1 ${client}`, `api.2 ${client}`]);
    }
  });

  it("allows outbound traffic from the node's address, and blocks inbound traffic", async () => {
    const { host, address } = task("db");
    expect(await get("db.1", machines.clientAddress())).to.equal(`client ${host.node.address}`);
    const addRoute = `ip route replace ${address} via ${host.node.address}`;
    await machines.onClient(addRoute.split(" "));
    expect(await get("client", address)).to.equal("TimeoutError");
  });

  it("keeps serving while its agent is dead, and the next agent adopts the tasks", async () => {
    const { host } = task("api");
    const to = published(host);
    const talk = async () => (await machines.request("client", { kind: "talk", to }))[0];
    const first = await talk();
    await host.kill();
    expect(await talk()).to.equal(first);
    expect(await get("client", host.node.address, PUBLISHED)).to.match(/^api/);
    host.start();
    await open(host, [task("api")]);
    expect(await talk()).to.equal(first);
    await sendRoutes(host);
    expect(await talk()).to.equal(first);
    expect(await get("db.1", inner(task("api")))).to.match(/^api\.1 /);
  });

  it("stops sending to a draining task, but keeps its open connections", async () => {
    const [host] = hosts;
    const to = published(host);
    const both = async () => (await machines.request("client", { kind: "talk", to }))[0];
    const first = await both();
    const rest = placed.filter(({ service, slot }) => !first?.startsWith(`${service}.${slot}`));
    for (const target of hosts) await sendRoutes(target, rest);
    expect(await both()).to.equal(first);
    const request = { kind: "get", to: `http://${to}/`, times: 3 } as const;
    const others = await machines.request("client", request);
    expect(others).to.not.include(first);
    for (const target of hosts) await sendRoutes(target);
  });

  it("resets a forwarded connection once its service requires authentication", async () => {
    const host = hosts[3] ?? expect.fail("no host");
    const talk = () => machines.request("client", { kind: "talk", to: published(host) });
    expect((await talk())[0]).to.match(/^api\./);
    const ingress = { ...DEFAULT_INGRESS, protocol: "http", http: { basicAuth: "users" } } as const;
    const routes = [{ ...buildRoute("api", placed), ingress }];
    await host.send({ kind: "tell", message: { kind: "routes", routes } });
    await host.send({ kind: "audit" });
    expect(await talk()).to.deep.equal(["ECONNRESET"]);
    await sendRoutes(host);
  });

  it("only delays a client by a second when a task refuses or does not respond", async () => {
    const request = { kind: "get", to: `http://${published(hosts[0])}/`, times: 2 } as const;
    const other = (await machines.request("client", request)).filter((line) =>
      line.startsWith("api.1"),
    );
    expect(other).to.have.length(1);
    const { host } = task("api", 2);
    const chain = "add chain ip foreign f { type filter hook forward priority 5; }";
    const filter = `add table ip foreign; ${chain}`;
    for (const how of ["reject with tcp reset", "drop"]) {
      await host.send({ kind: "run", argv: ["nft", filter] });
      const rule = `add rule ip foreign f tcp dport ${PORT} ${how}`;
      await host.send({ kind: "run", argv: ["nft", rule] });
      expect(await machines.request("client", request), how).to.deep.equal([...other, ...other]);
      await host.send({ kind: "run", argv: ["nft", "delete table ip foreign"] });
    }
  });

  it("firewall-blocking: reports dropped packets, until its remedy is applied", async () => {
    const { host, networks } = task("db");
    const connect = () => get("web.1", networks[0]?.address ?? "");
    const check = async (): Promise<string> => String(await host.send({ kind: "firewall" }));
    const chain = "add chain ip wall f { type filter hook forward priority 0; policy drop; }";
    expect(await check()).to.equal("");
    await host.send({ kind: "audit" });
    const repairs = await host.send({ kind: "audit" });

    await host.send({ kind: "run", argv: ["nft", `add table ip wall; ${chain}`] });
    const dropped = connect();
    const remedy = await until(60_000, "a fault", async () => (await check()) || undefined);
    await host.send({ kind: "run", argv: ["sh", "-c", remedy.replace(/^.*?: /, "")] });
    await dropped;

    await until(60_000, "no fault", async () => {
      await connect();
      return (await check()) === "";
    });
    expect(await host.send({ kind: "audit" }), "counting changes no rule").to.equal(repairs);
    await run(host, "nft delete table ip wall");
  });

  it("stays idle, repairs its own rules and routes, and keeps foreign ones", async () => {
    const { host } = task("web");
    const before = Number(await host.send({ kind: "audit" }));
    expect(Number(await host.send({ kind: "audit" }))).to.equal(before);
    await run(host, "nft add table ip foreign");
    await run(host, "ip route add 10.65.99.0/24 dev u0 metric 7");
    await run(host, `nft flush chain ip skein_${host.node.id.slice(0, 6)} lead`);
    await run(host, `ip route del ${task("web").address}`);
    expect(Number(await host.send({ kind: "audit" }))).to.equal(before + 2);
    // Audit once more, so that the plane reads back its own repair and notices the next change.
    await host.send({ kind: "audit" });
    await run(host, `nft flush chain ip6 skein_${host.node.id.slice(0, 6)} lead`);
    await run(host, `ip route del ${beside(task("web"))}`);
    expect(Number(await host.send({ kind: "audit" }))).to.equal(before + 4);
    expect(await get("web.1", "db")).to.match(/^db\.1 /);
    expect(await get("web.1", `[${beside(task("db"))}]`)).to.match(/^db\.1 /);
    expect(await run(host, "nft list tables")).to.include("foreign");
    expect(await run(host, "ip route show 10.65.99.0/24")).to.include("metric 7");
  });
});
