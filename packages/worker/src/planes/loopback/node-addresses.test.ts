import { expect } from "chai";
import {
  assignSlots,
  findAddressBlock,
  getRelayAddress,
  mapSlots,
  NODE_VIPS_MAX,
} from "./node-addresses.ts";

const FULL = Array.from({ length: NODE_VIPS_MAX }, (_, at) => `vip-${at}`);

describe("a local node's addresses for services", () => {
  it("are in a block of its own (N1)", () => {
    const ranges = ["127.0.1.1", "127.0.1.2", "127.0.1.250", "127.0.2.1", "127.0.62.250"].map(
      (address) => {
        const block = findAddressBlock({ address, local: true }) ?? expect.fail(address);
        return `${getRelayAddress(block)} ${[...mapSlots(block, FULL).values()].at(-1)}`;
      },
    );
    expect(ranges).to.deep.equal([
      "127.130.2.0 127.130.3.255",
      "127.130.4.0 127.130.5.255",
      "127.131.244.0 127.131.245.255",
      "127.132.2.0 127.132.3.255",
      "127.253.244.0 127.253.245.255",
    ]);
  });

  it("do not exist on a server, on a Mac or on another plane", () => {
    const nodes = [
      { address: "127.0.1.1" },
      { address: "127.0.0.1", local: true },
      { address: "127.0.1.1", local: true, plane: "rootless" },
    ] as const;
    for (const node of nodes) expect(findAddressBlock(node)).to.equal(undefined);
  });

  it("stay with their service, and are reused last (N2, N3)", () => {
    expect(assignSlots(["a", "b"], new Set(["c", "b"]))).to.deep.equal(["a", "b", "c"]);
    const wanted = new Set(["x", "y", ...FULL.toSpliced(7, 1)]);
    expect(assignSlots(FULL, wanted)).to.deep.equal(FULL.with(7, "x"));
  });
});
