import { expect } from "chai";
import { findFreeEndpoint, NODE_PORT_CHOICES, planNewNodes } from "./layout.ts";

describe("the nodes that up adds", () => {
  const manager = { name: "manager-1", role: "manager" } as const;

  it("are none unless a larger size is given", () => {
    expect(planNewNodes([manager], {})).to.deep.equal([]);
    expect(planNewNodes([manager], { managers: 1, workers: 0 })).to.deep.equal([]);
  });

  it("do not take the name of a promoted worker", () => {
    const added = planNewNodes([manager, { name: "worker-1", role: "manager" }], { workers: 2 });
    expect(added.map(({ name }) => name)).to.deep.equal(["worker-2", "worker-3"]);
  });

  it("take the name and address of a dropped node, but never a directory", () => {
    const nodes = [manager, { name: "manager-3", role: "manager" }] as const;
    const plan = (...directories: string[]) => planNewNodes(nodes, { managers: 3 }, directories);
    expect(plan().map(({ name }) => name)).to.deep.equal(["manager-2"]);
    expect(plan("manager-2").map(({ name }) => name)).to.deep.equal(["manager-4"]);

    const used = [1, 3].map((n) => ({ address: `127.0.1.${n}`, port: 2377 }));
    expect(findFreeEndpoint(1, NODE_PORT_CHOICES[0] ?? "block", used).address).to.equal(
      "127.0.1.2",
    );
  });

  it("include active managers only if there are no workers", () => {
    const plan = (workers: number) => planNewNodes([manager], { managers: 2, workers })[0];
    expect([plan(0)?.availability, plan(1)?.availability]).to.deep.equal(["active", "drain"]);
  });
});
