import { canonicalJson } from "@skein/common/wire/codec";
import { expect } from "chai";
import fc from "fast-check";
import { StateHash } from "./digest.ts";

describe("the hash of a row", () => {
  it("equals the hash of its canonical JSON text", () => {
    const value = fc.letrec((tie) => ({
      any: fc.oneof(
        { depthSize: "small" },
        fc.string({ unit: "binary" }),
        fc.constantFrom("\ud800", '"', "\\", "\n", "\u007f", "\u2028", "ü", null, undefined, true),
        fc.double(),
        fc.uint8Array({ maxLength: 20 }),
        fc.array(tie("any"), { maxLength: 4 }),
        fc.dictionary(fc.string({ unit: "binary", maxLength: 3 }), tie("any"), { maxKeys: 5 }),
      ),
    })).any;
    fc.assert(
      fc.property(value, (row) => {
        const hash = new StateHash();
        hash.add("what", row);
        expect(hash.hex()).to.equal(hashHex(`what\n${canonicalJson(row)}\n`));
      }),
      { numRuns: 500 },
    );
  });
});

/** An independent implementation of FNV-1a and the mix. */
function hashHex(text: string): string {
  let fnv = 0x811c9dc5;
  let mix = 0x9e3779b9;
  for (let at = 0; at < text.length; at += 1) {
    fnv = Math.imul(fnv ^ text.charCodeAt(at), 0x01000193);
    mix = Math.imul(mix ^ text.charCodeAt(at), 0xcc9e2d51);
    mix = (mix << 15) | (mix >>> 17);
  }
  return [fnv, mix].map((lane) => (lane >>> 0).toString(16).padStart(8, "0")).join("");
}
