import { expect } from "chai";
import { isBlockedByDns } from "./port-check.ts";

describe("a published port that the node itself holds", () => {
  const cases: readonly (readonly [number, readonly string[], boolean])[] = [
    [53, ["192.0.2.1"], true],
    [53, ["192.0.2.1", "127.0.0.1", "2001:db8::1"], true],
    [53, ["10.0.0.1", "192.0.2.1"], false],
    [53, ["127.0.0.1"], false],
    [80, ["192.0.2.1"], false],
  ];
  for (const [port, addresses, isBlocked] of cases) {
    it(`is ${isBlocked ? "refused" : "accepted"}: ${port} on ${addresses.join(", ")}`, () => {
      expect(isBlockedByDns(port, addresses)).to.equal(isBlocked);
    });
  }
});
