/** Tests beyond the network contract suite: certificates, hostile peers, half-open sockets. */

import { once } from "node:events";
import { request } from "node:https";
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { connect as connectTls, createServer as createTlsServer, TLSSocket } from "node:tls";
import { expect } from "chai";
import { WebSocket } from "ws";
import { clusterId, nodeId } from "../../ids.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import { silentLog } from "../../io/log.ts";
import type { Link, LinkCloseInfo, LinkReceiver, PeerIdentity } from "../../io/network.ts";
import {
  DIAL_TIMEOUT_MS,
  HANDSHAKE_STEP_MS,
  HANDSHAKES_MAX,
  MESSAGE_BYTES_MAX,
} from "../../limits.ts";
import { instant, wallTime } from "../../time.ts";
import { systemClock } from "../system-clock.ts";
import { createMetrics } from "../telemetry/metrics.ts";
import {
  createRootCa,
  issueNodeCertificate,
  NODE_CERTIFICATE_VALIDITY_MS,
  type RootCa,
} from "../tls/certificates.ts";
import { HANDSHAKE_EVICT_MS } from "../tls/handshake-limiter.ts";
import type { NodeIdentity } from "../tls/identity.ts";
import { createTlsNetwork, type TlsNetwork, type TlsNetworkOptions } from "./tls-network.ts";
import { LINK_SILENCE_MAX_MS } from "./ws-link.ts";

const CLUSTER = clusterId("cluster1");
const clock = systemClock();

class Recorder implements LinkReceiver {
  link: Link | undefined;
  readonly got: Uint8Array[] = [];
  readonly ends: LinkCloseInfo[] = [];
  drains = 0;
  drained(): void {
    this.drains += 1;
  }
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

/** A manual clock, so ten seconds of silence take no real time. */
class HandClock implements Clock {
  #now = 0;
  readonly #timers = new Set<{ readonly at: number; readonly what: () => void }>();
  now = () => instant(this.#now);
  wall = () => wallTime(Date.now());
  after(delayMs: number, what: () => void): Timer {
    const timer = { at: this.#now + delayMs, what };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }
  advance(milliseconds: number): void {
    this.#now += milliseconds;
    for (const timer of [...this.#timers]) {
      if (timer.at <= this.#now && this.#timers.delete(timer)) timer.what();
    }
  }
}

function issue(authority: RootCa, id: string, more: { wall?: number; role?: "worker" } = {}) {
  return issueNodeCertificate(authority, {
    nodeId: nodeId(id),
    role: more.role ?? "manager",
    clusterId: CLUSTER,
    addresses: ["127.0.0.1"],
    now: wallTime(more.wall ?? clock.wall()),
  });
}

async function until(what: string, done: () => boolean): Promise<void> {
  const deadline = clock.now() + 20_000;
  while (!done()) {
    if (clock.now() > deadline) throw new Error(`not within 20 s: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

/** A proxy for one connection. It can ration the bytes toward `port`. */
async function openWire(port: number) {
  const toServer = new PassThrough();
  const far = connectTcp({ host: "127.0.0.1", port, noDelay: true });
  toServer.pipe(far);
  const proxy = createServer({ noDelay: true }, (near) => {
    proxy.close();
    for (const socket of [near, far]) socket.unref().on("error", () => undefined);
    far.pipe(near).pipe(toServer);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    hold: () => toServer.unpipe(far),
    pass: (bytes: number) => far.write(toServer.read(bytes) ?? ""),
    release: () => toServer.pipe(far),
  };
}

describe("createTlsNetwork", () => {
  const networks: TlsNetwork[] = [];
  const metrics = createMetrics();
  let authority: RootCa;
  let foreign: RootCa;
  let server: Recorder;
  let serverNetwork: TlsNetwork;
  let address: string;
  let port: number;

  const open = (identity: NodeIdentity, more: Partial<TlsNetworkOptions> = {}) => {
    const network = createTlsNetwork({ identity, clock, log: silentLog, metrics, ...more });
    networks.push(network);
    return network;
  };
  const dial = async (network: TlsNetwork) => {
    const client = new Recorder();
    network.dial({ address, path: "/raft" }, client);
    await until("an answer", () => client.link !== undefined || client.ends.length > 0);
    return client;
  };
  const rejections = (cause: string) => {
    const line = new RegExp(`^skein_link_refusals_total\\{cause="${cause}"\\} (\\d+)$`, "m");
    return Number(line.exec(metrics.text())?.[1] ?? 0);
  };

  before(async () => {
    authority = await createRootCa({ clusterId: CLUSTER, now: clock.wall() });
    foreign = await createRootCa({ clusterId: CLUSTER, now: clock.wall() });
  });
  beforeEach(async () => {
    server = new Recorder();
    serverNetwork = open(await issue(authority, "server"));
    let ready = false;
    const listener = serverNetwork.listen("127.0.0.1:0", { "/raft": () => server }, () => {
      ready = true;
    });
    await until("listening", () => ready);
    port = listener.port();
    address = `127.0.0.1:${port}`;
  });
  afterEach(() => {
    for (const network of networks.splice(0)) network.close("the test is over");
  });

  const rawTls = (identity: NodeIdentity, session?: Buffer): Promise<TLSSocket> =>
    new Promise((resolve, reject) => {
      const socket = connectTls({
        ...{ host: "127.0.0.1", port, rejectUnauthorized: false },
        cert: identity.certificatePem,
        key: identity.privateKeyPem,
        ...(session === undefined ? {} : { session }),
      });
      socket.once("secureConnect", () => resolve(socket));
      socket.once("error", reject);
    });
  const upgrade = "GET /raft HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n";
  const send = (socket: TLSSocket, head: string): Promise<string> =>
    new Promise((resolve) => {
      let text = "";
      socket.on("data", (chunk: Buffer) => {
        text += chunk.toString();
        if (text.includes("\r\n\r\n")) resolve(text);
      });
      socket.on("error", (error) => resolve(String(error)));
      socket.on("close", () => resolve(text));
      socket.write(head);
    });
  const key = "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n";

  it("resumes sessions and still knows the peer", async () => {
    const network = open(await issue(authority, "client"));
    const peers: (PeerIdentity | undefined)[] = [];
    for (let turn = 0; turn < 3; turn += 1) {
      const client = await dial(network);
      client.link?.send(Uint8Array.of(turn));
      await until("the message", () => server.got.length === turn + 1);
      peers.push(client.link?.peer, server.link?.peer);
      client.link?.close("next");
    }
    expect(peers.map((peer) => peer?.nodeId)).to.deep.equal([
      ...["server", "client", "server", "client", "server", "client"],
    ]);
    expect(metrics.text()).to.match(/skein_dials_total\{handshake="resumed"\} 2/);
  });

  it("refuses a forged certificate, also when it comes back with a session", async () => {
    const forged = await issue(foreign, "server");
    const first = await rawTls(forged);
    let session: Buffer | undefined;
    first.on("session", (ticket) => {
      session = ticket;
    });
    const refused = "Cannot trust the client certificate";
    const head = `${upgrade}${key}x-skein-protocol: 1\r\n\r\n`;
    expect(await send(first, head))
      .to.match(/^HTTP\/1.1 403/)
      .and.contain(refused);
    await until("a session", () => session !== undefined);
    const second = await rawTls(forged, session);
    expect(second.isSessionReused()).to.equal(true);
    expect(await send(second, head)).to.match(/^HTTP\/1.1 403/);
    expect(server.link).to.equal(undefined);
    expect(rejections("certificate")).to.equal(2);
    first.destroy();
    second.destroy();
  });

  it("refuses a client without a certificate, also for a plain request", async () => {
    const status = await new Promise<number | undefined>((resolve, reject) => {
      const plain = request({ host: "127.0.0.1", port, rejectUnauthorized: false }, (response) => {
        resolve(response.statusCode);
        response.resume();
      });
      plain.on("error", reject);
      plain.end();
    });
    expect(status).to.equal(403);
  });

  it("does not dial into a node that our root did not sign", async () => {
    const client = await dial(open(await issue(foreign, "client")));
    expect(client.ends.map((end) => end.kind)).to.deep.equal(["forbidden"]);
  });

  it("sends nothing but the handshake to a stranger, even one that accepts anybody", async () => {
    const { certificatePem: cert, privateKeyPem: key } = await issue(foreign, "server");
    let received = "";
    const stranger = createTlsServer({ cert, key }, (socket) => {
      socket.on("data", (bytes) => (received += bytes)).on("error", () => undefined);
    });
    await once(stranger.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(stranger.address() as AddressInfo).port}`;
    const network = open(await issue(authority, "client"));

    const end = await new Promise<LinkCloseInfo>((closed) => {
      const receiver = { opened: () => undefined, message: () => undefined, closed };
      network.dial({ address, path: "/ping", query: "manager=10.0.0.1" }, receiver);
    });
    await once(stranger.close(), "close");

    expect(end.kind).to.equal("forbidden");
    expect(received).to.equal("");
  });

  it("reports an expired certificate", async () => {
    const wall = clock.wall() - NODE_CERTIFICATE_VALIDITY_MS - 1000;
    const client = await dial(open(await issue(authority, "client", { wall })));
    expect(client.ends).to.deep.equal([
      { kind: "forbidden", reason: "Cannot trust the client certificate: CERT_HAS_EXPIRED." },
    ]);
  });

  it("rejects another protocol version and names its own", async () => {
    const client = await dial(open(await issue(authority, "client"), { protocol: 2 }));
    expect(client.ends).to.deep.equal([
      { kind: "version", reason: "This node speaks protocol 1, not 2." },
    ]);
  });

  it("refuses a malformed upgrade and keeps serving", async () => {
    const identity = await issue(authority, "client");
    const heads = [
      `${upgrade.replace("/raft", "//")}${key}x-skein-protocol: 1\r\n\r\n`,
      `${upgrade.replace("/raft", "/constructor")}${key}x-skein-protocol: 1\r\n\r\n`,
      `${upgrade}x-skein-protocol: 1\r\n\r\n`,
      `${upgrade}${key}\r\n`,
      "\u0000\u0001\r\n\r\n",
    ];
    const replies: string[] = [];
    for (const head of heads) {
      const socket = await rawTls(identity);
      replies.push((await send(socket, head)).slice(9, 12));
      socket.destroy();
    }
    expect(replies).to.deep.equal(["404", "404", "400", "426", "400"]);
    expect((await dial(open(identity))).link).not.to.equal(undefined);
  });

  const hostile: readonly { readonly name: string; readonly data: string | Uint8Array }[] = [
    { name: "a text message", data: "hello" },
    { name: "a message over the limit", data: new Uint8Array(MESSAGE_BYTES_MAX + 1) },
  ];
  for (const { name, data } of hostile) {
    it(`ends a link that carries ${name}`, async () => {
      const identity = await issue(authority, "client");
      const ws = new WebSocket(`wss://${address}/raft`, {
        ...{ cert: identity.certificatePem, key: identity.privateKeyPem, ca: identity.caPem },
        headers: { "x-skein-protocol": "1" },
        rejectUnauthorized: false,
      });
      ws.on("error", () => undefined);
      ws.on("open", () => ws.send(data));
      await until("an end", () => server.ends.length > 0);
      expect(server.ends.map((end) => end.kind)).to.deep.equal(["protocol"]);
      expect(server.got).to.deep.equal([]);
      ws.terminate();
    });
  }

  it("bounds connections that show no certificate, and admits a node beside them", async () => {
    const sockets: Socket[] = [];
    let closed = 0;
    for (let count = 0; count < HANDSHAKES_MAX + 20; count += 1) {
      const socket = connectTcp(port, "127.0.0.1");
      socket.on("error", () => undefined);
      socket.on("close", () => {
        closed += 1;
      });
      socket.resume();
      // Every second one begins a TLS record that never ends.
      if (count % 2 === 0) socket.write(Uint8Array.of(22, 3, 1, 16, 0, 1));
      sockets.push(socket);
    }
    await until("refusals", () => rejections("handshakes-full") >= 20);
    await pause(HANDSHAKE_EVICT_MS);
    const node = await dial(open(await issue(authority, "node")));
    expect(node.link).not.to.equal(undefined);
    node.link?.close("done");
    for (const socket of sockets) socket.destroy();
    await until("closed", () => closed === sockets.length);
    await until("room", () => serverNetwork.linkCount() === 0);
    expect((await dial(open(await issue(authority, "client")))).link).not.to.equal(undefined);
  });

  it("ends a half-open link after ten silent seconds, and no healthy one", async () => {
    const hand = new HandClock();
    const network = open(await issue(authority, "client"), { clock: hand });
    const client = await dial(network);
    const second = async () => {
      hand.advance(1000);
      await new Promise((resolve) => setTimeout(resolve, 4));
    };
    for (let turn = 0; turn < 40; turn += 1) await second();
    expect(client.ends).to.deep.equal([]);
    hand.advance(60_000); // Simulates a stall of this process.
    expect(client.ends).to.deep.equal([]);
    for (let turn = 0; turn < 5; turn += 1) await second();
    // Partition the other side: its kernel accepts our pings, but nothing answers them.
    serverNetwork.setCut(["127.0.0.1"]);
    for (let turn = 0; turn < LINK_SILENCE_MAX_MS / 1000 + 2; turn += 1) await second();
    expect(client.ends.map((end) => end.kind)).to.deep.equal(["timeout"]);
  });

  for (const obstacle of ["a slow network", "a paused reader"]) {
    it(`keeps a link whose ping waits behind its data, with ${obstacle} (W4)`, async () => {
      const hand = new HandClock();
      const receiving = open(await issue(authority, "receiver"), { clock: hand });
      let isReady = false;
      const listener = receiving.listen("127.0.0.1:0", { "/raft": () => server }, () => {
        isReady = true;
      });
      await until("listening", () => isReady);
      const wire = await openWire(listener.port());
      address = wire.address;
      const client = await dial(open(await issue(authority, "sender"), { clock: hand }));

      wire.hold();
      if (obstacle === "a paused reader") server.link?.pause();
      client.link?.send(new Uint8Array(1_000_000));
      for (let second = 0; second < 30; second += 1) {
        wire.pass(20_000);
        hand.advance(1000);
        await new Promise((resolve) => setTimeout(resolve, 4));
      }
      expect([...client.ends, ...server.ends, ...server.got]).to.deep.equal([]);

      server.link?.resume();
      wire.release();
      await until("the message", () => server.got.length === 1);
    });
  }

  it("in a one-way partition, sends messages but holds incoming ones until it heals", async () => {
    const client = await dial(open(await issue(authority, "client")));
    serverNetwork.setCut([], ["127.0.0.1"]);
    client.link?.send(Uint8Array.of(1));
    server.link?.send(Uint8Array.of(2));
    await until("the way that is whole", () => client.got.length === 1);
    const late = new Recorder();
    open(await issue(authority, "late")).dial({ address, path: "/raft" }, late);
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(server.got).to.deep.equal([]);
    expect([late.link, late.ends.length]).to.deep.equal([undefined, 0]);
    serverNetwork.setCut([]);
    await until("what was held", () => server.got.length === 1);
    expect(client.ends).to.deep.equal([]);
  });

  for (const [to, waitMs] of [
    [{ path: "/raft", handshakeTimeoutMs: 9000 }, 9000],
    [{ path: "/raft" }, HANDSHAKE_STEP_MS],
    [{ path: "/logs" }, DIAL_TIMEOUT_MS],
  ] as const) {
    it(`waits ${waitMs} ms for TLS in a dial to ${JSON.stringify(to)}`, async () => {
      const hand = new HandClock();
      let hasHello = false;
      const silent = createServer((socket) => socket.on("data", () => (hasHello = true)));
      await once(silent.listen(0, "127.0.0.1"), "listening");
      const at = `127.0.0.1:${Object(silent.address()).port}`;
      const client = new Recorder();
      const network = open(await issue(authority, "client"), { clock: hand });
      const dialled = network.dial({ ...to, address: at }, client);
      expect(dialled.isConnected?.()).to.equal(false);
      await until("the handshake's start", () => hasHello);
      expect(dialled.isConnected?.()).to.equal(true);
      silent.close();
      hand.advance(waitMs);
      await until("the timeout", () => client.ends.length > 0);
      expect(client.ends[0]?.reason).to.contain(`within ${waitMs} ms`);
    });
  }

  it("times out a dial that only the listener's side of a partition blocks", async () => {
    serverNetwork.setCut(["127.0.0.1"]);
    const client = await dial(open(await issue(authority, "client")));
    expect(client.ends.map(({ kind }) => kind)).to.deep.equal(["timeout"]);
  });

  it("reads no certificate chain in a dial", async () => {
    const { prototype } = TLSSocket;
    const { getPeerCertificate } = prototype;
    const chains: unknown[] = [];
    function record(this: TLSSocket, withChain?: boolean) {
      chains.push(withChain);
      return getPeerCertificate.call(this, withChain);
    }
    const network = open(await issue(authority, "client"));
    Object.assign(prototype, { getPeerCertificate: record });
    const client = await dial(network).finally(() =>
      Object.assign(prototype, { getPeerCertificate }),
    );
    expect(client.link?.peer.nodeId).to.equal("server");
    expect(chains).to.include(false).and.not.include(true);
  });

  describe("on a slow link", () => {
    let hand: HandClock;
    let network: TlsNetwork;
    /** Advances the clock, and gives the sockets time to deliver whatever was released. */
    const pass = async (milliseconds: number) => {
      hand.advance(milliseconds);
      await new Promise((resolve) => setTimeout(resolve, 50));
    };
    const received = () => server.got.map(([first]) => first);
    beforeEach(async () => {
      hand = new HandClock();
      network = open(await issue(authority, "slow"), { clock: hand });
    });

    it("delays each outgoing message and the close, in order, but no incoming one", async () => {
      const client = await dial(network);
      network.setDelay(200);
      client.link?.send(Uint8Array.of(1));
      server.link?.send(Uint8Array.of(9));
      await until("the incoming message", () => client.got.length === 1);
      await pass(100);
      client.link?.send(Uint8Array.of(2, 2));
      expect(client.link?.queuedBytes()).to.equal(3);
      client.link?.close("done");
      await pass(99);
      expect(received()).to.deep.equal([]);
      await pass(1);
      await until("the first message", () => server.got.length > 0);
      expect([received(), server.ends]).to.deep.equal([[1], []]);
      await pass(100);
      await until("the close", () => server.ends.length > 0);
      expect(received()).to.deep.equal([1, 2]);
      expect(server.ends).to.deep.equal([{ kind: "closed", reason: "done" }]);
    });

    it("sends the waiting messages first when the delay ends, and reports the drain", async () => {
      const client = await dial(network);
      network.setDelay(5000);
      client.link?.send(Uint8Array.of(1));
      network.setDelay(0);
      client.link?.send(Uint8Array.of(2));
      await pass(0);
      await until("both messages", () => server.got.length === 2);
      expect([received(), client.drains]).to.deep.equal([[1, 2], 1]);
    });

    it("holds delayed messages during a partition", async () => {
      const client = await dial(network);
      network.setDelay(200);
      client.link?.send(Uint8Array.of(1));
      network.setCut(["127.0.0.1"]);
      await pass(200);
      expect(received()).to.deep.equal([]);
      network.setCut([]);
      await until("the message", () => server.got.length === 1);
    });

    it("adds three round trips to a handshake, whichever side dials", async () => {
      const [outgoing, incoming] = [new Recorder(), new Recorder()];
      let ready = false;
      const listener = network.listen("127.0.0.1:0", { "/raft": () => new Recorder() }, () => {
        ready = true;
      });
      await until("listening", () => ready);
      network.setDelay(100);
      network.dial({ address, path: "/raft" }, outgoing);
      serverNetwork.dial({ address: `127.0.0.1:${listener.port()}`, path: "/raft" }, incoming);
      await pass(299);
      expect([outgoing.link, incoming.link]).to.deep.equal([undefined, undefined]);
      await pass(1);
      await until("the outgoing link", () => outgoing.link !== undefined);
      await until("the incoming link", () => {
        hand.advance(10);
        return incoming.link !== undefined;
      });
    });
  });

  it("shows a renewed identity to new links", async () => {
    const network = open(await issue(authority, "client", { role: "worker" }));
    const before = await dial(network);
    expect(server.link?.peer.role).to.equal("worker");
    before.link?.close("renewed");
    network.setIdentity(await issue(authority, "client"));
    serverNetwork.setIdentity(await issue(authority, "server", { role: "worker" }));
    const after = await dial(network);
    expect(server.link?.peer.role).to.equal("manager");
    expect(after.link?.peer.role).to.equal("worker");
  });
});
