import { expect } from "chai";
import { SmallCluster, taskSpec } from "../../leader/orchestrator/small-cluster.testing.ts";
import { validateServiceLabels } from "./service-labels.ts";
import type { EngineServiceSpec } from "./service-shape.ts";
import { singletonLeaseLabels, validateSingleton } from "./singleton-rules.ts";

const Labels = { "skein.singleton": "true" };
const task = {
  process: { ...taskSpec().process, labels: singletonLeaseLabels({ Labels }).Labels ?? {} },
};

const INVALID: Readonly<Record<string, EngineServiceSpec>> = {
  "must be true or false": { Labels: { "skein.singleton": "yes" } },
  "unknown label": { Labels: { "skein.singleton.ttl": "3s" } },
  "from 2s to 1h": { Labels: { ...Labels, "skein.singleton.lease": "1s" } },
  "has no effect on a container": { TaskTemplate: { ContainerSpec: { Labels } } },
  "0 or 1 replicas": { Labels, Mode: { Global: {} } },
  "Use stop-first": { Labels, RollbackConfig: { Order: "start-first" } },
};

describe("the spec of a singleton", () => {
  for (const [text, spec] of Object.entries(INVALID)) {
    it(`is refused with "${text}"`, () => {
      expect(
        JSON.stringify(
          validateServiceLabels(spec, "Cannot create") ?? validateSingleton(spec, "Cannot create"),
        ),
      ).to.contain(text);
    });
  }

  it("is not given to a worker that cannot keep a lease", () => {
    const cluster = new SmallCluster();
    cluster.join("mac");
    cluster.create("one", { task });
    cluster.converge();
    expect(cluster.task("one", 1).status.error).to.contain("singletons not supported on 1 node");
  });

  it("stops the other replicas first, and waits for an unreachable one that has no lease", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("one", { replicas: 3 });
    cluster.converge();
    cluster.down("w1");
    cluster.change("one", { task, replicas: 1 });
    cluster.converge();
    expect(cluster.task("one", 1).status.error).to.contain("on w1, which has no lease");
  });
});
