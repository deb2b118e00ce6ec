import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { UPDATE_DEFAULTS } from "../../leader/orchestrator/update-config.ts";
import { JOB, mounting, on, VolumeCluster } from "../../leader/volumes/cluster.testing.ts";
import { withVolumePolicy } from "../../store/volumes/policy.ts";
import { findVolumeRisks } from "./problems.ts";
import { listOrderWarnings, listSharingWarnings } from "./warnings.ts";

const SHARED = { labels: { "skein.update.volumes": "shared" } };

for (const order of ["start-first", "blue-green"] as const) {
  describe(`a ${order} service`, () => {
    const update = { ...UPDATE_DEFAULTS, order };
    const sent = mounting("db", "data", { update });
    const write = (spec: ServiceSpec, before?: ServiceSpec) => {
      const stored = withVolumePolicy(spec, before);
      return [stored.update?.order, ...listOrderWarnings(spec, stored)].join(": ");
    };

    it("stops first if it writes to a volume, and names the label", () => {
      const earlier = [
        mounting("db", "data"),
        mounting("db", "data:ro", { update }),
        { ...sent, ...SHARED },
        sent,
      ];
      for (const before of [undefined, ...earlier.map((spec) => withVolumePolicy(spec))]) {
        expect(write(sent, before)).to.match(
          /^stop-first: .*volume data.*skein.update.volumes=shared/,
        );
      }
    });

    it("keeps its order if it shares, fails over or only reads", () => {
      const failover = { labels: { "skein.placement.volumes": "failover" } };
      const specs = [
        { ...sent, ...SHARED },
        { ...sent, ...failover },
        mounting("db", "data:ro", { update }),
      ];
      for (const spec of specs) expect(write(spec)).to.equal(order);
    });

    it("keeps the order that it was stored with, and warns at each update and in status", () => {
      const old = { ...sent, labels: { "skein.placement.volumes": "stay" } };
      const updated = withVolumePolicy(sent, old);
      expect(updated).to.deep.equal(old);
      expect(write(sent, updated)).to.contain(
        `${order}: service db: in a ${order} update, two tasks`,
      );
      const cluster = new VolumeCluster();
      cluster.create("db", old);
      const [risk] = findVolumeRisks(cluster.view, cluster.view.services.list());
      expect(risk).to.include({ kind: "volume-overlap", subject: "db" });
    });
  });
}

describe("a deployment beside a service with a volume", () => {
  const cluster = new VolumeCluster();
  const db = mounting("db", "data", on("w1"));
  before(() => {
    cluster.add("db", "data", on("w1"));
    cluster.add("web", "files", { replicas: 2 });
  });
  const warn = (specs: ServiceSpec[], removed?: string[]) =>
    listSharingWarnings(
      cluster.view,
      specs.map((spec) => withVolumePolicy(spec)),
      removed,
    );

  it("says once that each node has its own copy", () => {
    const causes = {
      "a has several replicas": { replicas: 2, ...SHARED, task: { maxReplicasPerNode: 1 } },
      "a runs on every node": { mode: { kind: "global" } },
      "no node meets the constraints of a and db": on("w2"),
    } as const;
    for (const [cause, shape] of Object.entries(causes)) {
      expect(warn([mounting("a", "data", shape), mounting("b", "data")])).to.deep.equal([
        `volume data is a separate directory on each node, because ${cause}`,
      ]);
    }
    expect(warn([mounting("web", "files", { replicas: 2 })])).to.deep.equal([]);
  });

  it("warns once of replicas that write, and never advises them to share a directory", () => {
    const warnings = warn([mounting("kv", "members", { replicas: 3 })]);
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/each node has its own volume members.*max-per-node 1/);
    expect(warnings[0]).not.to.include("volumes=shared");

    const ports = [{ protocol: "tcp", targetPort: 1, publishedPort: 1, mode: "host" }] as const;
    const limited = mounting("kv", "members", { replicas: 3, task: { maxReplicasPerNode: 1 } });
    for (const spec of [limited, { ...mounting("kv", "members", { replicas: 3 }), ports }]) {
      expect(warn([spec])).to.deep.equal([
        "volume members is a separate directory on each node, because kv has several replicas",
      ]);
    }
  });

  it("gives replicas that only read the label that keeps them with one copy", () => {
    const [warning] = warn([mounting("a", "uploads:ro", { replicas: 2 })]);
    expect(warning).to.match(/separate directory.*volumes=shared/);
    expect(warn([mounting("a", "uploads", { replicas: 2, ...SHARED })])).to.deep.equal([]);
  });

  it("warns of a second copy of the same program", () => {
    const scaled = mounting("db", "data", { replicas: 2, ...on("w1") });
    expect(warn([scaled]).join()).to.match(/^service db has 2 replicas, .* volume data/);
    const run = { ...db, ...JOB, name: "a-run", labels: { "skein.one-off": "db" } };
    expect(warn([run]).join()).to.match(/^a-run runs the same program as db, .* volume data/);
  });

  it("is silent about another program, a rename, and a volume per slot", () => {
    expect(warn([mounting("backup", "data", JOB)])).to.deep.equal([]);
    expect(warn([{ ...db, name: "pg" }], ["db"])).to.deep.equal([]);
    expect(warn([mounting("kv", "kv{{.Task.Slot}}", { replicas: 3 })])).to.deep.equal([]);
  });
});
