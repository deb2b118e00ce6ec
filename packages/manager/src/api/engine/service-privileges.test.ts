import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import { requiredCommandVersion } from "../../store/command-version.ts";
import { createBench, initCluster } from "../../store/testing.ts";
import { buildServiceCreate, createNameResolvers } from "../services.ts";

function create(Mode: string) {
  const bench = createBench();
  bench.run(initCluster());
  const ContainerSpec = { Image: "host", Args: ["x"], Privileges: { Seccomp: { Mode } } };
  const names = createNameResolvers(bench.store.view);
  const body = { Name: "web", TaskTemplate: { ContainerSpec } };
  const created = buildServiceCreate(body, { newId: "web", defaultDirectory: undefined, names });
  if (!created.ok) throw new Error(created.error.message);
  return created.value.command;
}

describe("the seccomp mode of a service", () => {
  it("needs its command version if it is unconfined, and is inspected as it was sent", () => {
    const command = create("unconfined");
    expect(command.spec.task.process.rights).to.deep.equal({ unconfined: true });
    expect(requiredCommandVersion(command)).to.equal(FEATURES.unconfined);
    expect(command.spec.engine).to.include('"Seccomp":{"Mode":"unconfined"}');
  });

  it("changes nothing if it is the default", () => {
    expect(create("default").spec.task.process.rights).to.equal(undefined);
  });
});
