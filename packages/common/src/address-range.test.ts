import { expect } from "chai";
import fc from "fast-check";
import { countAddresses, getAllocatableRange, validateIpamRules } from "./address-range.ts";
import { parseAddress } from "./ipv4.ts";

const NETWORK = { subnet: "10.9.0.0/24", gateway: "10.9.0.1" };

describe("a network's address range", () => {
  it("has exactly the hosts in the range that are neither gateway nor reserved", () => {
    const host = fc.nat(255);
    const drawn = fc.tuple(host, fc.integer({ min: 24, max: 32 }), fc.array(host));
    const property = fc.property(drawn, ([start, bits, kept]) => {
      const reserved = Object.fromEntries(kept.map((one) => [`h${one}`, `10.9.0.${one}`]));
      const span = getAllocatableRange({ ...NETWORK, range: `10.9.0.${start}/${bits}`, reserved });
      const all = Array.from({ length: 256 }, (_, one) => one);
      const wanted = all.filter((one) => {
        const isInRange = one >> (32 - bits) === start >> (32 - bits);
        return isInRange && one > 1 && one < 255 && !kept.includes(one);
      });
      const given = all.filter((one) => {
        const address = parseAddress(`10.9.0.${one}`) ?? 0;
        return address >= span.first && address <= span.last && !span.barred.has(address);
      });
      expect(given).to.deep.equal(wanted);
      expect(countAddresses(span)).to.equal(wanted.length);
    });
    fc.assert(property, { numRuns: 100 });
  });

  for (const [rules, reason] of [
    [{ range: "10.9.1.0/28" }, "is not a part of the subnet 10.9.0.0/24"],
    [{ range: "10.9.0.0/16" }, "is not a part of the subnet 10.9.0.0/24"],
    [{ range: "10.9.0.4" }, "give a prefix inside it"],
    [{ range: "10.9.0.0/31" }, "no address of 10.9.0.0/31 is left"],
    [{ gateway: "10.9.0.255" }, "give an address from 10.9.0.1 to 10.9.0.254"],
    [{ reserved: { a: "router" } }, "router is not a host of the subnet"],
    [{ reserved: { a: "10.9.0.1" } }, "10.9.0.1 is the gateway"],
    [{ reserved: { a: "10.9.0.7", b: "10.9.0.7" } }, "is reserved twice"],
  ] as const) {
    it(`is refused with the reason: ${JSON.stringify(rules)}`, () => {
      expect(validateIpamRules({ ...NETWORK, ...rules })).to.include(reason);
    });
  }
});
