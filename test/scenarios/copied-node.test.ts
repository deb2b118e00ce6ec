/**
 * Simulates two machines with one identity. Only the network and the clock are simulated. There is
 * no leader: each manager decides from its own record.
 */
import { clusterId, type NodeId, nodeId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { Link, LinkReceiver, Network, PeerIdentity } from "@skein/common/io/network";
import { RelayClient } from "@skein/common/relay/relay-client";
import { RelayNetwork } from "@skein/common/relay/relay-network";
import { RelayServer } from "@skein/common/relay/relay-server";
import { guardNetwork } from "@skein/common/trust/guarded-network";
import {
  checkOwnIdentity,
  IDENTITY_REBOOT_MS_MAX,
  type IdentityHolder,
  withDataPlaneAnswer,
} from "@skein/common/trust/identity-check";
import { MachineGuard } from "@skein/common/trust/machine-guard";
import {
  formatMachine,
  type NodeMachine,
  parseMachine,
} from "@skein/common/wire/identity-messages";
import { expect } from "chai";
import fc from "fast-check";
import { SimClock } from "../sim/sim-clock.ts";
import { SimNetwork } from "../sim/sim-network.ts";
import { SimRandom } from "../sim/sim-random.ts";

const NODE = nodeId("node");
const MANAGERS = ["m1:2377", "m2:2377"];
const ORIGINAL = { hostKey: "boot-1", address: "a:7946", dataAddress: "a:4789" };
const ignore = (): void => undefined;
const IDLE: LinkReceiver = { opened: ignore, message: ignore, closed: ignore };

class World {
  readonly clock = new SimClock();
  readonly random = new SimRandom(7);
  readonly wires = new SimNetwork({ clock: this.clock, random: this.random });
  record: IdentityHolder = ORIGINAL;
  readonly m1 = this.#manager("m1");
  readonly m2 = this.#manager("m2");

  /** A process of the node. `address` is the one it advertises, if that is not its host's. */
  node(host: string, hostKey: string, address = `${host}:7946`): Process {
    return new Process(this, { nodeId: NODE, role: "worker" }, host, { hostKey, address });
  }

  run(ms: number): void {
    this.clock.runWhileNot(() => false, ms);
  }

  #manager(host: string): Process {
    const machine = { hostKey: host, address: `${host}:7946` };
    return new Process(this, { nodeId: nodeId(host), role: "manager" }, host, machine).listen(2377);
  }
}

class Process {
  readonly endpoint: ReturnType<SimNetwork["join"]>;
  /** What arrived on `/dispatch`, and the senders of the links that are open there. */
  readonly received: string[] = [];
  readonly sessions = new Map<Link, string>();
  readonly claims: string[] = [];
  readonly refusals: string[] = [];
  readonly #world: World;
  readonly #host: string;
  readonly #machine: NodeMachine;
  readonly #clock: ReturnType<SimClock["process"]>;
  readonly #guard: MachineGuard;
  readonly #network: Network;
  readonly #reach: RelayNetwork;
  readonly #relay: RelayServer;

  constructor(
    world: World,
    identity: Omit<PeerIdentity, "clusterId">,
    host: string,
    machine: NodeMachine,
  ) {
    const self = { ...identity, clusterId: clusterId("cluster") };
    const clock = world.clock.process();
    [this.#world, this.#host, this.#machine, this.#clock] = [world, host, machine, clock];
    this.endpoint = world.wires.join({ identity: self, host, clock });
    const guard = new MachineGuard({
      nodeId: self.nodeId,
      clock,
      network: { dial: (target, receiver) => this.#reach.dial(target, receiver) },
      self: () => machine,
      recorded: (id: NodeId) => (id === NODE ? world.record : undefined),
      claimed: (by) => this.claims.push(formatMachine(by)),
    });
    this.#guard = guard;
    const refused = (usedAt: string): void => void this.refusals.push(usedAt);
    const network = guardNetwork({ network: this.endpoint, guard, clock, refused });
    this.#network = network;
    this.#relay = new RelayServer({ network, clock, metrics: noMetrics });
    this.#reach = new RelayNetwork({
      ...{ network, clock, self, host, random: world.random },
      ...(self.role === "manager" && { relayServer: this.#relay }),
      managers: () => MANAGERS,
      isUnreachable: () => false,
    });
  }

  listen(port = 7946): this {
    const dispatch = (): LinkReceiver => {
      let own: Link | undefined;
      return {
        opened: (link) => {
          own = link;
        },
        message: (bytes) => {
          const text = Buffer.from(bytes).toString();
          this.received.push(text);
          if (own !== undefined) this.sessions.set(own, text);
        },
        closed: () => void (own && this.sessions.delete(own)),
      };
    };
    const paths = { "/identity": this.#guard.accept, "/relay": this.#relay.accept };
    const accept = { ...paths, "/dispatch": dispatch, "/stream": () => IDLE };
    this.#reach.listen(`${this.#host}:${port}`, accept, ignore);
    this.#world.run(1);
    return this;
  }

  listenAsDataPlane(): void {
    const network = withDataPlaneAnswer(this.endpoint, this.#machine);
    network.listen(`${this.#host}:4789`, { "/stream": () => IDLE }, ignore);
    this.#world.run(1);
  }

  /** Keeps links to the managers, as a node behind a firewall does. */
  attend(): void {
    new RelayClient({
      ...{ network: this.#network, clock: this.#clock, log: silentLog, changed: ignore },
      ...{ control: this.#machine.address, data: ORIGINAL.dataAddress, managers: () => MANAGERS },
      called: (call, manager) => this.#reach.acceptCall(call, manager),
    }).start();
    this.#world.run(10_000);
  }

  /** Sends its host's name at once and every 500 ms, and redials when the link closes. */
  connect(address: string, network = this.#network): void {
    const send = (link: Link): void => {
      if (link.send(Buffer.from(this.#host))) this.#clock.after(500, () => send(link));
    };
    const closed = (): void => void this.#clock.after(100, () => this.connect(address, network));
    network.dial({ address, path: "/dispatch" }, { opened: send, message: ignore, closed });
  }

  /** The check of a node that starts. */
  check(previous: IdentityHolder, isRefused = false): { usedAt?: string; tookMs: number } {
    const { clock } = this.#world;
    const began = clock.exactNow();
    let result: { usedAt?: string } | undefined;
    checkOwnIdentity(
      { network: this.endpoint, clock: this.#clock },
      { nodeId: NODE, machine: this.#machine, isRefused },
      { previous, managers: MANAGERS },
      (usedAt) => {
        result = usedAt === undefined ? {} : { usedAt };
      },
    );
    expect(clock.runWhileNot(() => result !== undefined, 6000)).to.equal(true);
    return { ...result, tookMs: clock.exactNow() - began };
  }
}

describe("two machines with one identity", () => {
  let world: World;
  let original: Process;
  beforeEach(() => {
    world = new World();
    original = world.node("a", "boot-1").listen();
  });

  describe("at the copy's start", () => {
    for (const [what, hostKey] of [
      ["disk", "boot-2"],
      ["memory", "boot-1"],
    ] as const) {
      it(`refuses a copy of the ${what} without any manager, and tells the original`, () => {
        for (const host of ["m1", "m2"]) world.wires.setDown(host, true);
        expect(world.node("b", hostKey).check(ORIGINAL).usedAt).to.equal("a:7946");
        expect(original.claims).to.deep.equal([`${hostKey}@b:7946`]);
      });
    }

    it("refuses an original whose copy took over while it was off", () => {
      original.endpoint.kill();
      world.node("b", "boot-2").listen();
      world.record = { hostKey: "boot-2", address: "b:7946" };
      expect(world.node("a", "boot-3").check(ORIGINAL).usedAt).to.equal("b:7946");
    });

    it("refuses a copy while only the original's data plane runs", () => {
      original.endpoint.kill();
      world.node("a", "boot-1").listenAsDataPlane();
      expect(world.node("b", "boot-2").check(ORIGINAL).usedAt).to.equal("a:7946");
      // The same machine with another address is not misled by its own data plane.
      expect(world.node("b", "boot-1").check(ORIGINAL).usedAt).to.equal(undefined);
    });

    for (const [what, hostKey] of [
      ["no record", ""],
      ["the record of an earlier boot", "boot-0"],
    ] as const) {
      it(`is not misled by its own data plane at its old address, with ${what}`, () => {
        original.endpoint.kill();
        world.node("a", "boot-1").listenAsDataPlane();
        world.record = { ...ORIGINAL, hostKey };
        expect(world.node("a", "boot-1", "a2:7946").check(world.record).usedAt).to.equal(undefined);
      });
    }

    it("is not misled by its own links when its old address is silent", () => {
      original.endpoint.kill();
      const survivor = world.node("a", "boot-1");
      for (const address of MANAGERS) survivor.connect(address);
      world.run(1000);
      world.wires.shield("a");
      world.record = { ...ORIGINAL, hostKey: "boot-0" };
      expect(world.node("a", "boot-1", "a2:7946").check(ORIGINAL).usedAt).to.equal(undefined);
    });

    it("refuses a copy with the same private address, through the original's relay", () => {
      world.wires.shield("a");
      original.attend();
      world.record = { hostKey: "boot-1", address: "a:7946 via m1:2377" };
      expect(world.node("b", "boot-2", "a:7946").check(ORIGINAL).usedAt).to.equal("a:7946");
    });

    it("does not delay a reboot, and waits briefly if every manager is silent", () => {
      original.endpoint.kill();
      world.wires.setDown("m2", true);
      const first = world.node("a", "boot-2").check(ORIGINAL);
      expect(first.usedAt).to.equal(undefined);
      expect(first.tookMs).to.be.below(100);
      world.wires.setDown("m1", true);
      const second = world.node("a", "boot-3").check(ORIGINAL);
      expect(second.usedAt).to.equal(undefined);
      expect(second.tookMs).to.be.closeTo(IDENTITY_REBOOT_MS_MAX, 1);
    });

    it("accepts a moved disk after one dial's timeout, and its links at once", () => {
      world.wires.setDown("a", true);
      const moved = world.node("b", "boot-2");
      const { usedAt, tookMs } = moved.check(ORIGINAL);
      expect(usedAt).to.equal(undefined);
      expect(tookMs).to.be.below(2200);
      for (const address of MANAGERS) moved.connect(address);
      world.run(100);
      expect([world.m1.received, world.m2.received]).to.deep.equal([["b"], ["b"]]);
    });

    it("gives a refused copy nothing while the original is off", () => {
      original.endpoint.kill();
      const copy = world.node("b", "boot-2");
      copy.check(ORIGINAL, true);
      copy.listen();
      expect(world.node("a", "boot-3").check(ORIGINAL).usedAt).to.equal(undefined);
    });
  });

  describe("at a peer", () => {
    it("passes on nothing from a copy, even if it dials before the original", () => {
      const copy = world.node("b", "boot-2").listen();
      copy.connect("m1:2377");
      world.run(3000);
      original.connect("m1:2377");
      world.run(3000);
      expect(new Set(world.m1.received)).to.deep.equal(new Set(["a"]));
      expect(new Set(copy.refusals)).to.deep.equal(new Set(["a:7946"]));
      expect(original.refusals).to.deep.equal([]);
      expect(original.claims.length).to.be.within(1, 7);
    });

    it("keeps an original that cannot be dialled but still sends", () => {
      original.connect("m1:2377");
      world.run(1000);
      world.wires.shield("a");
      world.node("b", "boot-2").listen().connect("m1:2377");
      world.run(10_000);
      expect(new Set(world.m1.received)).to.deep.equal(new Set(["a"]));
    });

    it("tells machines at one address apart by a members table without boot IDs", () => {
      world.record = { hostKey: "", address: "a:7946" };
      original.connect("m1:2377");
      world.run(1000);
      world.node("b", "boot-2", "a:7946").connect("m1:2377");
      world.run(5000);
      expect(new Set(world.m1.received)).to.deep.equal(new Set(["a"]));
    });

    it("delivers what a rebooted node sent while its link was held", () => {
      original.endpoint.kill();
      world.node("a", "boot-2").listen().connect("m1:2377");
      world.run(100);
      expect(world.m1.received).to.deep.equal(["a"]);
    });

    it("never has links of both, and follows the record once that changes", () => {
      original.connect("m1:2377");
      world.run(1000);
      world.wires.partition([["a"], ["m1", "m2", "b"]]);
      const copy = world.node("b", "boot-2").listen();
      copy.connect("m1:2377");
      world.run(4000);
      world.wires.heal();
      world.run(10_000);
      expect([...world.m1.sessions.values()]).to.deep.equal(["b"]);
      // One peer's choice must not make the recorded machine give up.
      expect(original.refusals).to.deep.equal([]);
      world.record = { hostKey: "boot-2", address: "b:7946" };
      world.run(2000);
      expect(new Set(original.refusals)).to.deep.equal(new Set(["b:7946"]));
      expect(copy.refusals).to.deep.equal([]);
    });

    it("admits a release that names no machine", () => {
      const old = world.node("b", "boot-2");
      old.connect("m1:2377", old.endpoint);
      world.run(100);
      expect(world.m1.received).to.deep.equal(["b"]);
    });
  });

  it("reads back every machine, and throws on no text", () => {
    const machines = fc.record({ hostKey: fc.string(), address: fc.ipV4().map((ip) => `${ip}:1`) });
    const property = fc.property(machines, fc.string(), (machine, text) => {
      expect(parseMachine(formatMachine(machine))).to.deep.equal({ ...machine });
      const parsed = parseMachine(text);
      if (parsed !== undefined) expect(formatMachine(parsed)).to.equal(text);
    });
    fc.assert(property, { seed: 1 });
  });
});
