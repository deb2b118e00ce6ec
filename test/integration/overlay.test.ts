/** Names and virtual addresses of two nodes on one machine, with real sockets and programs. */
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { systemRandom } from "@skein/common/system/system-random";
import { listPortsByAddress } from "@skein/worker/dataplane/shell/probes/socket-cache";
import { expect } from "chai";
import { chooseDnsPort } from "../../packages/worker/src/dns/shell/port.ts";
import { OVERLAY_RETRY_MS } from "../../packages/worker/src/limits.ts";
import { pause, until } from "../support/wait.ts";
import {
  BASE_PORT,
  dial,
  makeAuthority,
  makeIdentity,
  NET,
  readAll,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";

const LISTEN = fileURLToPath(new URL("../../packages/worker/preload/listen.cjs", import.meta.url));
/** Derived from the pid, so that parallel runs do not collide. */
const VIP = `10.127.${process.pid % 250}.${(process.pid >> 8) % 250}`;
const VIP_HERE = VIP.replace("10.", "127.");
const BACK = networkId("back");
const PORT = BASE_PORT + 700;

describe("overlay networks with real sockets", function () {
  this.timeout(30_000);
  let nodes: readonly TestNode[] = [];
  const tasks: TestTask[] = [];

  before(async () => {
    const authority = await makeAuthority();
    const random = systemRandom();
    const named = ["node-v", "node-w"].map((name) => makeIdentity(authority, name));
    const identities = await Promise.all(named);
    nodes = identities.map((identity, at) => new TestNode(identity, 201 + at, { random }));
    await Promise.all(nodes.map((node) => node.waitFor("ready")));
  });
  afterEach(() => {
    for (const node of nodes) node.send({ kind: "routes", routes: [] });
    for (const task of tasks.splice(0)) task.close();
  });
  after(() => {
    for (const node of nodes) node.close();
  });

  async function task(at: number, networks: readonly string[] = ["back"]): Promise<TestTask> {
    const node = nodes[at];
    if (node === undefined) throw new Error("no node");
    const created = new TestTask(node, PORT);
    tasks.push(created);
    await created.serve((socket) => socket.end(created.id));
    created.send({
      targetPorts: [],
      networks: networks.map((id) => ({ networkId: networkId(id), address: "" })),
    });
    return created;
  }

  function route(serving: readonly TestTask[]): ServiceRoute {
    const attachment = {
      networkId: BACK,
      network: "back",
      subnet: "10.127.0.0/16",
      aliases: ["db"],
    };
    return {
      serviceId: serviceId("api"),
      name: "api",
      ports: [],
      names: { dnsrr: false, attachments: [{ ...attachment, vip: VIP }], namedPorts: [] },
      backends: serving.map((backend, at) => ({
        ...backend.backend(),
        // Use the loopback address that the agent would map the task's address to.
        address: backend.hostAddress,
        slot: at + 1,
        networks: [{ networkId: BACK, address: VIP }],
        listens: [PORT],
      })),
    };
  }

  const serve = (...serving: readonly TestTask[]): void => {
    for (const node of nodes) node.send({ kind: "routes", routes: [route(serving)] });
  };

  const responses = async (): Promise<boolean> => {
    const socket = await dial(VIP_HERE, PORT).catch(() => undefined);
    socket?.destroy();
    return socket !== undefined;
  };

  it("find where a task listens, and forward its virtual address to any node", async () => {
    const both = [await task(0), await task(1)];
    for (const backend of both) {
      const { ports } = await backend.node.waitFor(
        "listens",
        ({ taskId }) => taskId === backend.id,
      );
      expect(ports).to.deep.equal([PORT]);
    }
    serve(...both);
    await until(10_000, "the virtual address", responses);
    const received = new Set<string>();
    await until(10_000, "an answer of each", async () => {
      return received.add(await readAll(VIP_HERE, PORT)).size === both.length;
    });
    expect([...received].toSorted()).to.deep.equal(both.map(({ id }) => id).toSorted());
  });

  it("try the next task when one does not respond, and refuse when none does", async () => {
    const good = await task(0);
    const bad = await task(1);
    serve(good, bad);
    await until(10_000, "the virtual address", responses);
    bad.server?.close();
    for (let round = 0; round < 6; round += 1) {
      expect(await readAll(VIP_HERE, PORT)).to.equal(good.id);
    }
    serve();
    await until(10_000, "the socket to close", async () => !(await responses()));
  });

  /** Binds the port on all addresses, as a program of the host does. */
  async function listenEverywhere(port: number): Promise<Server> {
    const server = createServer((socket) => socket.end("host")).listen(port, "0.0.0.0");
    await once(server, "listening");
    return server;
  }

  /** A container of another machine that listens on two ports. */
  function serveContainer(): void {
    const backend = { taskId: taskId("far"), nodeId: nodeId("far"), dataAddress: `${NET}.251:1` };
    const backends = [{ ...backend, address: "10.65.0.9", listens: [PORT + 2, PORT + 3] }];
    for (const node of nodes) node.send({ kind: "routes", routes: [{ ...route([]), backends }] });
  }

  const isBound = async (port: number): Promise<boolean> =>
    (await listPortsByAddress(new Set([VIP_HERE])))?.get(VIP_HERE)?.includes(port) === true;

  it("bind a virtual address only while a plain process is on its network", async () => {
    await task(0, ["other"]);
    serveContainer();
    await pause(3 * OVERLAY_RETRY_MS);
    (await listenEverywhere(PORT + 2)).close();
    const client = await task(0);
    await until(10_000, "the socket", () => isBound(PORT + 2));
    client.close();
    await until(10_000, "the socket to close", async () => !(await isBound(PORT + 2)));
  });

  it("listen for another machine's task only beside a plain process of its network", async () => {
    const far = { taskId: taskId("far"), nodeId: nodeId("far"), dataAddress: "192.0.2.1:1" };
    const networks = [{ networkId: BACK, address: "" }];
    const backends = [{ ...far, address: VIP, networks, listens: [PORT + 2] }];
    nodes[0]?.send({
      kind: "routes",
      routes: [{ serviceId: serviceId("far"), name: "far", ports: [], backends }],
    });

    await task(0, ["other"]);
    await pause(OVERLAY_RETRY_MS);
    expect(await isBound(PORT + 2)).to.equal(false);

    await task(0);
    await until(10_000, "the socket", () => isBound(PORT + 2));
  });

  it("take a port that the host released only when a plain process starts", async () => {
    const program = await listenEverywhere(PORT + 2);
    serveContainer();
    await task(0);
    await until(10_000, "the other port", () => isBound(PORT + 3));
    await until(10_000, "the warning", () =>
      /uses its port/.test([...(nodes[0]?.logged ?? [])].join()),
    );
    program.close();
    await pause(3 * OVERLAY_RETRY_MS);
    expect(await isBound(PORT + 2)).to.equal(false);
    const placed = { kind: "placed", address: `${NET}.252` } as const;
    nodes[0]?.extension?.configure?.({
      ...placed,
      client: { networks: [{ networkId: BACK, address: "" }] },
    });
    await until(10_000, "the socket", () => isBound(PORT + 2));
    nodes[0]?.extension?.configure?.(placed);
  });

  it("answer names as c-ares asks, over UDP and, when long, over TCP", async () => {
    const backend = await task(0);
    const [node] = nodes;
    serve(backend);
    const resolver = new Resolver({ timeout: 2000, tries: 2 });
    resolver.setServers([`${node?.address}:${chooseDnsPort()}`]);
    expect(await resolver.resolve4("api")).to.deep.equal([VIP_HERE]);
    expect(await resolver.resolve4("db.skein.internal", { ttl: true })).to.deep.equal([
      { address: VIP_HERE, ttl: 5 },
    ]);
    expect(await resolver.resolve4("tasks.api")).to.deep.equal([backend.hostAddress]);
    const records = await resolver.resolveSrv(`_${PORT}._tcp.api`);
    // Newer versions of Node.js add the record's type.
    expect(records.map((record) => ({ type: "SRV", ...record }))).to.deep.equal([
      { type: "SRV", name: "1.api.skein.internal", port: PORT, priority: 0, weight: 0 },
    ]);
    const code = (name: string, type: string) =>
      resolver.resolve(name, type).then(
        () => "found",
        (error: NodeJS.ErrnoException) => error.code,
      );
    expect(await code("api", "AAAA")).to.equal("ENODATA");
    expect(await code("nope", "A")).to.equal("ENOTFOUND");
    const many = Array.from({ length: 100 }, () => backend);
    serve(...many);
    await until(
      10_000,
      "every task",
      async () => (await resolver.resolve4("tasks.api")).length === 100,
    );
  });

  it("answer only clients on the network, identified by source address", async () => {
    const inside = await task(0);
    const outside = await task(0, []);
    serve(inside);
    const [node] = nodes;
    const request = async (from: TestTask): Promise<number> => {
      const socket = createSocket("udp4");
      socket.bind(0, from.hostAddress);
      await once(socket, "listening");
      const query = Buffer.from(
        "0001010000010000000000000361706900 0001 0001".replaceAll(" ", ""),
        "hex",
      );
      socket.send(query, chooseDnsPort(), node?.address);
      const [response] = await once(socket, "message");
      socket.close();
      return (response as Buffer).readUInt16BE(2) & 15;
    };
    await until(10_000, "the name", async () => (await request(inside)) === 0);
    expect(await request(outside)).to.equal(3);
  });

  it("just work for Node programs: fetch, net, and dns.lookup in all its forms", async () => {
    const backend = await task(0);
    const [node] = nodes;
    const server = createServer((socket) =>
      socket.end("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"),
    );
    server.listen(PORT + 1, backend.hostAddress);
    await once(server, "listening");
    try {
      const names = route([backend]);
      const listens = [PORT, PORT + 1];
      const backends = names.backends.map((backend) => ({ ...backend, listens }));
      for (const each of nodes) each.send({ kind: "routes", routes: [{ ...names, backends }] });
      await until(10_000, "the virtual address", responses);
      const script = `
        import dns, { lookup } from "node:dns";
        import { promisify } from "node:util";
        const all = await dns.promises.lookup("api", { all: true });
        const { address } = await promisify(lookup)("API");
        const text = await (await fetch("http://api:${PORT + 1}/")).text();
        const local = (await dns.promises.lookup("localhost", 4)).address;
        const missing = await dns.promises.lookup("nope").catch((error) => error.code);
        console.log(JSON.stringify([all, address, text, local, missing]));`;
      const env = {
        PATH: process.env["PATH"],
        NODE_OPTIONS: `--require "${LISTEN}"`,
        SKEIN_HOST: backend.hostAddress,
        SKEIN_DNS: `${node?.address}:${chooseDnsPort()}`,
      };
      const args = ["--input-type=module", "-e", script];
      const { stdout } = await promisify(execFile)(process.execPath, args, { env });
      const [all, address, text, local, missing] = JSON.parse(stdout);
      expect(all).to.deep.equal([{ address: VIP_HERE, family: 4 }]);
      expect([address, text, local]).to.deep.equal([VIP_HERE, "ok", "127.0.0.1"]);
      expect(missing).to.match(/^(ENOTFOUND|EAI_AGAIN)$/);
    } finally {
      server.close();
    }
  });

  it("forward external names upstream, and report when no server responds", async () => {
    const [node] = nodes;
    const { createForwarder } = await import(
      "../../packages/worker/src/dns/shell/forwarder.testing.ts"
    );
    const upstream = createSocket("udp4");
    upstream.bind(0, `${NET}.250`);
    await once(upstream, "listening");
    upstream.on("message", (query, from) => {
      const response = Buffer.from(query);
      response[2] = 0x81;
      upstream.send(response, from.port, from.address);
    });
    const target = { address: `${NET}.250`, port: upstream.address().port };
    const query = Buffer.from(
      "beef010000010000000000000161016200 0001 0001".replaceAll(" ", ""),
      "hex",
    );
    const dead = { address: node?.address ?? "", port: 1 };
    const forwarder = createForwarder([dead, target]);
    const response = await new Promise<Uint8Array | undefined>((resolve) => {
      forwarder.forward(query, 512, resolve, { service: "web" });
    });
    expect(
      Buffer.from(response ?? [])
        .toString("hex")
        .slice(0, 6),
    ).to.equal("beef81");
    const none = createForwarder([dead]);
    const silence = await new Promise((resolve) =>
      none.forward(query, 512, resolve, { service: "web" }),
    );
    expect(silence).to.equal(undefined);
    upstream.close();
  });
});
