/** Which real, open links end when a node is demoted or its certificate expires. */
import { connect } from "node:tls";
import { expect } from "chai";
import { WebSocket } from "ws";
import { clusterId, nodeId } from "../../ids.ts";
import type { Clock } from "../../io/clock.ts";
import { silentLog } from "../../io/log.ts";
import type {
  Link,
  LinkAcceptor,
  LinkCloseInfo,
  LinkPath,
  LinkReceiver,
} from "../../io/network.ts";
import { RelayNetwork } from "../../relay/relay-network.ts";
import { RelayServer } from "../../relay/relay-server.ts";
import { wallTime } from "../../time.ts";
import { decode, encode } from "../../wire/codec.ts";
import { toRelayClientSchema } from "../../wire/relay-messages.ts";
import { systemClock } from "../system-clock.ts";
import { systemRandom } from "../system-random.ts";
import { createMetrics } from "../telemetry/metrics.ts";
import { createRootCa, issueNodeCertificate, type RootCa } from "../tls/certificates.ts";
import type { NodeIdentity } from "../tls/identity.ts";
import { buildTlsServerOptions } from "./link-listener.ts";
import { createTlsNetwork, type TlsNetwork } from "./tls-network.ts";

const CLUSTER = clusterId("cluster1");
const DAY_MS = 86_400_000;
const FOR_MANAGERS = [
  "/raft",
  "/snapshot",
  "/members",
  "/api",
  "/calls",
  "/logs",
  "/node",
] as const;
const FOR_ALL = ["/dispatch", "/log-copies", "/stream", "/ping", "/gossip", "/bundles"] as const;

class End implements LinkReceiver {
  link: Link | undefined;
  end: LinkCloseInfo | undefined;
  received = 0;
  opened(link: Link): void {
    this.link = link;
  }
  message(): void {
    this.received += 1;
  }
  closed(end: LinkCloseInfo): void {
    this.end = end;
  }
}

async function until(what: string, done: () => boolean): Promise<void> {
  const deadline = performance.now() + 20_000;
  while (!done()) {
    if (performance.now() > deadline) throw new Error(`not in time: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Echoes, and refuses workers where the product does. */
function serve(path: LinkPath): LinkAcceptor {
  return (peer) => {
    if (peer.role !== "manager" && FOR_MANAGERS.some((one) => one === path)) return "only managers";
    let own: Link | undefined;
    return {
      opened: (link) => (own = link),
      message: (bytes) => own?.send(bytes),
      closed: () => undefined,
    };
  };
}

async function settle(end: End): Promise<End> {
  await until("the dial ends", () => (end.link ?? end.end) !== undefined);
  return end;
}

async function works(end: End): Promise<boolean> {
  const before = end.received;
  end.link?.send(Uint8Array.of(1));
  await until("an echo or the end", () => end.received > before || end.end !== undefined);
  return end.end === undefined;
}

class TestNode {
  readonly tls: TlsNetwork;
  readonly network: RelayNetwork;
  readonly identity: NodeIdentity;
  /** Added to this node's wall clock. OpenSSL does not see it. */
  offsetMs = 0;
  address = "";
  managers: readonly string[] = [];
  isShut = false;
  readonly #relay: RelayServer;

  constructor(identity: NodeIdentity) {
    const system = systemClock();
    const clock: Clock = {
      now: () => system.now(),
      after: (delayMs, callback) => system.after(delayMs, callback),
      wall: () => wallTime(system.wall() + this.offsetMs),
    };
    const metrics = createMetrics();
    this.identity = identity;
    this.tls = createTlsNetwork({ identity, clock, log: silentLog, metrics });
    this.#relay = new RelayServer({ network: this.tls, clock, metrics });
    this.network = new RelayNetwork({
      network: this.tls,
      demoted: this.tls.demoted,
      clock,
      random: systemRandom(),
      self: identity,
      host: "127.0.0.1",
      managers: () => this.managers,
      isUnreachable: () => this.isShut,
    });
  }

  async listen(): Promise<this> {
    const paths = [...FOR_MANAGERS, ...FOR_ALL].map((path) => [path, serve(path)]);
    const accept = { ...Object.fromEntries(paths), "/relay": this.#relay.accept };
    const port = await new Promise<number>((resolve) => {
      const listener = this.network.listen("127.0.0.1:0", accept, () =>
        resolve(Reflect.get(listener, "port")()),
      );
    });
    this.address = `127.0.0.1:${port}`;
    return this;
  }

  dial(to: TestNode, path: LinkPath, more: object = {}): Promise<End> {
    const end = new End();
    this.network.dial({ address: to.address, path, expect: to.identity.nodeId, ...more }, end);
    return settle(end);
  }

  /** Keeps a link to the manager and answers its calls, as a node behind a firewall does. */
  async attend(manager: TestNode): Promise<void> {
    const end = new End();
    end.message = (bytes?: Uint8Array) => {
      const message = decode(toRelayClientSchema, bytes ?? new Uint8Array());
      if (!message.ok || message.value.kind !== "call") return;
      const refused = this.network.acceptCall(message.value, manager.address);
      if (refused !== undefined) end.link?.send(encode({ call: message.value.call, refused }));
    };
    const query = `attend=&control=${this.address}&data=${this.address}`;
    this.tls.dial({ address: manager.address, path: "/relay", query }, end);
    await settle(end);
  }

  demote(...nodes: readonly string[]): void {
    this.tls.setDenyList({ removed: new Set(), demoted: new Set(nodes) });
  }

  knows(node: TestNode, address = node.address): void {
    const addressOf = (id: string) => (id === node.identity.nodeId ? address : undefined);
    this.tls.setDirectory({ network: this.network, addressOf });
  }
}

describe("access over open links", () => {
  const nodes: TestNode[] = [];
  let authority: RootCa;

  function issue(id: string, days = 90): Promise<NodeIdentity> {
    const role = id.startsWith("m") ? "manager" : "worker";
    const request = { nodeId: nodeId(id), role, clusterId: CLUSTER, addresses: [] } as const;
    return issueNodeCertificate(authority, {
      ...request,
      now: wallTime(Date.now()),
      lifeMs: days * DAY_MS,
    });
  }

  async function start(id: string, days?: number): Promise<TestNode> {
    const node = new TestNode(await issue(id, days));
    nodes.push(node);
    return node.listen();
  }

  before(async () => {
    authority = await createRootCa({ clusterId: CLUSTER, now: wallTime(Date.now()) });
  });
  afterEach(() => {
    for (const node of nodes.splice(0)) node.tls.close("the test is over");
  });

  describe("a demotion", () => {
    it("closes the links that need a manager and no others, until the next promotion", async () => {
      const [server, manager, other] = [await start("w1"), await start("m1"), await start("m2")];
      const closing = [await manager.dial(server, "/bundles", { query: "keep=x" })];
      closing.push(await manager.dial(server, "/stream", { query: "on-behalf-of=worker+w2" }));
      closing.push(await server.dial(manager, "/log-copies", { expectRole: "manager" }));
      for (const path of FOR_MANAGERS) closing.push(await manager.dial(server, path));
      const staying = [await other.dial(server, "/node"), await server.dial(manager, "/stream")];
      for (const path of FOR_ALL) staying.push(await manager.dial(server, path));
      for (const end of closing) expect(await works(end)).to.equal(true);

      server.demote("m1");
      for (const end of closing) expect(await works(end)).to.equal(false);
      expect(closing.map(({ end }) => end?.reason)).to.deep.equal(
        closing.map(() => "Node m1 is no longer a manager."),
      );
      for (const end of staying) expect(await works(end)).to.equal(true);
      expect((await manager.dial(server, "/node")).end?.reason).to.equal("only managers");
      const upload = await server.dial(manager, "/log-copies", { expectRole: "manager" });
      expect(upload.end?.kind).to.equal("forbidden");

      server.demote();
      expect(await works(await manager.dial(server, "/node"))).to.equal(true);
    });

    it("lets a node that missed a promotion open a session with that manager", async () => {
      const [worker, manager] = [await start("w1"), await start("m1")];
      worker.demote("m1");
      const session = await worker.dial(manager, "/dispatch", { expectRole: "manager" });
      worker.demote("m1", "w2");
      expect(await works(session)).to.equal(true);
    });

    for (const isAttending of [true, false]) {
      const how = isAttending ? "answers a call" : "is dialled on the caller's behalf";
      it(`reaches relayed links at a node that ${how}`, async () => {
        const [worker, caller, relay] = [await start("w1"), await start("m1"), await start("m2")];
        caller.isShut = true;
        if (isAttending) await worker.attend(relay);
        const query = (path: string) =>
          `call=${systemRandom().id()}&path=${path}&query=&back=` +
          `&to=w1&address=${worker.address}&shut=`;
        const call = async (path: string): Promise<End> => {
          const end = await caller.dial(relay, "/relay", { query: query(path) });
          await until("the links are joined", () => end.received > 0 || end.end !== undefined);
          return end;
        };
        const [exec, flow] = [await call("/node"), await call("/stream")];
        expect(await works(exec)).to.equal(true);
        worker.demote("m1");
        expect([await works(exec), await works(flow)]).to.deep.equal([false, true]);
        expect((await call("/node")).received).to.equal(0);
      });
    }
  });

  describe("an expiry", () => {
    /** Moves the node's clock past a certificate of one day, and waits until it has acted. */
    async function passTwoDays(node: TestNode): Promise<void> {
      const late = await start("w-late", 1);
      const ends = [await late.dial(node, "/stream"), await node.dial(late, "/stream")];
      node.offsetMs = 2 * DAY_MS;
      await until("the links of a node that did not renew", () => ends.every(({ end }) => end));
      for (const { end } of ends)
        expect(end?.reason).to.equal("The certificate of node w-late has expired.");
      // A check of the other nodes has ended by now, so the next sweep would close their links.
      const next = await (await start("w-next", 1)).dial(node, "/stream");
      await until("another sweep", () => next.end !== undefined);
    }

    it("keeps the links of nodes that renewed, whoever dialled, direct or relayed", async () => {
      const [node, relay] = [await start("w1"), await start("m1")];
      const [dialling, dialled, hidden] = [
        await start("w2", 1),
        await start("w3", 1),
        await start("w4", 1),
      ];
      await hidden.attend(relay);
      node.isShut = true;
      const addresses = new Map([
        ["w2", dialling.address],
        ["w4", `${hidden.address} via ${relay.address}`],
      ]);
      node.tls.setDirectory({ network: node.network, addressOf: (id) => addresses.get(id) });
      const flows = [
        await dialling.dial(node, "/stream"),
        await node.dial(dialled, "/stream"),
        await hidden.dial(node, "/stream"),
      ];
      for (const one of [dialling, dialled, hidden])
        one.tls.setIdentity(await issue(one.identity.nodeId));
      await passTwoDays(node);
      for (const flow of flows) expect(await works(flow)).to.equal(true);
    });

    it("needs nothing from the peer's side of a link, as with an older version", async () => {
      const [node, renewed] = [await start("w1"), await start("w2")];
      node.knows(renewed);
      const options = { ...buildTlsServerOptions(await issue("w2", 1)), rejectUnauthorized: false };
      const headers = { "x-skein-protocol": "1" };
      const old = new WebSocket(`wss://${node.address}/stream`, { ...options, headers });
      const seen: string[] = [];
      old.on("message", (data) => seen.push(String(data))).on("close", () => seen.push("closed"));
      await new Promise((resolve) => old.once("open", resolve));
      await passTwoDays(node);
      old.send(Buffer.from("echo"));
      await until("an echo or the end", () => seen.length > 0);
      expect(seen).to.deep.equal(["echo"]);
      old.terminate();
    });

    it("refuses a resumed session of an expired certificate", async () => {
      const node = await start("w1");
      const options = { ...buildTlsServerOptions(await issue("w2", 1)), rejectUnauthorized: false };
      const port = Number(node.address.split(":")[1]);
      let session: Buffer | undefined;
      const get = async (): Promise<string> => {
        const socket = connect({
          ...options,
          host: "127.0.0.1",
          port,
          ...(session && { session }),
        });
        socket.on("session", (ticket) => (session = ticket));
        socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
        return (await socket.toArray()).join("");
      };
      expect(await get()).to.include("only WebSocket connections");
      node.offsetMs = 2 * DAY_MS;
      expect(await get()).to.include("CERT_HAS_EXPIRED");
    });
  });
});
