import { serviceId } from "@skein/common/ids";
import { wallTime } from "@skein/common/time";
import { expect } from "chai";
import {
  SmallCluster,
  serviceSpec,
  taskSpec,
} from "../../leader/orchestrator/small-cluster.testing.ts";
import { encodeCommand } from "../../replication/encode-command.ts";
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

  it("is rejected while a manager of an earlier release could become the leader", () => {
    const spec = serviceSpec("one", { task, labels: Labels });
    const command = { kind: "create-service", serviceId: serviceId("one"), spec } as const;
    const { view, now } = new SmallCluster(5, 2);
    const sealed = encodeCommand(view, command, {
      time: now,
      wall: wallTime(0),
      request: undefined,
    });
    expect(sealed).to.have.nested.property("error.code", "newer-version");
  });

  it("is not given to a worker of an earlier release", () => {
    const cluster = new SmallCluster(5, 3);
    cluster.join("old");
    cluster.create("one", { task });
    cluster.converge();
    expect(cluster.task("one", 1).status.error).to.contain("singletons not supported on 1 node");
  });

  it("stops the other replicas first, and waits for an unreachable one that has no lease", () => {
    const cluster = new SmallCluster(5, 3);
    cluster.join("w1");
    cluster.create("one", { replicas: 3 });
    cluster.converge();
    cluster.down("w1");
    cluster.change("one", { task, replicas: 1 });
    cluster.converge();
    expect(cluster.task("one", 1).status.error).to.contain("on w1, which has no lease");
  });
});
