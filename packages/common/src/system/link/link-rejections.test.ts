/**
 * Tests invalid peers over real connections: the response they get, that they are counted, and that
 * a valid node is still served.
 */
import { connect as connectTcp, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from "node:tls";
import { expect } from "chai";
import { clusterId, nodeId } from "../../ids.ts";
import { type Log, silentLog } from "../../io/log.ts";
import type { Link, LinkCloseInfo, LinkPath, LinkReceiver } from "../../io/network.ts";
import { DIAL_TIMEOUT_MS, HANDSHAKE_STEP_MS } from "../../limits.ts";
import { wallTime } from "../../time.ts";
import { systemClock } from "../system-clock.ts";
import { createMetrics } from "../telemetry/metrics.ts";
import type { NodeCertificateRequest, RootCa } from "../tls/certificates.ts";
import {
  createRootCa,
  generateNodeKey,
  issueNodeCertificate,
  signClientCertificate,
} from "../tls/certificates.ts";
import type { NodeIdentity } from "../tls/identity.ts";
import { createTlsNetwork, type TlsNetwork } from "./tls-network.ts";

const CLUSTER = clusterId("cluster1");
const HOUR_MS = 60 * 60 * 1000;
const clock = systemClock();
const UPGRADE =
  "GET /raft HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
  "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n" +
  "x-skein-protocol: 1\r\n\r\n";

/** A masked binary frame's head that announces `length` bytes. */
function frameHead(length: number): Buffer {
  const head = Buffer.alloc(14);
  head.writeUInt16BE(0x82_ff, 0);
  head.writeBigUInt64BE(BigInt(length), 2);
  return head;
}

class Recorder implements LinkReceiver {
  link: Link | undefined;
  readonly got: Uint8Array[] = [];
  readonly ends: LinkCloseInfo[] = [];
  opened(link: Link): void {
    this.link = link;
  }
  message(bytes: Uint8Array): void {
    this.got.push(bytes);
  }
  closed(end: LinkCloseInfo): void {
    this.ends.push(end);
  }
}

async function until(what: string, done: () => boolean, limitMs = 8000): Promise<void> {
  const deadline = clock.now() + limitMs;
  while (!done()) {
    if (clock.now() > deadline) throw new Error(`not within ${limitMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

interface Hostile {
  readonly name: string;
  readonly bytes: Buffer;
  /** Close the connection after sending the bytes. */
  readonly end?: true;
}

describe("the listener refuses", () => {
  const metrics = createMetrics();
  const networks: TlsNetwork[] = [];
  const sockets: Socket[] = [];
  let authority: RootCa;
  let server: TlsNetwork;
  let received: Recorder;
  let port = 0;

  const issue = (id: string, more: Partial<NodeCertificateRequest> = {}, by = authority) =>
    issueNodeCertificate(by, {
      ...{ nodeId: nodeId(id), role: "manager", clusterId: CLUSTER, addresses: ["127.0.0.1"] },
      now: clock.wall(),
      ...more,
    });
  const counted = (name: string, label: string): number => {
    const line = new RegExp(`^${name}\\{${label}\\} (\\d+)$`, "m");
    return Number(line.exec(metrics.text())?.[1] ?? 0);
  };
  /** The rejections in the server's log, with their causes. */
  const logged: string[] = [];
  const log: Log = {
    write: (level, message, fields) =>
      void logged.push(`${level}: ${message}: ${fields?.["cause"]}`),
  };
  const rejections = (cause: string) => counted("skein_link_refusals_total", `cause="${cause}"`);
  const dial = async (
    identity: NodeIdentity,
    removed: string[] = [],
    path: LinkPath = "/raft",
  ): Promise<Recorder> => {
    const network = createTlsNetwork({ identity, clock, log: silentLog, metrics });
    networks.push(network);
    network.setDenyList({ removed: new Set(removed), demoted: new Set() });
    const client = new Recorder();
    network.dial({ address: `127.0.0.1:${port}`, path }, client);
    await until("an answer", () => client.link !== undefined || client.ends.length > 0);
    return client;
  };
  const tcp = (): Socket => {
    const socket = connectTcp(port, "127.0.0.1");
    socket.on("error", () => undefined);
    sockets.push(socket);
    return socket;
  };
  const tls = (identity: NodeIdentity, more: ConnectionOptions = {}) =>
    new Promise<TLSSocket>((resolve, reject) => {
      const { certificatePem: cert, privateKeyPem: key } = identity;
      const to = { host: "127.0.0.1", port, rejectUnauthorized: false };
      const socket = connectTls({ ...to, cert, key, ...more });
      sockets.push(socket);
      socket.once("secureConnect", () => resolve(socket));
      socket.on("error", reject);
    });
  /** Opens a link on a raw socket, so the test can send arbitrary bytes. */
  const link = async (): Promise<TLSSocket> => {
    const socket = await tls(await issue("client"));
    socket.on("error", () => undefined);
    socket.write(UPGRADE);
    await until("a link", () => received.link !== undefined);
    return socket;
  };

  before(async () => {
    authority = await createRootCa({ clusterId: CLUSTER, now: clock.wall() });
  });
  beforeEach(async () => {
    received = new Recorder();
    server = createTlsNetwork({
      ...{ identity: await issue("server"), clock, log, metrics },
    });
    logged.length = 0;
    let ready = false;
    const listener = server.listen(
      "127.0.0.1:0",
      { "/raft": () => received, "/split-brain": () => received },
      () => {
        ready = true;
      },
    );
    await until("listening", () => ready);
    port = listener.port();
  });
  afterEach("who belongs is served", async () => {
    received = new Recorder();
    expect((await dial(await issue("friend"))).link).not.to.equal(undefined);
    for (const network of [server, ...networks.splice(0)]) network.close("the test is over");
    for (const socket of sockets.splice(0)) socket.destroy();
  });

  it("a certificate that is not valid yet", async () => {
    const before = rejections("certificate");
    const { ends } = await dial(
      await issue("early", { now: wallTime(clock.wall() + 25 * HOUR_MS) }),
    );
    expect(ends).to.deep.equal([
      { kind: "forbidden", reason: "Cannot trust the client certificate: CERT_NOT_YET_VALID." },
    ]);
    expect(rejections("certificate")).to.equal(before + 1);
    expect(logged).to.deep.equal(["warn: link refused: certificate"]);
  });

  it("no certificate from an issuer whose clock is two hours ahead", async () => {
    const ahead = await issue("ahead", { now: wallTime(clock.wall() + 2 * HOUR_MS) });
    expect((await dial(ahead)).link).not.to.equal(undefined);
  });

  it("an API client's certificate, although our root signed it", async () => {
    const key = generateNodeKey();
    const whose = { clientId: "laptop", clusterId: CLUSTER, publicKey: key.publicKey };
    const times = { now: clock.wall(), lifeMs: HOUR_MS };
    const cert = await signClientCertificate(authority, { ...whose, ...times });
    const socket = await tls(await issue("client"), { cert, key: key.privateKeyPem });
    socket.write(UPGRADE);
    const output = await new Promise((resolve) => socket.once("data", resolve));
    expect(String(output)).to.include("The client certificate is not a node certificate.");
    expect(logged).to.deep.equal(["warn: link refused: certificate"]);
  });

  it("repeated attempts, counting each and logging one line", async () => {
    const before = rejections("certificate");
    const early = await issue("early", { now: wallTime(clock.wall() + 25 * HOUR_MS) });
    for (let turn = 0; turn < 5; turn += 1) await dial(early);
    expect(rejections("certificate")).to.equal(before + 5);
    expect(logged).to.deep.equal(["warn: link refused: certificate"]);
  });

  it("a certificate of another cluster, of its own root or of ours", async () => {
    const other = clusterId("cluster2");
    const foreign = await createRootCa({ clusterId: other, now: clock.wall() });
    const strange = await issue("stranger", { clusterId: other }, foreign);
    const socket = await tls(strange);
    socket.write(UPGRADE);
    const output = await new Promise((resolve) => socket.once("data", resolve));
    expect(String(output)).to.match(/^HTTP\/1.1 403 .*\r\n[^]*Cannot trust the client certificate/);
    const before = rejections("cluster");
    const ours = await tls(await issue("stranger", { clusterId: other }));
    ours.write(UPGRADE);
    const reply = await new Promise((resolve) => ours.once("data", resolve));
    expect(String(reply)).to.include("belongs to cluster cluster1, not cluster2");
    expect(rejections("cluster")).to.equal(before + 1);
    expect(logged).to.include("warn: link refused: cluster");
  });

  it("a removed node, which trusts that reason only from a manager", async () => {
    const client = await dial(await issue("gone"));
    expect(client.link).not.to.equal(undefined);
    server.setDenyList({ removed: new Set(["gone"]), demoted: new Set() });
    await until("the end", () => client.ends.length > 0 && received.ends.length > 0);
    const reason = "Node gone was removed from the cluster.";
    const again = await dial(await issue("gone"));
    expect(again.ends).to.deep.equal([{ kind: "forbidden", reason, cause: "removed" }]);
    expect(rejections("removed")).to.equal(1);
    expect(logged).to.include("warn: link refused: removed");
    server.setIdentity(await issue("server", { role: "worker" }));
    const byWorker = await dial(await issue("gone"));
    expect(byWorker.ends).to.deep.equal([{ kind: "forbidden", reason }]);
  });

  it("a removed node, which ignores a manager that it knows to be removed", async () => {
    server.setDenyList({ removed: new Set(["gone"]), demoted: new Set() });
    const { ends } = await dial(await issue("gone"), ["server"]);
    expect(ends.map(({ kind, cause }) => [kind, cause])).to.deep.equal([["forbidden", undefined]]);
  });

  it("a worker or another cluster on /split-brain, but not a removed manager", async () => {
    server.setDenyList({ removed: new Set(["gone"]), demoted: new Set() });
    const others = [{ role: "worker" }, { clusterId: clusterId("restored") }] as const;
    for (const other of others) {
      await dial(await issue("other", other), [], "/split-brain");
      expect(received.link).to.equal(undefined);
    }
    expect((await dial(await issue("gone"), ["server"], "/split-brain")).ends).to.deep.equal([]);
    expect(received.link?.peer.nodeId).to.equal("gone");
  });

  it("a client without TLS, or with an old TLS version", async () => {
    const before = rejections("handshake");
    const plain = tcp();
    plain.write(UPGRADE);
    await until("the end of the plain one", () => plain.closed);
    expect(plain.bytesRead, "an alert at most").to.be.below(64);
    const old = await tls(await issue("client"), { maxVersion: "TLSv1.2" }).then(
      () => "a handshake",
      (error: Error) => error.message,
    );
    expect(old).to.match(/version/);
    await until("both are counted", () => rejections("handshake") === before + 2);
    expect(logged).to.deep.equal(["warn: link refused: handshake"]);
  });

  it("a probe, which counts as no failure", async () => {
    const before = rejections("handshake");
    const probe = new Recorder();
    server.dial({ address: `127.0.0.1:${port}`, path: "/raft", isProbe: true }, probe);
    await until("the answer", () => probe.ends.length > 0);
    expect(probe.ends[0]?.kind).to.equal("protocol");
    expect(rejections("handshake")).to.equal(before);
  });

  const half = Buffer.concat([frameHead(1000), Buffer.alloc(10)]);
  const frames: readonly Hostile[] = [
    { name: "noise", bytes: Buffer.alloc(512, 0xf7) },
    { name: "a frame of 1 GiB, announced", bytes: frameHead(2 ** 30) },
    { name: "a frame of 2^63 bytes", bytes: Buffer.from("82ff8000000000000000", "hex") },
    { name: "a frame that is not masked", bytes: Buffer.from("820161", "hex") },
    { name: "half a frame", bytes: half, end: true },
  ];
  for (const { name, bytes, end } of frames) {
    it(`${name} on a link, closing it without delivering a message`, async () => {
      const count = () =>
        ["protocol", "closed"].reduce(
          (sum, kind) => sum + counted("skein_links_closed_total", `kind="${kind}"`),
          0,
        );
      const socket = await link();
      const before = { count: count(), memory: process.memoryUsage().rss };
      if (end === true) socket.end(bytes);
      else socket.write(bytes);
      await until("the end", () => received.ends.length > 0);
      expect(received.ends[0]?.kind).to.equal(end === true ? "closed" : "protocol");
      expect(received.got).to.deep.equal([]);
      expect(count()).to.be.above(before.count);
      expect(process.memoryUsage().rss - before.memory).to.be.below(200 * 1024 * 1024);
    });
  }

  it("silent connections, before and after the handshake, and endless headers", async () => {
    const silent = tcp();
    const [polite, slow] = [await tls(await issue("client")), await tls(await issue("client"))];
    const sockets = [silent, polite, slow];
    for (const socket of sockets) socket.on("error", () => undefined).resume();
    slow.write("GET /raft HTTP/1.1\r\nHost: ");
    const trickle = setInterval(() => slow.write("x"), 100);
    slow.once("close", () => clearInterval(trickle));
    await pause(2 * DIAL_TIMEOUT_MS);
    const listClosed = () => sockets.map(({ closed }) => closed);
    expect(listClosed(), "a slow node gets time").to.deep.equal([false, false, false]);
    await until("all are cut", () => !listClosed().includes(false), 2 * HANDSHAKE_STEP_MS);
  }).timeout(3 * HANDSHAKE_STEP_MS);
});
