import { expect } from "chai";
import * as fc from "fast-check";
import { ArraySet, type ArraySetMember } from "./array-set.ts";

describe("ArraySet", () => {
  it("behaves like a Set", () => {
    const steps = fc.array(fc.tuple(fc.nat(5), fc.boolean()), { minLength: 20 });
    fc.assert(
      fc.property(steps, (all) => {
        const members = Array.from({ length: 6 }, (): ArraySetMember => ({}));
        const [set, model] = [new ArraySet(), new Set<ArraySetMember>()];
        for (const [at, isAdded] of all) {
          for (const target of [set, model]) target[isAdded ? "add" : "delete"](members[at] ?? {});
          expect(set.size).to.equal(model.size);
          expect([...set]).to.have.members([...model]);
        }
      }),
    );
  });

  it("visits every remaining member once while members are deleted", () => {
    const members = [0, 1, 2, 3].map((id) => ({ id, position: 0 }));
    const set = new ArraySet<(typeof members)[number]>();
    for (const member of members) set.add(member);
    const visited: number[] = [];
    for (const member of set) {
      visited.push(member.id);
      for (const other of members) if (other === member || other.id === 2) set.delete(other);
    }
    expect(visited).to.deep.equal([0, 1, 3]);
  });
});
