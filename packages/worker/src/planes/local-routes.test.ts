import { formatAddress, formatSubnet } from "@skein/common/ipv4";
import { expect } from "chai";
import fc from "fast-check";
import { parseLocalRoutes } from "./local-routes.ts";

const leaf = (address: string, ...routes: readonly string[]): string =>
  [`     |-- ${address}`, ...routes.map((route) => `        ${route}`)].join("\n");

describe("the local routes of a machine", () => {
  it("are its addresses and local ranges, and no route of another table", () => {
    const trie = [
      "Id 100:",
      leaf("0.0.0.0", "/0 host LOCAL"),
      "Local:",
      "  +-- 0.0.0.0/0 3 0 5",
      leaf("10.0.0.0", "/24 link UNICAST"),
      leaf("10.0.0.5", "/32 host LOCAL"),
      leaf("10.0.0.255", "/32 link BROADCAST"),
      leaf("127.0.0.0", "/8 host LOCAL", "/8 link UNICAST"),
    ].join("\n");
    expect(parseLocalRoutes(trie).map(formatSubnet)).to.deep.equal(["10.0.0.5/32", "127.0.0.0/8"]);
  });

  it("are found among any other routes", () => {
    const routes = fc.array(fc.tuple(fc.nat(2 ** 32 - 1).map(formatAddress), fc.boolean()));
    const property = fc.property(routes, (all) => {
      const leaves = all.map(([to, isLocal]) =>
        leaf(to, isLocal ? "/32 host LOCAL" : "/32 link UNICAST"),
      );
      const local = all.filter(([, isLocal]) => isLocal).map(([to]) => `${to}/32`);
      expect(parseLocalRoutes(["Local:", ...leaves].join("\n")).map(formatSubnet)).to.deep.equal(
        local,
      );
    });
    fc.assert(property);
  });
});
