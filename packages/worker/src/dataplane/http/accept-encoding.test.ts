import { expect } from "chai";
import fc from "fast-check";
import { prefersGzip } from "./accept-encoding.ts";

describe("Accept-Encoding", () => {
  it("gets gzip if that is accepted, and ranks no lower than plain bytes", () => {
    const accepting = [
      "gzip, deflate, br, zstd",
      "X-GZIP",
      "*",
      "br;q=1.0, gzip ; Q=0.001",
      "gzip;q=0.5, identity;q=0.5",
      "gzip, *;q=0",
      ",,gzip,",
    ];
    expect(accepting.filter((text) => !prefersGzip(text))).to.deep.equal([]);
  });

  it("gets plain bytes otherwise, and when in doubt", () => {
    const refusing = ["", "identity", "br", "gzipped", "gzip;q=0.000", "gzip;q=0, *", "*;q=0"];
    const ranked = ["gzip;q=0.5, identity", "gzip;q=0.5, *", "gzip, gzip;q=0"];
    const malformed = ["gzip;q=2", "gzip;q=", "gzip;q=.5", "gzip;level=1", "gzip br"];
    expect([...refusing, ...ranked, ...malformed].filter(prefersGzip)).to.deep.equal([]);
  });

  it("is read alike in any order, case and spacing", () => {
    const entry = fc.record({
      name: fc.constantFrom("gzip", "identity", "*", "br", "gzip2"),
      thousandths: fc.option(fc.oneof(fc.constantFrom(0, 1000), fc.nat(1000))),
      space: fc.constantFrom("", " ", "\t "),
      isUpper: fc.boolean(),
    });
    const list = fc.uniqueArray(entry, { selector: ({ name }) => name });
    const property = fc.property(list, (entries) => {
      const texts = entries.map(({ name, thousandths, space, isUpper }) => {
        const weight = thousandths === null ? "" : `${space};${space}q=${thousandths / 1000}`;
        const text = `${space}${name}${weight}${space}`;
        return isUpper ? text.toUpperCase() : text;
      });
      const weigh = (coding: string): number => {
        const found = [coding, "*"].flatMap((it) => entries.filter(({ name }) => name === it))[0];
        return found === undefined ? 0 : (found.thousandths ?? 1000);
      };
      const expected = weigh("gzip") > 0 && weigh("gzip") >= weigh("identity");
      expect(prefersGzip(texts.join(","))).to.equal(expected);
    });
    fc.assert(property, { seed: 1, numRuns: 2000 });
  });

  it("never gets gzip from a text that names neither it nor every coding", () => {
    const text = fc.string({ unit: fc.constantFrom(...",; =.01q", "gz", "br", "identity") });
    fc.assert(
      fc.property(text, (value) => !prefersGzip(value)),
      { seed: 1, numRuns: 1000 },
    );
  });
});
