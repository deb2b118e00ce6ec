import { parseSubnet } from "@skein/common/ipv4";
import { expect } from "chai";
import fc from "fast-check";
import { chooseBridgeAddress, chooseBridgeSubnet } from "./bridge-network.ts";
import { BRIDGE_NETWORKS_MAX } from "./network-store.ts";

describe("addresses of bridge networks", () => {
  it("has a subnet for every network, apart from the machine's own", () => {
    const taken = new Set<string>();
    for (let at = 0; at < BRIDGE_NETWORKS_MAX; at += 1) {
      const chosen = chooseBridgeSubnet(
        undefined,
        [...taken],
        [parseSubnet("172.18.3.4/16") ?? []].flat(),
      );
      if (chosen.ok && !chosen.value.startsWith("172.18.")) taken.add(chosen.value);
    }
    expect(taken.size).to.equal(BRIDGE_NETWORKS_MAX);
  });

  it("hands out all of a subnet but its first two addresses and its last", () => {
    const property = fc.property(fc.ipV4(), fc.integer({ min: 26, max: 30 }), (address, bits) => {
      const network = { name: "n", subnet: `${address}/${bits}` };
      const taken = new Set<string>();
      for (;;) {
        const next = chooseBridgeAddress(network, undefined, taken);
        if (!next.ok) break;
        expect(parseSubnet(`${next.value}/${bits}`)).to.deep.equal(parseSubnet(network.subnet));
        taken.add(next.value);
      }
      expect(taken.size).to.equal(2 ** (32 - bits) - 3);
    });
    fc.assert(property, { numRuns: 30 });
  });

  it("chooses within the range, and grants a wish anywhere but on a kept address", () => {
    const reserved = { gateway: "10.1.5.1", reserved: { printer: "10.1.5.0" } };
    const network = { name: "n", subnet: "10.1.0.0/16", range: "10.1.5.0/24", ...reserved };
    const chosen = [undefined, "10.1.0.1", "10.1.5.0", "10.1.5.1"].map((requested) => {
      const address = chooseBridgeAddress(network, requested, new Set());
      return address.ok && address.value;
    });
    expect(chosen).to.deep.equal(["10.1.5.2", "10.1.0.1", false, false]);
  });

  it("refuses subnets that are malformed, reserved or taken", () => {
    for (const requested of ["x", "10.0.0.0/31", "127.1.0.0/16", "10.1.2.0/24"]) {
      expect(chooseBridgeSubnet(requested, ["10.1.0.0/16"], []).ok, requested).to.equal(false);
    }
  });
});
