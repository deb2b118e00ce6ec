import { expect } from "chai";
import * as fc from "fast-check";
import { LayeredMap } from "./layered-map.ts";

type Step = { readonly at: number; readonly key: number; readonly value: number | undefined };

describe("a layered map", () => {
  it("behaves like a Map, and its changes do not affect shared copies", () => {
    const step = fc.record({
      at: fc.nat(3),
      key: fc.nat(5),
      value: fc.option(fc.nat(9), { nil: undefined }),
    });
    fc.assert(
      fc.property(fc.array(fc.array(step), { maxLength: 4 }), (rounds: readonly Step[][]) => {
        const maps = [new LayeredMap<number, number>()];
        const models = [new Map<number, number>()];
        for (const steps of rounds) {
          for (const { at, key, value } of steps) {
            const index = at % maps.length;
            if (value === undefined) {
              expect(maps[index]?.delete(key)).to.equal(models[index]?.delete(key));
            } else {
              maps[index]?.set(key, value);
              models[index]?.set(key, value);
            }
          }
          const last = maps.at(-1);
          if (last !== undefined) maps.push(last.share());
          models.push(new Map(models.at(-1)));
        }
        for (const [at, map] of maps.entries()) {
          expect(map.size).to.equal(models[at]?.size);
          expect(new Map(map.entries())).to.deep.equal(models[at]);
        }
      }),
    );
  });

  it("reports which keys are still shared", () => {
    const first = new LayeredMap<string, number>();
    first.set("a", 1);
    expect(first.isShared("a")).to.equal(false);
    const second = first.share();
    expect([first.isShared("a"), second.isShared("a")]).to.deep.equal([true, true]);
    second.set("a", 2);
    expect([second.isShared("a"), first.get("a")]).to.deep.equal([false, 1]);
  });
});
