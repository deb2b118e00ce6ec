import { expect } from "chai";
import { decideUnaffected, describeRelayAround } from "./unaffected.ts";

describe("what a partition misses", () => {
  const plain = { isPlainOnNetwork: true, usesRelay: false, usesUdp: false };
  const tasks = [
    { ...plain, service: "python" },
    { ...plain, service: "python" },
    { ...plain, service: "node", usesRelay: true },
    { ...plain, service: "udp", usesRelay: true, usesUdp: true },
    { ...plain, service: "image", isPlainOnNetwork: false },
  ];

  for (const [network, services, option] of [
    ["loopback", "python, udp", "--own-network"],
    ["one-address", "image, node, python, udp", "--own-network"],
    ["kernel", "image, node, python, udp", "--plane rootless"],
  ] as const) {
    it(`is named with ${option} for ${network}`, () => {
      const { warning } = decideUnaffected(network, tasks) ?? {};
      expect(warning).to.contain(`from ${services} to`).and.to.contain(option);
    });
  }

  it("is nothing on the rootless plane", () => {
    expect(decideUnaffected("rootless", tasks)).to.equal(undefined);
  });

  it("includes the relay of a manager that is in no group", () => {
    expect(describeRelayAround([["a"], ["m1"]], ["m1"])).to.equal(undefined);
    expect(describeRelayAround([["a"], ["m1"]], ["m1", "m2"])).to.match(/^m2 can.*a \/ m1,rest$/s);
  });
});
