import { formatAddress } from "@skein/common/ipv4";
import { expect } from "chai";
import fc from "fast-check";
import { DnsSources, parseDnsRanges } from "./sources.ts";

function allow(text: string): DnsSources {
  const sources = new DnsSources();
  const ranges = parseDnsRanges(text);
  sources.setRanges(ranges.ok ? ranges.value : expect.fail(ranges.error));
  return sources;
}

describe("the sources that DNS answers", () => {
  it("are the cluster's current nodes and the ranges of --dns-allow", () => {
    const sources = allow("10.0.0.0/24, 192.0.2.7,");
    sources.setNodes(["198.51.100.1"]);
    sources.setNodes(["198.51.100.2"]);
    const all = [
      "10.0.0.9",
      "10.0.1.9",
      "192.0.2.7",
      "192.0.2.8",
      "198.51.100.1",
      "198.51.100.2",
      "",
    ];
    expect(all.filter((source) => sources.has(source))).to.deep.equal([
      "10.0.0.9",
      "192.0.2.7",
      "198.51.100.2",
    ]);
  });

  it("include an address exactly if it has a range's prefix", () => {
    const address = fc.nat(2 ** 32 - 1);
    const property = fc.property(address, address, fc.nat(32), (base, source, bits) => {
      const prefix = (value: number): number => Math.floor(value / 2 ** (32 - bits));
      const sources = allow(`${formatAddress(base)}/${bits}`);
      expect(sources.has(formatAddress(source))).to.equal(prefix(base) === prefix(source));
    });
    fc.assert(property);
  });

  it("are refused with the item that is wrong", () => {
    for (const item of ["10.0.0.0/33", "::1", "all", "10.0.0"]) {
      const ranges = parseDnsRanges(`10.0.0.1,${item}`);
      expect(ranges.ok ? "" : ranges.error).to.include(`invalid --dns-allow "${item}"`);
    }
  });
});
