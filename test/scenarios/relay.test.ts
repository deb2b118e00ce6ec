/**
 * Simulates nodes behind firewalls: one or two managers, a worker that can be dialled, and two
 * that cannot. Only the network and the clock are simulated; the rest is production code.
 */
import { must } from "@skein/common/assert";
import { clusterId, type NodeId, nodeId, serviceId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { Link, LinkCloseInfo, LinkReceiver, PeerIdentity } from "@skein/common/io/network";
import { formatNodeAddress, parseNodeAddress } from "@skein/common/relay/node-address";
import { RelayClient } from "@skein/common/relay/relay-client";
import { RelayNetwork } from "@skein/common/relay/relay-network";
import { RELAY_QUEUE_BYTES } from "@skein/common/relay/relay-pair";
import { RELAY_SLICE_BYTES, RELAY_SLICE_MS, RelayServer } from "@skein/common/relay/relay-server";
import { tunnelMac } from "@skein/worker/planes/kernel/names";
import { toInnerAddress } from "@skein/worker/planes/rootless/frame";
import { FRAMES_SWEEP_MS, TunnelLinks } from "@skein/worker/planes/rootless/frame-links";
import { expect } from "chai";
import { SimClock } from "../sim/sim-clock.ts";
import { SimNetwork } from "../sim/sim-network.ts";
import { SimRandom } from "../sim/sim-random.ts";

const CLUSTER = clusterId("cluster1");
const MANAGERS = ["m1:2377", "m2:2377"];

class World {
  readonly clock = new SimClock();
  readonly random: SimRandom;
  readonly wires: SimNetwork;
  readonly managers;

  readonly addresses: readonly string[];

  constructor(seed = 4, managers = 2) {
    this.addresses = MANAGERS.slice(0, managers);
    this.random = new SimRandom(seed);
    this.wires = new SimNetwork({ clock: this.clock, random: this.random });
    this.managers = this.addresses.map((address) => this.#manager(address.replace(":2377", "")));
  }

  worker(name: string): Node {
    return new Node(this, name);
  }

  join(name: string, role: PeerIdentity["role"]) {
    const self = { nodeId: nodeId(name), role, clusterId: CLUSTER } as const;
    const clock = this.clock.process();
    return { self, clock, network: this.wires.join({ identity: self, host: name, clock }) };
  }

  until(what: string, done: () => boolean, limitMs = 20_000): number {
    const began = this.clock.exactNow();
    if (!this.clock.runWhileNot(done, limitMs)) throw new Error(`not in time: ${what}`);
    return this.clock.exactNow() - began;
  }

  #manager(name: string) {
    const { self, clock, network } = this.join(name, "manager");
    const relayServer = new RelayServer({ network, clock, metrics: noMetrics });
    const reach = new RelayNetwork({
      network,
      clock,
      random: this.random,
      self,
      host: name,
      relayServer,
      managers: () => this.addresses,
      isUnreachable: () => false,
    });
    reach.listen(`${name}:2377`, { "/relay": relayServer.accept }, () => undefined);
    return { network, reach };
  }
}

/** Records what happens on a link. */
class Received implements LinkReceiver {
  link: Link | undefined;
  end: LinkCloseInfo | undefined;
  bytes = 0;
  readonly texts: string[] = [];

  opened(link: Link): void {
    expect(this.link, "opened twice").to.equal(undefined);
    this.link = link;
  }
  message(bytes: Uint8Array): void {
    this.bytes += bytes.length;
    if (bytes.length < 100) this.texts.push(Buffer.from(bytes).toString());
  }
  closed(end: LinkCloseInfo): void {
    expect(this.end, "closed twice").to.equal(undefined);
    this.end = end;
  }
}

class Node {
  readonly id: NodeId;
  readonly reach: RelayNetwork;
  readonly attendance: RelayClient;
  /** The links that other nodes opened to this node. */
  readonly served: Received[] = [];
  readonly peers: PeerIdentity[] = [];
  changes = 0;
  readonly #name: string;
  readonly kill: () => void;

  constructor(world: World, name: string) {
    const { self, clock, network } = world.join(name, "worker");
    this.id = self.nodeId;
    this.#name = name;
    this.kill = () => network.kill();
    this.attendance = new RelayClient({
      network,
      clock,
      log: silentLog,
      managers: () => world.addresses,
      control: `${name}:7946`,
      data: `${name}:4789`,
      changed: () => (this.changes += 1),
      called: (call, manager) => this.reach.acceptCall(call, manager),
    });
    this.reach = new RelayNetwork({
      network,
      clock,
      random: world.random,
      self,
      host: name,
      managers: () => world.addresses,
      isUnreachable: () => this.attendance.isUnreachable,
    });
    const serve = (peer: PeerIdentity) => {
      this.peers.push(peer);
      const received = new Received();
      this.served.push(received);
      return received;
    };
    this.reach.listen(`${name}:7946`, { "/ping": () => new Received() }, () => undefined);
    this.reach.listen(`${name}:4789`, { "/stream": serve }, () => undefined);
    this.attendance.start();
  }

  /** The node's address as the store would record it. */
  get address(): string {
    const { via } = this.attendance;
    return formatNodeAddress({
      address: `${this.#name}:4789`,
      ...(via === undefined ? {} : { via }),
    });
  }

  dial(to: Node, by: RelayNetwork = this.reach): Received {
    const received = new Received();
    by.dial({ address: to.address, path: "/stream", expect: to.id }, received);
    return received;
  }
}

/** One worker that can be dialled, and two that cannot and have detected that. */
function settled(managers = 2) {
  const world = new World(4, managers);
  for (const host of ["t1", "t2"]) world.wires.shield(host);
  const open = world.worker("w1");
  const shut = world.worker("t1");
  const other = world.worker("t2");
  world.until(
    "found out",
    () => shut.attendance.via !== undefined && other.attendance.isUnreachable,
  );
  world.clock.runFor(3000);
  for (const node of [open, shut, other]) {
    node.served.length = 0;
    node.peers.length = 0;
  }
  return { world, open, shut, other };
}

for (const [managers, size] of [
  [1, "one manager"],
  [2, "two managers"],
] as const) {
  describe(`nodes that cannot be dialled, with ${size}`, () => {
    it("detect it and name a relay in their address; other nodes name none", () => {
      const { open, shut } = settled(managers);
      expect(parseNodeAddress(shut.address)).to.deep.equal({ address: "t1:4789", via: "m1:2377" });
      expect(parseNodeAddress(open.address)).to.deep.equal({ address: "w1:4789" });
      expect([open.changes, shut.changes]).to.deep.equal([0, 1]);
    });

    it("dial back a reachable caller, so no manager relays the data", () => {
      const { world, open, shut } = settled(managers);
      const received = open.dial(shut);
      const tookMs = world.until("a link", () => received.link !== undefined);
      expect(tookMs).to.be.lessThan(100);
      expect(received.link?.relay).to.equal(undefined);
      expect(received.link?.peer.nodeId).to.equal("t1");
      expect(shut.peers.map((peer) => peer.nodeId)).to.deep.equal(["w1"]);
      talk(world, received, shut);
    });

    it("reach each other through a manager, which both see", () => {
      const { world, shut, other } = settled(managers);
      const received = shut.dial(other);
      const tookMs = world.until("a link", () => received.link !== undefined);
      expect(tookMs).to.be.lessThan(100);
      expect([received.link?.relay, received.link?.peer.nodeId]).to.deep.equal(["m1", "t2"]);
      expect(other.peers).to.deep.equal([{ nodeId: "t1", role: "worker", clusterId: CLUSTER }]);
      world.until("its other end", () => other.served[0]?.link !== undefined, 10);
      expect(other.served[0]?.link?.relay).to.equal("m1");
      talk(world, received, other);
    });

    it("are reached by every manager, the one that relays included", () => {
      const { world, shut, open } = settled(managers);
      for (const { reach } of world.managers) {
        const received = open.dial(shut, reach);
        world.until("a link", () => received.link !== undefined, 500);
        expect(received.link?.relay).to.equal(undefined);
      }
    });

    it("never look like a refused connection, which would prove them dead", () => {
      const { world, open, shut } = settled(managers);
      shut.kill();
      const received = open.dial(shut);
      world.until("an end", () => received.end !== undefined);
      expect(received.end?.kind).to.be.oneOf(["closed", "unreachable", "timeout"]);
    });

    it("fail a call at once if they exit before they answer it", () => {
      const { world, open, shut } = settled(managers);
      world.wires.starve("t1", 60_000);
      const received = open.dial(shut);
      world.clock.runFor(1000);
      shut.kill();
      world.until("an end", () => received.end !== undefined, 100);
    });

    it("are reached by a first dial whose address names no relay yet", () => {
      const { world, open, shut } = settled(managers);
      for (const { reach } of [open, ...world.managers]) {
        const received = new Received();
        shut.served.length = 0;
        reach.dial({ address: "t1:4789", path: "/stream", expect: shut.id }, received);
        world.until("a link", () => received.link !== undefined, 2100);
        talk(world, received, shut);
      }
    });

    it("get no link from a dial that is cancelled as it turns to the relays", () => {
      const { world, open, shut } = settled(managers);
      const received = new Received();
      const dial = open.reach.dial(
        { address: "t1:4789", path: "/stream", expect: shut.id },
        received,
      );
      world.clock.runFor(2001);
      dial.cancel();
      world.clock.runFor(5000);
      expect([received.link, received.end?.kind]).to.deep.equal([undefined, "timeout"]);
    });

    it("are dialled again once they can be", () => {
      const { world, shut } = settled(managers);
      world.wires.shield("t1", false);
      world.until("found out", () => shut.attendance.via === undefined, 120_000);
      expect(shut.address).to.equal("t1:4789");
    });
  });

  describe(`a pair that cannot reach each other, with ${size}`, () => {
    it("is relayed by a manager when the first dial times out, and sooner afterwards", () => {
      const { world, open } = settled(managers);
      const far = world.worker("w2");
      world.clock.runFor(3000);
      far.served.length = 0;
      far.peers.length = 0;
      world.wires.cut("w1", "w2");
      const first = open.dial(far);
      expect(world.until("a relay", () => first.link !== undefined)).to.be.within(2000, 2100);
      talk(world, first, far);
      far.served.length = 0;
      far.peers.length = 0;
      const second = open.dial(far);
      expect(world.until("a way", () => second.link !== undefined)).to.be.within(300, 500);
      expect(second.link?.relay).to.be.oneOf(["m1", "m2"]);
      expect(far.peers.map((peer) => peer.nodeId)).to.deep.equal(["w1"]);
      talk(world, second, far);
    });

    it("is relayed at the first dial after a link has closed for silence", () => {
      const { world, open } = settled(managers);
      const far = world.worker("w2");
      const first = open.dial(far);
      world.clock.runFor(3000);
      world.wires.cut("w1", "w2");
      world.wires.cut("w2", "w1");
      world.until("silence", () => first.end?.kind === "timeout");
      const second = open.dial(far);
      expect(world.until("a way", () => second.link !== undefined)).to.be.within(300, 500);
    });

    it("gets `refused` at once from a port without a listener", () => {
      const { world, open } = settled(managers);
      const received = new Received();
      const gone = { address: "w1:9999", path: "/stream", expect: nodeId("w1") } as const;
      open.reach.dial(gone, received);
      expect(world.until("an end", () => received.end !== undefined)).to.be.lessThan(10);
      expect(received.end?.kind).to.equal("refused");
    });
  });
}

describe("relayed nodes", () => {
  it("switch to another manager when theirs dies, and stay reachable meanwhile", () => {
    const { world, shut, other } = settled();
    const before = shut.dial(other);
    world.until("a link", () => before.link !== undefined);
    const known = { address: other.address, path: "/stream", expect: other.id } as const;
    world.managers[0]?.network.kill();
    world.until("its end", () => before.end !== undefined, 100);
    const received = new Received();
    shut.reach.dial(known, received); // This address still names the dead manager.
    expect(world.until("another", () => received.link !== undefined)).to.be.lessThan(100);
    expect(received.link?.relay).to.equal("m2");
    expect(parseNodeAddress(other.address).via).to.equal("m2:2377");
  });
});

/** Dials until a link is open, with a short pause after each failure, as gossip does. */
function keepDialling(world: World, from: Node, to: Node): () => Link | undefined {
  let received = from.dial(to);
  const clock = world.clock.process();
  const poll = (): void => {
    if (received.end !== undefined) received = from.dial(to);
    if (received.link === undefined) clock.after(250, poll);
  };
  poll();
  return () => received.link;
}

describe("a path that accepts connections but drops TLS", () => {
  function brokenPair(managers: number) {
    const { world, open } = settled(managers);
    const far = world.worker("w2");
    world.clock.runFor(3000);
    world.wires.dropTls("w1", "w2");
    far.served.length = 0;
    return { world, open, far };
  }

  for (const managers of [1, 2]) {
    it(`is relayed within 3 s, by one of ${managers}`, () => {
      const { world, open, far } = brokenPair(managers);
      const link = keepDialling(world, open, far);
      expect(world.until("a link", () => link() !== undefined, 30_000)).to.be.below(3000);
      world.clock.runFor(30_000);
      link()?.send(Buffer.from("hello"));
      world.clock.runFor(100);
      expect(far.served.map(({ texts }) => texts)).to.deep.equal([["hello"]]);
    });
  }

  it("is relayed as soon after a silence, and with the short wait for TLS", () => {
    for (const options of [{ isSilent: true }, { handshakeTimeoutMs: 2000 }]) {
      const { world, open, far } = brokenPair(2);
      const received = new Received();
      open.reach.dial(
        { address: far.address, path: "/stream", expect: far.id, ...options },
        received,
      );
      world.until("a link", () => received.link?.relay !== undefined, 3000);
    }
  });

  it("leaves no link, whenever the dial is cancelled", () => {
    for (let afterMs = 998; afterMs < 1025; afterMs += 1) {
      const { world, open, far } = brokenPair(2);
      const received = new Received();
      const dial = open.reach.dial(
        { address: far.address, path: "/stream", expect: far.id },
        received,
      );
      world.clock.runFor(afterMs);
      dial.cancel();
      world.clock.runFor(5000);
      expect(
        [received, ...far.served].filter(({ end }) => end === undefined),
        `${afterMs}`,
      ).to.deep.equal([]);
    }
  });
});

describe("a node that is short of CPU", () => {
  /** Four workers link with it both ways, twice each: for gossip and for streams. */
  function linkAll(world: World, slow: Node, peers: readonly Node[]) {
    const links = [...peers, ...peers].flatMap((peer) => [
      keepDialling(world, peer, slow),
      keepDialling(world, slow, peer),
    ]);
    world.until("all links", () => links.every((link) => link() !== undefined), 30_000);
    return links.map((link) => link());
  }

  function withPeers() {
    const world = new World();
    const peers = ["w1", "w2", "w3", "w4"].map((name) => world.worker(name));
    world.clock.runFor(3000);
    return { world, peers };
  }

  for (const handshakeMs of [200, 700]) {
    it(`is linked with one handshake a link, if each takes ${handshakeMs} ms`, () => {
      const { world, peers } = withPeers();
      const cpu = world.wires.starve("slow", handshakeMs);
      const slow = world.worker("slow");
      const links = linkAll(world, slow, peers);
      world.clock.runFor(60_000);
      expect(links.map((link) => link?.relay)).to.deep.equal(links.map(() => undefined));
      expect(slow.changes, "it never counts as unreachable").to.equal(0);
      // The check of its reachability takes three.
      expect(cpu.handshakes).to.equal(links.length + 3);
    });
  }

  it("costs no handshakes through managers after it was found silent", () => {
    const { world, peers } = withPeers();
    const slow = world.worker("slow");
    world.clock.runFor(3000);
    world.wires.setDown("slow", true);
    for (const peer of peers) {
      peer.dial(slow);
      slow.dial(peer);
    }
    world.clock.runFor(5000);
    world.wires.setDown("slow", false);
    const cpu = world.wires.starve("slow", 300);
    expect(linkAll(world, slow, peers)).to.have.length(cpu.handshakes);
  });

  it("is linked behind a firewall too", () => {
    const { world, peers } = withPeers();
    world.wires.shield("slow");
    const slow = world.worker("slow");
    world.until("found out", () => slow.attendance.via !== undefined);
    world.clock.runFor(3000);
    world.wires.starve("slow", 300);
    for (const link of linkAll(world, slow, peers)) expect(link?.relay).to.equal(undefined);
  });

  it("differs from a silent host, whose dial fails after 2 s, and at first 2 s of relays", () => {
    const { world, open } = settled();
    const far = world.worker("w2");
    world.wires.setDown("w2", true);
    for (const wantedMs of [4000, 2000]) {
      const received = open.dial(far);
      const tookMs = world.until("the end", () => received.end !== undefined);
      expect([received.end?.kind, Math.round(tookMs)]).to.deep.equal(["timeout", wantedMs]);
    }
    const probe = new Received();
    world.managers[0]?.reach.dial({ address: "w2:7946", path: "/ping", expect: far.id }, probe);
    expect(Math.round(world.until("a probe", () => probe.end !== undefined))).to.equal(2000);
  });
});

/** A data plane's frame links. One that does not sweep replaces no link, as before 0.9.0. */
function frameHost(world: World, host: string, other: string, sweeps: boolean) {
  const { self, clock, network } = world.join(host, "worker");
  const reach = new RelayNetwork({
    network,
    clock,
    random: world.random,
    self,
    host,
    managers: () => world.addresses,
    isUnreachable: () => false,
  });
  const [here, there] = [toInnerAddress(host), toInnerAddress(other)];
  const counts = { sent: 0, delivered: 0, dials: 0 };
  const links = new TunnelLinks({
    self: here,
    dial: ({ nodeId: expect, dataAddress: address }, receiver, isSilent) => {
      counts.dials += 1;
      reach.dial({ address, path: "/stream", expect, isSilent }, receiver);
    },
    deliver: () => (counts.delivered += 1),
    dropped: () => undefined,
    now: () => clock.now(),
  });
  const at = { nodeId: nodeId(other), dataAddress: `${other}:4789` };
  const backends = [{ ...at, taskId: taskId("one"), address: "10.65.0.2" }];
  links.routes([{ serviceId: serviceId("web"), name: "web", ports: [], backends }]);
  reach.listen(`${host}:4789`, { "/stream": (peer) => links.accept(peer, there) }, () => undefined);
  const repeat = (ms: number, action: () => void): void => {
    action();
    clock.after(ms, () => repeat(ms, action));
  };
  if (sweeps) repeat(FRAMES_SWEEP_MS, () => links.sweep());
  const macs = [there, here].flatMap((address) => tunnelMac(address).split(":"));
  const frame = Uint8Array.of(8, 0, 0, 0, 0, 0, 1, 0, ...macs.map((octet) => Number(`0x${octet}`)));
  const send = (): void => {
    counts.sent += 1;
    links.send(frame);
  };
  return { host, clock, counts, send, repeat };
}

function framePair(farSweeps = true) {
  const world = new World();
  const near = frameHost(world, "10.0.0.1", "10.0.0.2", true);
  const far = frameHost(world, "10.0.0.2", "10.0.0.1", farSweeps);
  world.clock.runFor(100);
  near.send();
  world.until("a frame", () => far.counts.delivered === 1);
  return { world, near, far };
}

describe("packets between tasks", () => {
  for (const farSweeps of [true, false]) {
    it(`are relayed 4 s after a break that ${farSweeps ? "each" : "one"} end notices`, () => {
      const { world, near, far } = framePair(farSweeps);
      world.wires.cut(near.host, far.host);
      world.wires.cut(far.host, near.host);
      near.send();
      world.clock.runFor(4000);
      near.send();
      far.send();
      world.clock.runFor(100);
      expect([near.counts.delivered, far.counts.delivered]).to.deep.equal([1, 2]);
    });
  }

  it("cause no dial if they are rare or go only one way", () => {
    const { world, near, far } = framePair();
    near.repeat(3000, near.send);
    world.clock.runFor(60_000);
    expect([near.counts.dials, far.counts.dials]).to.deep.equal([1, 0]);
  });

  it("all reach a paused host, which gets at most two more dials (F3)", () => {
    for (let pauseMs = 500; pauseMs < 9000; pauseMs += 750) {
      const { world, near, far } = framePair();
      near.repeat(100, near.send);
      far.clock.stop();
      world.clock.runFor(pauseMs);
      far.clock.continue();
      world.clock.runFor(20_050);
      expect(far.counts.delivered, `${pauseMs} ms`).to.be.at.least(near.counts.sent - 1);
      expect(near.counts.dials + far.counts.dials, `${pauseMs} ms`).to.be.most(3);
    }
  });
});

/** A link from w1 to w2 that a manager relays, because the path between them is cut. */
function relayedPair(seed?: number) {
  const world = new World(seed);
  const [near, far] = [world.worker("w1"), world.worker("w2")];
  world.clock.runFor(3000);
  world.wires.cut("w1", "w2");
  const caller = near.dial(far);
  world.until("a way", () => caller.link !== undefined);
  return { world, near, far, caller, callee: must(far.served.at(-1), "the other end") };
}

describe("a relayed link whose direct path heals", () => {
  it("moves to it, and then needs no manager", () => {
    const { world, near, far, caller, callee } = relayedPair();
    world.clock.runFor(300_000);
    expect(near.reach.listRelayed()).to.deep.equal([{ nodeId: "w2", relay: caller.link?.relay }]);
    world.wires.heal();
    world.until("the move", () => callee.link?.relay === undefined, 10_500);
    world.clock.runFor(100);
    expect([caller.link?.relay, near.reach.listRelayed()]).to.deep.equal([undefined, []]);
    for (const { network } of world.managers) network.kill();
    world.clock.runFor(20_000);
    far.served.splice(0, far.served.length, callee);
    talk(world, caller, far);
  });

  it("moves to a node that was behind a firewall", () => {
    const { world, shut, other } = settled();
    const caller = shut.dial(other);
    world.until("a link", () => caller.link !== undefined);
    world.clock.runFor(300_000);
    world.wires.shield("t2", false);
    world.until("the move", () => caller.link?.relay === undefined, 63_000);
    talk(world, caller, other);
  });

  it("delivers each message once and in order, whatever happens during the move", () => {
    const outcomes = new Set<string>();
    for (let seed = 1; seed <= 150; seed += 1) outcomes.add(moveUnderFaults(seed));
    expect([...outcomes]).to.include.members(["none", "close", "relay ended", "relay survived"]);
  });
});

/** Both ends send numbers and pause at random. One fault strikes around the time of the move. */
function moveUnderFaults(seed: number): string {
  const { world, caller, callee } = relayedPair(seed);
  const { random, clock } = world;
  const ends = [caller, callee];
  const sent: string[][] = [[], []];
  const fault = (["none", "close", "relay"] as const)[seed % 3];
  const closer = random.below(2);
  const faultAt = random.below(60);
  world.wires.heal();
  clock.runFor(995);
  for (let step = 0; step < 100; step += 1) {
    for (const [at, { link }] of ends.entries()) {
      const text = `${sent[at]?.length}`;
      if (link?.send(Buffer.from(text)) === true) sent[at]?.push(text);
      if (random.below(8) === 0) link?.pause();
      else if (random.below(3) === 0) link?.resume();
    }
    if (step === faultAt && fault === "close") ends[closer]?.link?.close("done");
    if (step === faultAt && fault === "relay") for (const m of world.managers) m.network.kill();
    clock.runFor(1);
  }
  for (const { link } of ends) link?.resume();
  clock.runFor(15_000);
  const isOpen = caller.end === undefined;
  expect(callee.end === undefined, `seed ${seed}: both ends agree`).to.equal(isOpen);
  for (const [at, { texts, link }] of ends.entries()) {
    const isComplete = isOpen || (fault === "close" && at !== closer);
    const expected = sent[1 - at]?.slice(0, isComplete ? undefined : texts.length);
    expect(texts, `seed ${seed}`).to.deep.equal(expected);
    if (isOpen) expect(link?.relay, `seed ${seed}`).to.equal(undefined);
  }
  if (fault === "relay") return isOpen ? "relay survived" : "relay ended";
  expect(isOpen, `seed ${seed}`).to.equal(fault === "none");
  return fault ?? "";
}

describe("traffic that a manager relays", () => {
  it("is bounded by the slower side: the sender's own queue fills", () => {
    const { world, shut, other } = settled();
    const received = shut.dial(other);
    world.until("a link", () => received.link !== undefined);
    other.served[0]?.link?.pause();
    const chunk = new Uint8Array(64 * 1024);
    for (let sent = 0; sent < 100; sent += 1) received.link?.send(chunk);
    world.clock.runFor(2000);
    const passed = 100 * chunk.length - (received.link?.queuedBytes() ?? 0);
    expect(passed).to.be.most(RELAY_QUEUE_BYTES + 2 * chunk.length);
    other.served[0]?.link?.resume();
    world.until("all of it", () => other.served[0]?.bytes === 100 * chunk.length);
  });

  it("is shared fairly: a bulk sender does not delay a small message", () => {
    const { world, shut, other } = settled();
    const bulk = shut.dial(other);
    const little = shut.dial(other);
    world.until("links", () => bulk.link !== undefined && little.link !== undefined);
    const chunk = new Uint8Array(256 * 1024);
    for (let sent = 0; sent < 60; sent += 1) bulk.link?.send(chunk);
    const began = world.clock.exactNow();
    world.clock.runFor(20);
    little.link?.send(Buffer.from("little"));
    const bySize = (bytes: number) => other.served.find((one) => one.bytes === bytes);
    expect(world.until("the little one", () => bySize(6) !== undefined)).to.be.lessThan(20);
    world.until("the bulk", () => bySize(60 * chunk.length) !== undefined);
    const tookMs = world.clock.exactNow() - began;
    expect(tookMs).to.be.above(((60 * chunk.length) / RELAY_SLICE_BYTES - 2) * RELAY_SLICE_MS);
  });
});

/** Checks that data flows both ways and that closing one end closes the other. */
function talk(world: World, caller: Received, callee: Node): void {
  const [served] = callee.served;
  caller.link?.send(Buffer.from("ask"));
  world.until("a question", () => served?.texts.includes("ask") === true);
  served?.link?.send(Buffer.from("answer"));
  world.until("an answer", () => caller.texts.includes("answer"));
  caller.link?.close("done");
  world.until("the end", () => served?.end !== undefined && caller.end !== undefined);
  expect(served?.end?.reason).to.equal("done");
}
