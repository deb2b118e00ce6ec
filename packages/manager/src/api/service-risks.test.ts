import { must } from "@skein/common/assert";
import { expect } from "chai";
import {
  type ServiceShape,
  serviceSpec,
  taskSpec,
} from "../leader/orchestrator/small-cluster.testing.ts";
import { JOB, mounting, on, VolumeCluster } from "../leader/volumes/cluster.testing.ts";
import { withVolumePolicy } from "../store/volumes/policy.ts";
import { listServiceRisks } from "./service-risks.ts";

describe("the risks of a change", () => {
  let cluster: VolumeCluster;
  beforeEach(() => {
    cluster = new VolumeCluster();
  });

  function find(spec: ReturnType<typeof serviceSpec>): string {
    cluster.converge();
    const changes = [
      { found: cluster.view.serviceByName(spec.name), spec: withVolumePolicy(spec) },
    ];
    return listServiceRisks(cluster.view, changes)
      .map(({ kind, subjects }) => `${kind} ${subjects.join()}`)
      .join();
  }

  describe("with data in an anonymous volume", () => {
    function start(replicas: number): void {
      cluster.create("db", serviceSpec("db", { replicas }));
      const { id, description, status } = cluster.node("w1");
      const mounts = [{ name: "db:/data", serviceId: cluster.service("db").id }];
      cluster.apply({
        kind: "describe-node",
        nodeId: id,
        session: must(status.session, "a session"),
        description: { ...description, mounts },
      });
    }
    const edited = (shape: ServiceShape = {}) =>
      serviceSpec("db", { task: { process: { ...taskSpec().process, args: ["v2"] } }, ...shape });

    it("are a new task, no task and a second task of the only replica", () => {
      start(1);
      expect(find(edited())).to.equal("lost-files /data");
      expect(find(serviceSpec("db", { replicas: 0 }))).to.equal("lost-files /data");
      expect(find(serviceSpec("db", { replicas: 2 }))).to.equal("unshared-files /data");
      expect(find(serviceSpec("db", { labels: { team: "a" } }))).to.equal("");
    });

    it("end with a label or a mount for that path", () => {
      start(1);
      const labelled = (value: string) => edited({ labels: { "skein.backup.uncovered": value } });
      expect(find(labelled("/data"))).to.equal("");
      expect(find(labelled("/cache"))).to.equal("lost-files /data");
      expect(find(mounting("db", "data"))).to.equal("");
      expect(find(mounting("db", "other"))).to.equal("lost-files /data");
    });

    it("do not apply to several replicas", () => {
      start(2);
      expect(find(edited({ replicas: 3 }))).to.equal("");
    });
  });

  it("include a second replica beside a named volume, until the service declares it", () => {
    cluster.add("db", "data");
    expect(find(mounting("db", "data", { replicas: 2 }))).to.equal("unshared-volume data");
    const declared: readonly ServiceShape[] = [
      { labels: { "skein.update.volumes": "shared" } },
      { labels: { "skein.update.volumes": "exclusive" } },
      { labels: { "skein.placement.volumes": "failover" } },
      on(String(cluster.where("db"))),
    ];
    for (const shape of declared)
      expect(find(mounting("db", "data", { replicas: 2, ...shape }))).to.equal("");
    expect(find(mounting("db", "data:ro", { replicas: 2 }))).to.equal("");
  });

  it("do not include a volume for each slot, a third replica or a new service", () => {
    cluster.add("kv", "kv{{.Task.Slot}}");
    cluster.add("web", "files", { replicas: 2 });
    expect(find(mounting("kv", "kv{{.Task.Slot}}", { replicas: 3 }))).to.equal("");
    expect(find(mounting("web", "files", { replicas: 3 }))).to.equal("");
    expect(find(mounting("new", "data", { replicas: 2, ...on("typo") }))).to.equal("");
  });

  it("include constraints that leave a running service no node", () => {
    const global = { mode: { kind: "global" } } as const;
    const shapes = { web: {}, agent: global, waiting: on("later"), job: JOB };
    for (const [name, shape] of Object.entries(shapes))
      cluster.create(name, serviceSpec(name, shape));

    const stranded = "no-node node.hostname==typo";
    expect(find(serviceSpec("web", on("typo")))).to.equal(stranded);
    expect(find(serviceSpec("agent", { ...global, ...on("typo") }))).to.equal(stranded);
    expect(find(serviceSpec("web", on("w2")))).to.equal("");
    expect(find(serviceSpec("web", { replicas: 0, ...on("typo") }))).to.equal("");
    expect(find(serviceSpec("waiting", on("typo")))).to.equal("");
    expect(find(serviceSpec("job", { ...JOB, ...on("typo") }))).to.equal("");
  });
});
