/** A node's attachment client and the leader's server, on a real store and a simulated clock. */
import { logIndex, networkId, nodeId, sessionId, taskId } from "@skein/common/ids";
import type { AttachmentRequest } from "@skein/common/model/attachment";
import { serviceRouteSchema } from "@skein/common/model/routes";
import { fail, ok } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import { AttachmentServer } from "@skein/manager/leader/attachment-server";
import { servingTable } from "@skein/manager/leader/dispatcher/attachment-routes";
import { findStoreViolations } from "@skein/manager/store/invariants";
import { createCluster, joinNode, setNodeState } from "@skein/manager/store/testing";
import { AttachmentClient } from "@skein/worker/standalone/attachment-client";
import { expect } from "chai";
import fc from "fast-check";
import { SimClock } from "../sim/sim-clock.ts";

const NODE = nodeId("n1");

function request(id: string): AttachmentRequest {
  return { id: taskId(id), container: taskId(id), name: id, aliases: ["db"], network: "shared" };
}

class World {
  readonly bench = createCluster();
  readonly clock = new SimClock();
  /** The addresses that the node uses, by attachment. */
  readonly used = new Map<string, string>();
  readonly errors: string[] = [];
  client = this.#createClient();
  /** How the next proposals end. A `late` one is stored after its timeout was reported. */
  outcome: "stored" | "lost" | "late" = "stored";
  proposals = 0;
  readonly #server: AttachmentServer;
  #sessions = 0;

  constructor() {
    const { bench, clock } = this;
    for (const name of ["shared", "closed"]) {
      const flags = { internal: false, attachable: name === "shared", encrypted: true };
      const spec = { name, labels: {}, options: {}, ...flags };
      bench.run({ kind: "create-network", networkId: networkId(name), spec });
    }
    this.#server = new AttachmentServer({
      view: bench.store.view,
      propose: (command, done) => {
        const { outcome } = this;
        this.proposals += 1;
        clock.after(10, () => {
          const result = outcome === "lost" ? undefined : bench.run(command);
          if (outcome === "stored" && result?.ok) done(ok({ ...result.value, index: logIndex(0) }));
          else done(fail({ code: "outcome-unknown", message: "timed out" }));
        });
      },
    });
  }

  stored() {
    return this.bench.store.view.nodes.get(NODE)?.attachments ?? [];
  }

  connect(): void {
    this.disconnect();
    const number = this.#sessions;
    this.bench.run(joinNode("n1", `s${number}`));
    this.client.sessionBegan({
      id: sessionId(`s${number}`),
      held: this.stored().length,
      send: (call) => {
        this.#server.request(NODE, call, (response) => {
          this.clock.after(1, () => number === this.#sessions && this.client.received(response));
        });
      },
    });
  }

  disconnect(): void {
    this.#sessions += 1;
    this.client.sessionEnded();
  }

  /** The next worker knows only the addresses that were in use. */
  crash(): void {
    this.disconnect();
    this.client = this.#createClient();
    for (const [id, address] of this.used) this.client.restore({ ...request(id), address });
  }

  acquire(id: string): void {
    const { client } = this;
    client.acquire(request(id), (granted) => {
      if (client !== this.client) return;
      if (granted.ok) this.used.set(id, granted.value.address);
      else this.errors.push(granted.error.reason);
    });
  }

  release(id: string): void {
    if (this.used.delete(id)) this.client.release([taskId(id)], () => undefined);
  }

  find(reference: string): string {
    let said = "no response";
    this.client.find(reference, (found) => {
      said = found.ok ? (found.value?.subnet ?? "not found") : found.error.reason;
    });
    this.clock.runFor(3000);
    return said;
  }

  #createClient(): AttachmentClient {
    return new AttachmentClient(this.clock, (id, reason) => this.errors.push(`${id}: ${reason}`));
  }
}

describe("attachments of standalone containers", () => {
  it("finds attachable networks only", () => {
    const world = new World();
    world.connect();
    expect(world.find("shared")).to.equal("10.65.128.0/23");
    expect(world.find("gone")).to.equal("not found");
    for (const name of ["closed", "ingress"]) {
      expect(world.find(name)).to.include(`network ${name} not manually attachable`);
    }
    expect(world.proposals).to.equal(0);
  });

  it("fails within three seconds without a leader", () => {
    const world = new World();
    expect(world.find("shared")).to.include("no connection to a leader");
  });

  it("outlasts a change of leader, and merges calls that wait", () => {
    const world = new World();
    world.acquire("a");
    world.clock.runFor(1000);
    world.connect();
    for (const id of ["b", "c", "d"]) world.acquire(id);
    world.clock.runFor(100);
    expect([...world.used.keys()]).to.deep.equal(["a", "b", "c", "d"]);
    expect(world.proposals).to.equal(2);
  });

  it("reports an address in use that the leader refuses", () => {
    const world = new World();
    world.client.restore({ ...request("a"), address: "10.9.9.9" });
    world.connect();
    world.clock.runFor(100);
    expect(world.errors).to.deep.equal(["a: address 10.9.9.9 is not free"]);
  });

  it("lists a container in the serving table, with the text that workers verify", () => {
    const world = new World();
    world.connect();
    world.acquire("a");
    world.clock.runFor(100);
    const { view } = world.bench.store;
    for (const list of ["backends", "suspects"] as const) {
      const [route] = servingTable.listRows(view);
      if (route === undefined) throw new Error("no route");
      expect(route[list]?.map(({ address }) => address)).to.deep.equal(["10.65.128.2"]);
      expect(servingTable.findRow(view, route.serviceId)).to.deep.equal(route);
      const decoded = decodeWith(serviceRouteSchema, route);
      expect(decoded.ok && JSON.stringify(decoded.value)).to.equal(JSON.stringify(route));
      world.bench.run(setNodeState("n1", "down"));
    }
  });

  it("ends with exactly the addresses in use, whatever fails meanwhile", () => {
    const STEPS: readonly ((world: World, at: number) => void)[] = [
      (world, at) => world.acquire(`a${at}`),
      (world, at) => world.acquire(`a${at}`),
      (world) => world.release([...world.used.keys()][0] ?? ""),
      (world) => world.connect(),
      (world) => world.connect(),
      (world) => world.disconnect(),
      (world) => world.crash(),
      ...(["stored", "stored", "lost", "late"] as const).map((outcome) => (world: World) => {
        world.outcome = outcome;
      }),
    ];
    const step = fc.tuple(fc.constantFrom(...STEPS), fc.constantFrom(0, 5, 10, 50, 4000));
    const check = fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const world = new World();
      for (const [at, [run, waitMs]] of steps.entries()) {
        run(world, at);
        world.clock.runFor(waitMs);
      }
      world.outcome = "stored";
      world.connect();
      world.clock.runFor(20_000);
      const stored = world.stored().map(({ id, address }) => [id, address]);
      expect(stored).to.have.deep.members([...world.used]);
      expect(findStoreViolations(world.bench.store.view)).to.deep.equal([]);
    });
    fc.assert(check, { numRuns: 300 });
  });
});
