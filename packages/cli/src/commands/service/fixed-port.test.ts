import type { ApiServiceSpec } from "@skein/common/api/objects";
import { expect } from "chai";
import type { FailureCause } from "./advice.ts";
import { canSwitchNetwork, keepAutomaticNetwork } from "./fixed-port.ts";

function spec(Labels: Record<string, string> = {}, Ports = [{ TargetPort: 80 }]) {
  return { TaskTemplate: { ContainerSpec: { Image: "host", Labels } }, EndpointSpec: { Ports } };
}

describe("an automatic own network", () => {
  const automatic = { "skein.network": "own", "skein.network.automatic": "true" };
  const host = { "skein.network": "host" };

  it("is only for a service with a port, no chosen network, and the spec that failed", () => {
    const can = (given: ApiServiceSpec, cause: FailureCause = {}) =>
      canSwitchNetwork({ name: "web", failure: "", output: [], spec: given, cause });
    expect(can(spec())).to.equal(true);
    expect(can(spec({}, []))).to.equal(false);
    expect(can(spec(host))).to.equal(false);
    expect(can(spec(), { update: "rolled-back" })).to.equal(false);
  });

  it("stays in the next run, unless the user chose a network", () => {
    const kept = (current: ApiServiceSpec, next = spec()) => {
      keepAutomaticNetwork(current, next);
      return next.TaskTemplate.ContainerSpec.Labels;
    };
    expect(kept(spec(automatic))).to.deep.equal(automatic);
    expect(kept(spec(automatic), spec({ ...host }))).to.deep.equal(host);
    expect(kept(spec({ ...automatic, ...host }))).to.deep.equal({});
    expect(kept(spec({ "skein.network": "own" }))).to.deep.equal({});
  });
});
