import type { PlaneName } from "@skein/common/model/cluster";
import { FEATURES } from "@skein/common/model/features";
import { ok } from "@skein/common/result";
import { expect } from "chai";
import { requiredCommandVersion } from "../../store/command-version.ts";
import { createBench, initCluster } from "../../store/testing.ts";
import { buildServiceCreate, createNameResolvers } from "../services.ts";

const IMAGE = `box@sha256:${"a".repeat(64)}`;
const OWN_PORT = { TargetPort: 80, PublishedPort: 80, PublishMode: "host" };

interface Options {
  readonly image?: string;
  readonly ports?: readonly object[];
  readonly networks?: readonly string[];
}

function create(plane: PlaneName, options: Options = {}) {
  const { image = IMAGE, networks = ["host"] } = options;
  const bench = createBench();
  const init = initCluster();
  bench.run({ ...init, cluster: { ...init.cluster, plane } });
  const Networks = networks.map((Target) => ({ Target }));
  const body = {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: image, Args: ["x"] }, Networks },
    EndpointSpec: { Ports: options.ports ?? [] },
  };
  const names = {
    ...createNameResolvers(bench.store.view),
    image: () => ok({ image, platforms: [] }),
  };
  return buildServiceCreate(body, { newId: "web", defaultDirectory: undefined, names });
}

/** The task's `hostNetwork`, or the error. */
function outcome(plane: PlaneName, options?: Options): boolean | string {
  const created = create(plane, options);
  return created.ok ? created.value.command.spec.task.hostNetwork === true : created.error.message;
}

describe("a service on the network host", () => {
  for (const plane of ["loopback", "rootless", "kernel"] as const) {
    it(`uses the node's addresses on the ${plane} plane`, () => {
      expect(outcome(plane)).to.equal(true);
      expect(outcome(plane, { ports: [OWN_PORT] })).to.equal(true);
      expect(outcome(plane, { networks: ["host", "bridge"] })).to.include("only network");
    });
  }

  it("keeps its loopback address where the loopback plane needs one", () => {
    expect(outcome("loopback", { image: "host" })).to.equal(false);
    expect(outcome("loopback", { ports: [{ TargetPort: 80 }] })).to.equal(false);
  });

  it("is refused on other planes with a forwarded port", () => {
    for (const port of [{ TargetPort: 80 }, { ...OWN_PORT, PublishedPort: 81 }]) {
      expect(outcome("kernel", { ports: [port] })).to.include("mode=host,published=80,target=80");
    }
  });

  it("needs its command version, and is inspected as it was sent", () => {
    const created = create("kernel");
    if (!created.ok) throw new Error(created.error.message);
    const { command } = created.value;
    expect(requiredCommandVersion(command)).to.equal(FEATURES.hostNetwork);
    expect(command.spec.engine).to.include('"Networks":[{"Target":"host"}]');
  });
});

describe("a service on the network bridge", () => {
  it("is on no overlay network, and is inspected as it was sent", () => {
    const created = create("kernel", { networks: ["bridge"] });
    if (!created.ok) throw new Error(created.error.message);
    const { task, engine } = created.value.command.spec;
    expect(task).not.to.have.any.keys("networks", "hostNetwork");
    expect(engine).to.include('"Networks":[{"Target":"bridge"}]');
  });
});
