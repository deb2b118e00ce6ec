/** Bridge networks of standalone containers: real namespaces, with busybox as the container. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { nodeId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import { skip } from "@skein/common/system/skip.testing";
import { type BridgeNamespaces, BridgeNetworks } from "@skein/worker/planes/bridge/bridges";
import type { BridgeMember } from "@skein/worker/planes/bridge/members";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { BUSYBOX, needContainerNetworks, OUTSIDE } from "./busybox.ts";

/** Answers every question with the address 192.0.2.9. */
const DNS_SERVER = `const socket = require("dgram").createSocket("udp4").bind(53);
socket.on("message", (query, { port, address }) => {
  const head = Buffer.from("81800001000100000000", "hex");
  const record = Buffer.from("c00c00010001000000010004c0000209", "hex");
  socket.send([query.subarray(0, 2), head, query.subarray(12), record], port, address);
});`;

/** Responds with the client's address, over UDP and TCP. */
const ADDRESS_SERVER = `const socket = require("dgram").createSocket("udp4");
socket.on("message", (_, { port, address }) => socket.send(address, port, address));
const tcp = require("net").createServer((client) => client.end(client.remoteAddress));
socket.bind(80, () => tcp.listen(80, "0.0.0.0"));`;

/** Each of `nets` is the second octet of a subnet: 18 means 172.18.0.0/16. */
function member(name: string, host: number, ...nets: readonly number[]): BridgeMember {
  const networks = nets.map((net) => ({
    id: `net${net}`,
    subnet: `172.${net}.0.0/16`,
    address: `172.${net}.0.${host}`,
    names: [name],
    internal: false,
  }));
  return { taskId: taskId(`${host}${name}`), networks };
}

function routeTo(
  { userNamespace, networkNamespace }: BridgeNamespaces,
  program = BUSYBOX,
): readonly string[] {
  const user =
    userNamespace === undefined ? [] : ["--preserve-credentials", `--user=${userNamespace}`];
  return [...user, `--net=${networkNamespace}`, program];
}

function output(location: BridgeNamespaces, line: string): Promise<string> {
  return new Promise((done) => {
    execFile(
      "nsenter",
      [...routeTo(location), ...line.split(" ")],
      { env: { PATH: process.env["PATH"] } },
      (_, out, err) => done(out + err),
    );
  });
}

describe("bridge networks", function () {
  this.timeout(60_000);
  const web = member("web", 2, 18);
  const fetchWeb = (location: BridgeNamespaces) => output(location, "wget -qO- http://172.18.0.2/");
  const lookupWeb = (location: BridgeNamespaces) =>
    output(location, `nslookup -type=a web. ${location.nameServer}`);
  let directory: string;
  let bridges: BridgeNetworks;
  let server: ChildProcess | undefined;

  function open(): BridgeNetworks {
    const entry = new URL("../../packages/worker/dist/", import.meta.url).href;
    return new BridgeNetworks({
      id: nodeId("bridge"),
      directory,
      entry,
      log: silentLog,
      metrics: noMetrics,
    });
  }

  async function fromNode(): Promise<string> {
    const socket = await until(30_000, "the server listens", () => bridges.connect(web.taskId, 80));
    socket.write("GET / HTTP/1.0\r\n\r\n");
    return text(socket);
  }

  before(async function () {
    needContainerNetworks(this);
    directory = mkdtempSync(join(tmpdir(), "skein-bridges-"));
    writeFileSync(join(directory, "index.html"), "hello");
    bridges = open();
    await bridges.adopt([]);
    server = spawn("nsenter", [
      ...routeTo(await bridges.attach(web)),
      "httpd",
      "-f",
      "-h",
      directory,
    ]);
  });
  after(async () => {
    server?.kill("SIGKILL");
    await bridges?.close(false);
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
  });

  it("lets the node connect to a container's port", async () => {
    expect(await fromNode()).to.match(/hello$/);
  });

  it("shows a container the address of a published port's client", async () => {
    const seen = member("seen", 8, 18);
    const node = routeTo(await bridges.attach(seen), process.execPath);
    const program = spawn("nsenter", [...node, "-e", ADDRESS_SERVER]);
    const client = "203.0.113.7";
    const { socket, destination } = await bridges.udp("172.18.0.8", client);
    try {
      const tcp = await until(30_000, "it listens", () => bridges.connect(seen.taskId, 80, client));
      expect(await text(tcp)).to.equal(client);
      socket.send("?", 80, destination);
      expect(String((await once(socket, "message"))[0])).to.equal(client);
    } finally {
      socket.close();
      program.kill("SIGKILL");
      await bridges.detach(seen.taskId);
    }
  });

  it("resolves and reaches a container only from a network that it is on", async () => {
    const location = await bridges.attach(member("app", 3, 19));
    expect(await lookupWeb(location)).to.include("NXDOMAIN");
    expect(await fetchWeb(location)).to.include("can't connect");
    await bridges.attach(member("app", 3, 19, 18));
    expect(await lookupWeb(location)).to.include("172.18.0.2");
    expect(await fetchWeb(location)).to.equal("hello");
    await bridges.attach(member("app", 3));
    expect(await fetchWeb(location)).to.include("Network is unreachable");
  });

  it("forwards outside names to a container's own server, and lets every user ping", async () => {
    const location = await bridges.attach({ ...member("own", 7, 18), dns: { servers: ["::1"] } });
    const dnsd = spawn("nsenter", [...routeTo(location, process.execPath), "-e", DNS_SERVER]);
    try {
      const lookup = (name: string) => output(location, `nslookup -type=a ${name}. 127.0.0.11`);
      await until(30_000, "nas resolves", async () => (await lookup("nas")).includes("192.0.2.9"));
      expect(await lookup("web")).to.include("172.18.0.2");
    } finally {
      dnsd.kill("SIGKILL");
    }
    expect(await output(location, "cat /proc/sys/net/ipv4/ping_group_range")).to.match(/^0\t/);
  });

  it("opens an outbound connection only while the destination listens", async function () {
    if (OUTSIDE === undefined) skip(this, "it needs an IPv4 address besides loopback");
    const location = await bridges.attach(web);
    let accepted = 0;
    const outside = createServer((client) => {
      accepted += 1;
      client.resume().end(`HTTP/1.0 200 OK\r\n\r\nconnection ${accepted}`);
    });
    await once(outside.listen(0, OUTSIDE), "listening");
    const wget = `wget -qO- http://${OUTSIDE}:${(outside.address() as AddressInfo).port}/`;
    const response = await output(location, wget);
    outside.close();
    expect(response).to.equal("connection 1");
    expect(await output(location, wget)).to.include("Connection refused");
  });

  it("gives an address to the next container at once", async () => {
    const first = member("first", 4, 18);
    await bridges.attach(first);
    await bridges.detach(first.taskId);
    expect(await fetchWeb(await bridges.attach(member("second", 4, 18)))).to.equal("hello");
  });

  it("is adopted by the next worker, which finds containers that lost a network", async () => {
    await bridges.close(true);
    bridges = open();
    const lost = member("lost", 5, 18);
    expect(await bridges.adopt([web, lost])).to.deep.equal([lost.taskId]);
    expect(await fromNode()).to.match(/hello$/);
    expect(await lookupWeb(await bridges.attach(member("late", 6, 18)))).to.include("172.18.0.2");
  });
});
