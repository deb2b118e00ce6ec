import { canonicalJson } from "@skein/common/wire/codec";
import { expect } from "chai";
import * as fc from "fast-check";
import { isDeepEqual } from "./compare.ts";

/** So few values that many pairs are equal. */
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 2 },
    fc.constantFrom(undefined, null, 0, -0, Number.NaN, "", Uint8Array.of(1), Buffer.of(1)),
    fc.array(tie("value"), { maxLength: 2 }),
    fc.dictionary(fc.constantFrom("0", "a", "constructor"), tie("value")),
  ),
}));

describe("isDeepEqual", () => {
  // The frozen `apply` of released command versions depends on this.
  it("agrees with the canonical JSON", () => {
    const property = fc.property(value, value, (a, b) => {
      expect(isDeepEqual(a, b)).to.equal(canonicalJson(a) === canonicalJson(b));
      expect(isDeepEqual(a, structuredClone(a))).to.equal(true);
    });
    fc.assert(property, { numRuns: 3000 });
  });

  it("does not visit a part that both values share", () => {
    const shared = {
      get part(): never {
        throw new Error("visited");
      },
    };
    expect(isDeepEqual({ shared, slot: 1 }, { slot: 1, shared })).to.equal(true);
  });
});
