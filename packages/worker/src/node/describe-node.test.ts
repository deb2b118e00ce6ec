import type { NodeConfig } from "@skein/common/model/node-config";
import { expect } from "chai";
import { describeNode } from "./describe-node.ts";

describe("a server's description", () => {
  it("offers local restarts only if they are on", () => {
    const config = { name: "n", address: "10.0.0.1", plane: "kernel" } as NodeConfig;
    const offers = [true, false].map((isOn) =>
      describeNode(config, { limits: [], namespaces: [], faults: [] }, isOn).namespaces?.includes(
        "local-restarts",
      ),
    );
    expect(offers).to.deep.equal([true, false]);
  });
});
