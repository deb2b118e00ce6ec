import { sessionId } from "@skein/common/ids";
import { type Mount } from "@skein/common/model/mount";
import { expect } from "chai";
import fc from "fast-check";
import { buildVolumeList } from "../../api/volumes/listing.ts";
import { listUnplacedBinds, planBindReports } from "../../api/volumes/locate-binds.ts";
import { findVolumeProblem } from "../../api/volumes/problems.ts";
import type { Command } from "../../store/command.ts";
import { requiredCommandVersion } from "../../store/command-version.ts";
import { findStoreViolations } from "../../store/invariants.ts";
import { FALLBACK_REPORT_MS } from "../orchestrator/fallback.ts";
import { type ServiceShape, serviceSpec, taskSpec } from "../orchestrator/small-cluster.testing.ts";
import { on, VolumeCluster } from "./cluster.testing.ts";

const DATA = "/srv/app/data";
const LABELS = { "skein.placement.binds": DATA };

function withMount(mount: Partial<Mount> = {}, env: readonly string[] = []): ServiceShape {
  const mounts = [{ kind: "bind", source: DATA, target: "/data", ...mount } as const];
  return { task: { process: { ...taskSpec().process, env, mounts } } };
}

const binding = (mount?: Partial<Mount>) => ({ ...withMount(mount), labels: LABELS });

describe("a service with a labelled bind source", () => {
  let cluster: VolumeCluster;
  beforeEach(() => {
    cluster = new VolumeCluster();
  });
  afterEach(() => expect(findStoreViolations(cluster.view)).to.deep.equal([]));

  function describeNode(name: string, capability: string): void {
    const { id, description, status } = cluster.node(name);
    const { session = sessionId("") } = status;
    const changed = { ...description, namespaces: ["mounts", capability] };
    cluster.apply({ kind: "describe-node", nodeId: id, session, description: changed });
  }

  /** Runs app.1, then makes its node the worst choice. */
  function runOnBusyNode(shape: ServiceShape = binding()): string {
    cluster.create("app", shape);
    const node = cluster.where("app") ?? "";
    cluster.create("load", { replicas: 3, ...on(node) });
    cluster.converge();
    return node;
  }

  it("stays through an update, scaling to 0, and its removal", () => {
    const node = runOnBusyNode();
    cluster.change("app", withMount({}, ["A=1"]));
    expect(cluster.where("app")).to.equal(node);
    cluster.change("app", { replicas: 0 });
    cluster.converge();
    cluster.change("app", { replicas: 1 });
    expect(cluster.where("app")).to.equal(node);
    cluster.drop("app");
    cluster.converge();
    cluster.create("app", binding());
    expect(cluster.where("app")).to.equal(node);
    expect(buildVolumeList(cluster.view).copies).to.deep.equal([]);
    expect(cluster.node(node).spec.labels).to.deep.equal({});
  });

  it("stays if the change that adds the label also replaces the task", () => {
    const node = runOnBusyNode(withMount());
    cluster.change("app", { ...withMount({}, ["A=1"]), labels: LABELS });
    expect(cluster.where("app")).to.equal(node);
  });

  it("keeps its task when it gains the label, and its node afterwards", () => {
    const node = runOnBusyNode(withMount());
    const { id } = cluster.task("app", 1);
    cluster.change("app", { labels: LABELS });
    cluster.converge();
    expect(cluster.task("app", 1).id).to.equal(id);
    cluster.report(id, { state: "failed", exitCode: 1 });
    cluster.converge();
    cluster.advance(60_000);
    expect(cluster.where("app")).to.equal(node);
    expect(cluster.task("app", 1).id).to.not.equal(id);
  });

  it("waits for a node that is down, and keeps its task when the node returns", () => {
    const node = runOnBusyNode();
    const { id } = cluster.task("app", 1);
    cluster.down(node);
    expect(cluster.where("app")).to.equal(
      `waiting for bind source ${DATA} on ${node} (is down: silent for 3 s)`,
    );
    const { remedy } = findVolumeProblem(cluster.view, cluster.task("app", 1)) ?? {};
    expect(remedy).to.include(`copy ${DATA} to`).and.include(`forget --from ${node} ${DATA}`);
    cluster.join(node, { session: "s2" });
    cluster.converge();
    cluster.advance(FALLBACK_REPORT_MS);
    cluster.converge();
    expect(cluster.task("app", 1).id).to.equal(id);
  });

  it("stops on a drained node, and moves only when the source is given up", () => {
    const node = runOnBusyNode();
    cluster.setNode(node, { availability: "drain" });
    cluster.converge();
    expect(cluster.describe("app")).to.deep.equal(["app.1 - pending"]);
    cluster.apply({ kind: "retire-volume", name: DATA, nodeId: cluster.node(node).id });
    expect(cluster.where("app")).to.match(/^w\d$/).and.not.equal(node);
  });

  it("fails over with the label that says so", () => {
    const labels = { ...LABELS, "skein.placement.volumes": "failover" };
    const node = runOnBusyNode({ ...withMount(), labels });
    cluster.down(node);
    expect(cluster.where("app")).to.match(/^w\d$/).and.not.equal(node);
  });

  it("runs beside the services that name the same source, also for a part of it", () => {
    cluster.create("app", binding());
    cluster.create("worker", binding({ source: `${DATA}/` }));
    cluster.create("web", binding({ source: `${DATA}/media`, readOnly: true }));
    expect(new Set(["app", "worker", "web"].map((name) => cluster.where(name))).size).to.equal(1);
  });

  it("runs on one node only, whatever happens to services and nodes", () => {
    const step = fc.tuple(fc.nat(7), fc.constantFrom("a", "b"), fc.constantFrom("w1", "w2", "w3"));
    const check = (steps: (readonly [number, string, string])[]): void => {
      cluster = new VolumeCluster();
      const used = new Set<string>();
      for (const [at, [action, name, node]] of steps.entries()) {
        const actions = [
          () => cluster.change(name, withMount({}, [`A=${at}`])),
          () => cluster.change(name, { replicas: at % 2 }),
          () => cluster.drop(name),
          () => cluster.down(node),
          () => cluster.join(node, { session: `s${at}` }),
          () => cluster.setNode(node, { availability: at % 2 === 0 ? "drain" : "active" }),
          () => cluster.setNode(node, { labels: {} }),
          () => cluster.advance(600_000),
        ];
        if (cluster.view.serviceByName(name) !== undefined) actions[action]?.();
        else if (cluster.tasks(name).length === 0) cluster.create(name, binding());
        cluster.converge();
        for (const { nodeId } of cluster.view.tasks.list()) if (nodeId) used.add(nodeId);
      }
      expect(used.size).to.be.at.most(1);
    };
    fc.assert(fc.property(fc.array(step, { minLength: 20 }), check), { seed: 1, numRuns: 20 });
  });

  for (const node of ["w1", "w2", "w3"]) {
    it(`starts on ${node} if only that node has the path`, () => {
      const create = { kind: "create-service", spec: serviceSpec("app", binding()) } as Command;
      const locate = (holder: string): void => {
        const paths = listUnplacedBinds(cluster.view, create);
        const answers = cluster.view.nodes
          .list()
          .map(({ id }) => ({ ID: id, Hostname: id, Found: id === holder ? [DATA] : [] }));
        for (const report of planBindReports(cluster.view, paths, answers)) cluster.apply(report);
      };
      locate("w2");
      locate(node);
      cluster.disk(node, {});
      cluster.create("app", binding());
      expect(cluster.where("app")).to.equal(node);
      expect(listUnplacedBinds(cluster.view, create)).to.deep.equal([]);
    });
  }

  it("prefers its node in a local cluster, but fails over and spreads", () => {
    for (const name of ["w1", "w2", "w3"]) describeNode(name, "local-files");
    const node = runOnBusyNode();
    cluster.change("app", withMount({}, ["A=1"]));
    expect(cluster.where("app")).to.equal(node);
    cluster.create("worker", { ...binding(), replicas: 3 });
    expect(new Set([1, 2, 3].map((slot) => cluster.where("worker", slot))).size).to.equal(3);
    cluster.down(node);
    expect(cluster.where("app")).to.match(/^w\d$/).and.not.equal(node);
    expect(cluster.view.volumes.size).to.equal(0);
  });

  it("gets no advice to move a volume when its bind source is lost", () => {
    const node = runOnBusyNode();
    const other = node === "w1" ? "w2" : "w1";
    cluster.runOn(other, "seed", "files");
    cluster.drop("seed");
    cluster.down(node);
    const { process } = withMount().task ?? {};
    const mounts = [
      ...(process?.mounts ?? []),
      { kind: "volume", source: "files", target: "/f" } as const,
    ];
    cluster.change("app", { task: { process: { ...taskSpec().process, mounts } } });
    cluster.converge();
    const { remedy } = findVolumeProblem(cluster.view, cluster.task("app", 1)) ?? {};
    expect(remedy).to.include(`copy ${DATA} to`);
  });

  it("needs command version 10, also in a held change", () => {
    const spec = serviceSpec("app", withMount({ kind: "image" }));
    expect(requiredCommandVersion({ kind: "create-service", spec } as Command)).to.equal(10);
    expect(requiredCommandVersion({ kind: "hold-service", change: { spec } } as Command)).to.equal(
      10,
    );
  });
});
