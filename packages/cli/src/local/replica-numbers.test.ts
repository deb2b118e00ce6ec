import { REPLICA_PORTS_MAX } from "@skein/common/model/shared-loopback";
import { expect } from "chai";
import * as fc from "fast-check";
import { REPLICA_NUMBERS_MAX, ReplicaNumbers } from "./replica-numbers.ts";

function assign(
  numbers: ReplicaNumbers,
  replica: string,
  isRunning: (name: string) => boolean = () => true,
): string {
  const endpoint = numbers.assign(replica, 80, isRunning);
  return endpoint === undefined ? "none" : `${endpoint.host}:${endpoint.port}`;
}

describe("the numbers of replicas", () => {
  it("end in the slot, in a block for each service, whichever replica starts first", () => {
    const numbers = new ReplicaNumbers(3, false, []);
    const names = ["web.2", "db.v2.1", "web.1", "agent.x7", "agent.y8"];
    expect(names.map((name) => assign(numbers, name))).to.deep.equal([
      "127.3.0.2:80",
      "127.3.1.1:80",
      "127.3.0.1:80",
      "127.3.2.1:80",
      "127.3.2.2:80",
    ]);
  });

  it("are distinct, and stay through any number of restarts (A1, A2)", () => {
    const replica = fc.tuple(fc.constantFrom("a", "b", "c.1"), fc.nat(600), fc.boolean());
    const property = fc.property(fc.boolean(), fc.array(replica), (hasOneAddress, steps) => {
      let numbers = new ReplicaNumbers(1, hasOneAddress, []);
      const given = new Map<string, string>();
      for (const [service, slot, restarts] of [...steps, ...steps.toReversed()]) {
        if (restarts) numbers = new ReplicaNumbers(1, hasOneAddress, numbers.listEntries());
        const name = `${service}.${slot}`;
        const address = assign(numbers, name);
        expect(address).to.equal(given.get(name) ?? address);
        given.set(name, address);
      }
      expect(new Set(given.values()).size).to.equal(given.size);
    });
    fc.assert(property);
  });

  it("are ports of the cluster's block on one address, and are reused only when idle", () => {
    const numbers = new ReplicaNumbers(1, true, []);
    const all = Array.from({ length: REPLICA_PORTS_MAX }, (_, at) => assign(numbers, `w.${at}`));
    expect([all[0], all.at(-1)]).to.deep.equal(["127.0.0.1:34760", "127.0.0.1:34899"]);
    expect(assign(numbers, "db.1")).to.equal("none");
    assign(numbers, "w.5");
    expect(assign(numbers, "db.1", (name) => name !== "w.5" && name !== "w.7")).to.equal(all[7]);
  });

  it("fill a table of bounded size", () => {
    const entries = Array.from(
      { length: REPLICA_NUMBERS_MAX },
      (_, at) => [`s.${at}`, at] as const,
    );
    const numbers = new ReplicaNumbers(1, false, entries);
    expect(assign(numbers, "web.1", () => false)).to.equal("127.1.16.1:80");
    expect(numbers.listEntries()).to.have.length(REPLICA_NUMBERS_MAX);
  });

  it("ignore saved entries that collide or lie outside the range", () => {
    const saved = Object.entries({ "a.1": 1, "b.1": 1, "c.1": 70_000 });
    expect(new ReplicaNumbers(1, false, saved).listEntries()).to.deep.equal([["a.1", 1]]);
  });
});
