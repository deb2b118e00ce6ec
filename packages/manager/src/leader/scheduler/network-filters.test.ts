import { expect } from "chai";
import { type NodeCandidate, nodeFilters, type TaskRequirements } from "./filter.ts";

function admits(name: string, needs: object, ...namespaces: readonly string[]): boolean {
  const filter = nodeFilters.find((each) => each.name === name) ?? expect.fail(name);
  const candidate = { info: { node: { description: { namespaces } } } } as unknown as NodeCandidate;
  const wanted = needs as TaskRequirements;
  return !filter.applies(wanted) || filter.admits(wanted, candidate);
}

describe("scheduler: networks and ports", () => {
  it("places a task that is only on internal networks where it is isolated", () => {
    const name = "internal-networks";
    const needs = (labels: object) => ({
      needsIsolation: true,
      task: { spec: { process: { image: "host", labels } } },
    });
    const own = needs({ "skein.network": "own" });
    expect([admits(name, own, name), admits(name, own)]).to.deep.equal([true, false]);
    expect(admits(name, needs({}), name)).to.equal(false);
  });

  it("places a host-mode port with a loopback address on no older node", () => {
    const name = "loopback-ports";
    const needs = (mode: string) => ({ task: { ports: [{ mode, hostAddress: "127.0.0.1" }] } });
    expect(admits(name, needs("host"))).to.equal(false);
    expect(admits(name, needs("host"), name)).to.equal(true);
    expect(admits(name, needs("ingress"))).to.equal(true);
  });
});
