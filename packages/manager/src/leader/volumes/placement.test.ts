import { parseVolumeClaims } from "@skein/common/model/volume-claims";
import { type VolumeStorage, volumeStorageSchema } from "@skein/common/model/volume-options";
import { expect } from "chai";
import type { Command } from "../../store/command.ts";
import { requiredCommandVersion } from "../../store/command-version.ts";
import { VOLUME_WAIT_MS_DEFAULT } from "../../store/limits.ts";
import { isPinnedToVolumes, withVolumePolicy } from "../../store/volumes/policy.ts";
import { FALLBACK_REPORT_MS } from "../orchestrator/fallback.ts";
import {
  type ServiceShape,
  SmallCluster,
  serviceSpec,
  taskSpec,
} from "../orchestrator/small-cluster.testing.ts";

function mounting(
  source: string,
  labels: Record<string, string> = { "skein.placement.volumes": "stay" },
) {
  const mounts = [{ kind: "volume", source, target: "/data" } as const];
  return { labels, task: { process: { ...taskSpec().process, mounts } } };
}

/** db.1 runs on w1 beside another service, so that w2 is the better node. */
function running(shape: ServiceShape = mounting("data")): SmallCluster {
  const cluster = new SmallCluster(1);
  cluster.join("w1");
  cluster.create("db", shape);
  cluster.create("other", { replicas: 3 });
  cluster.converge();
  cluster.join("w2");
  return cluster;
}

describe("a service with a volume that has options", () => {
  const withStorage = (storage: VolumeStorage) => {
    const mount = { kind: "volume", source: "v", target: "/v", options: {}, storage } as const;
    const process = { ...taskSpec().process, mounts: [mount] };
    return withVolumePolicy(serviceSpec("db", { task: { process } }));
  };

  it("stays on its node only if the files are there and outlive the task", () => {
    const pinned = volumeStorageSchema.options.filter((s) => isPinnedToVolumes(withStorage(s)));
    expect(pinned).to.deep.equal(["bind", "disk"]);
  });

  it("needs command version 6", () => {
    const create = { kind: "create-service", spec: withStorage("bind") } as Command;
    expect(requiredCommandVersion(create)).to.equal(6);
  });
});

describe("a service with a local volume", () => {
  it("waits for its node, then gets a pending replacement, and keeps its task on return", () => {
    const cluster = running();
    const original = cluster.task("db", 1).id;
    cluster.down("w1");
    cluster.advance(VOLUME_WAIT_MS_DEFAULT - 1);
    cluster.changeLeader();
    cluster.converge();
    expect(cluster.describe("db")).to.deep.equal(["db.1 w1 running"]);
    cluster.advance(1);
    cluster.converge();
    const error = () => cluster.task("db", 1).status.error;
    expect(error()).to.equal("waiting for volume data on w1 (is down: silent for 3 s)");
    cluster.join("w1", { session: "s2" });
    cluster.converge();
    expect(cluster.describe("db")).to.deep.equal(["db.1 w1 running", "db.1 - pending"]);
    cluster.advance(FALLBACK_REPORT_MS);
    cluster.converge();
    expect(cluster.tasks("db").map(({ id }) => id)).to.deep.equal([original]);
  });

  it("starts on its node only after a task that was being stopped there has ended", () => {
    const cluster = running();
    cluster.down("w1", "worker was stopped", "stopped");
    cluster.advance(VOLUME_WAIT_MS_DEFAULT);
    cluster.converge();
    cluster.join("w1", { session: "s2" });
    cluster.settle();
    expect(cluster.task("db", 1).status.error).to.contain("still stopping");
    cluster.converge();
    expect(cluster.describe("db")).to.deep.equal(["db.1 w1 running"]);
  });

  for (const name of ["db", "renamed"]) {
    it(`finds its data when it is removed and recreated as ${name}`, () => {
      const cluster = running();
      cluster.apply({ kind: "remove-service", serviceId: cluster.service("db").id });
      cluster.converge();
      cluster.create(name, mounting("data"));
      cluster.converge();
      expect(cluster.describe(name)).to.deep.equal([`${name}.1 w1 running`]);
    });
  }

  it("starts further replicas at once, each with a claim of its own", () => {
    const cluster = running(mounting("data{{.Task.Slot}}"));
    cluster.down("w1");
    cluster.change("db", { replicas: 2 });
    cluster.converge();
    const claims = parseVolumeClaims(cluster.node("w2").spec.labels);
    expect(claims).to.deep.equal([{ volume: "data2", slot: "db.2" }]);
  });

  it("stops and waits when its node is drained", () => {
    const cluster = running();
    cluster.setNode("w1", { availability: "drain" });
    cluster.converge();
    expect(cluster.describe("db")).to.deep.equal(["db.1 - pending"]);
  });

  it("starts elsewhere at once when the claim is given up", () => {
    const cluster = running();
    cluster.down("w1");
    cluster.apply({ kind: "retire-volume", name: "data", nodeId: cluster.node("w1").id });
    cluster.converge();
    expect(cluster.task("db", 1).nodeId).to.equal("w2");
  });

  it("fails over if an earlier release stored it, also after an update", () => {
    const cluster = running(mounting("data", {}));
    cluster.down("w1");
    cluster.converge();
    expect(cluster.task("db", 1).nodeId).to.equal("w2");
    const { spec } = cluster.service("db");
    expect(isPinnedToVolumes(withVolumePolicy(spec, spec))).to.equal(false);
    expect(isPinnedToVolumes(withVolumePolicy(spec, withVolumePolicy(spec)))).to.equal(true);
  });

  it("is not bound by an anonymous, per-task or per-node volume", () => {
    for (const source of ["", "v{{.Task.ID}}", "v{{ .Node.Hostname }}"]) {
      expect(isPinnedToVolumes(serviceSpec("db", mounting(source))), source).to.equal(false);
    }
  });
});
