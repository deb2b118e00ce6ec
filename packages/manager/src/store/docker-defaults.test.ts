import { serviceId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { STACK_LABEL } from "@skein/common/model/stack";
import { expect } from "chai";
import { createClusterAt, createService, port, serviceSpec, updateService } from "./testing.ts";

describe("a service's composeDefaults", () => {
  it("is set only when a stack's service is created under its command version", () => {
    const bench = createClusterAt(FEATURES.composeDefaults - 1);
    const labels = { [STACK_LABEL]: "shop" };
    bench.run(createService("old", serviceSpec("old", { labels })));
    bench.run({ kind: "raise-version", version: FEATURES.composeDefaults });
    bench.run(createService("new", serviceSpec("new", { labels })));
    bench.run(createService("plain"));
    const services = bench.store.view.services.list();
    expect(services.map(({ spec, composeDefaults }) => [spec.name, composeDefaults])).to.eql([
      ["new", true],
      ["old", undefined],
      ["plain", undefined],
    ]);
  });
});

describe("a service's dockerDefaults", () => {
  it("is set at creation under its command version, and no update changes it", () => {
    const bench = createClusterAt(FEATURES.dockerDefaults - 1);
    const read = (name: string) => bench.store.view.services.get(serviceId(name));
    bench.run(createService("old"));
    const { taskIndex } = read("old") ?? {};
    bench.run({ kind: "raise-version", version: FEATURES.dockerDefaults });
    expect(read("old")).to.include({ taskIndex });
    bench.run(createService("new"));
    for (const [at, name] of ["old", "new"].entries()) {
      const spec = serviceSpec(name, { ports: [port(80 + at)] });
      expect(bench.say(updateService(name, read(name)?.version ?? 0, spec))).to.equal("accepted");
    }
    expect(read("old")).not.to.have.property("dockerDefaults");
    expect(read("new")).to.include({ dockerDefaults: true });
  });
});
