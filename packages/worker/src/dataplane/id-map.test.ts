import { expect } from "chai";
import * as fc from "fast-check";
import { ID_MAP_SLOTS, IdMap } from "./id-map.ts";

describe("IdMap", () => {
  it("behaves like a Map when ids share slots or exceed 32 bits", () => {
    const ids = [0, ID_MAP_SLOTS, 2 * ID_MAP_SLOTS, 2 ** 31, 2 ** 40].flatMap((id) => [id, id + 1]);
    const steps = fc.array(fc.tuple(fc.constantFrom(...ids), fc.boolean()), { minLength: 20 });
    fc.assert(
      fc.property(steps, (all) => {
        const [map, model] = [new IdMap<object>(), new Map<number, object>()];
        for (const [at, [id, isSet]] of all.entries()) {
          if (isSet) for (const target of [map, model]) target.set(id, { at });
          else expect(map.delete(id)).to.equal(model.delete(id));
          expect(map.size).to.equal(model.size);
        }
        expect(ids.map((id) => map.get(id))).to.deep.equal(ids.map((id) => model.get(id)));
        expect(map.values()).to.deep.equal(ids.flatMap((id) => model.get(id) ?? []));
      }),
    );
  });
});
