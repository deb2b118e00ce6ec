import { serviceRouteSchema } from "@skein/common/model/routes";
import { expect } from "chai";
import * as v from "valibot";
import { getRollout } from "../orchestrator/rollout.ts";
import { type ServiceShape, SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { UPDATE_DEFAULTS } from "../orchestrator/update-config.ts";
import { listRoutes } from "./routes.ts";

const PORT = { protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" } as const;

function serve(shape: ServiceShape = {}): SmallCluster {
  const cluster = new SmallCluster();
  cluster.join("w1");
  cluster.create("web", { replicas: 1, ports: [PORT], ...shape });
  cluster.converge();
  return cluster;
}

/** Returns once the old task has ended, and its successor may start. */
function restart(shape: ServiceShape = {}): SmallCluster {
  const cluster = serve(shape);
  const old = cluster.task("web", 1);
  cluster.change("web", { task: { ...old.spec, forceUpdate: 1 } });
  for (let round = 0; round < 3 && cluster.task("web", 1).id === old.id; round += 1) {
    cluster.advance(5000);
    cluster.settle();
  }
  expect(cluster.task("web", 1).id).to.not.equal(old.id);
  return cluster;
}

const isAnnounced = (cluster: SmallCluster) => listRoutes(cluster.view)[0]?.hasSuccessor === true;

function start(cluster: SmallCluster, status: object): void {
  for (const { id, desired } of cluster.tasks("web"))
    if (desired === "shutdown") cluster.report(id, { state: "shutdown" });
  cluster.settle();
  cluster.report(cluster.task("web", 1).id, { state: "running", ...status });
}

describe("the successor in a route", () => {
  it("is announced from the old task's stop until it serves", () => {
    const cluster = restart();
    const [route] = listRoutes(cluster.view);
    expect(route).to.deep.include({ backends: [], hasSuccessor: true });
    expect(JSON.stringify(v.parse(serviceRouteSchema, route))).to.equal(JSON.stringify(route));

    start(cluster, { inRotation: false });
    expect(isAnnounced(cluster)).to.equal(true);
    start(cluster, { inRotation: true, warningCode: "partly-listening" });
    expect(isAnnounced(cluster)).to.equal(true);
    start(cluster, { inRotation: true });
    expect(isAnnounced(cluster)).to.equal(false);
  });

  it("is not announced after it has crashed (D16)", () => {
    const cluster = restart();
    start(cluster, {});
    for (let crashes = 0; crashes < 3; crashes += 1) {
      cluster.report(cluster.task("web", 1).id, { state: "failed", exitCode: 1 });
      expect(isAnnounced(cluster)).to.equal(false);
      cluster.advance(5000);
      cluster.settle();
      expect(cluster.task("web", 1).status.state).to.not.equal("failed");
      expect(isAnnounced(cluster)).to.equal(false);
    }
  });

  it("is not announced once the service is scaled to 0", () => {
    const cluster = restart();
    cluster.change("web", { replicas: 0 });
    cluster.settle();
    expect(isAnnounced(cluster)).to.equal(false);
  });

  it("is not announced while another replica serves", () => {
    expect(isAnnounced(restart({ replicas: 2 }))).to.equal(false);
  });

  it("is announced after a node's loss only if another node takes it", () => {
    const cluster = serve();
    cluster.down("w1");
    cluster.advance(600_000);
    cluster.settle();
    expect(isAnnounced(cluster)).to.equal(false);
    cluster.join("w2");
    cluster.settle();
    expect(isAnnounced(cluster)).to.equal(true);
  });
});

describe("the downtime of an update", () => {
  const CASES: readonly [string, ServiceShape, string | undefined][] = [
    ["one replica", {}, "waits"],
    ["two replicas", { replicas: 2 }, undefined],
    ["all at once", { replicas: 2, update: { ...UPDATE_DEFAULTS, parallelism: 0 } }, "waits"],
    ["start-first", { update: { ...UPDATE_DEFAULTS, order: "start-first" } }, undefined],
    ["a host-mode port", { ports: [{ ...PORT, mode: "host" }] }, "fails"],
    ["no port", { ports: [] }, undefined],
  ];
  for (const [title, shape, downtime] of CASES) {
    it(`is ${downtime ?? "none"} with ${title}`, () => {
      const cluster = restart(shape);
      const { view, now } = cluster;
      expect(getRollout(view, cluster.service("web"), now).downtime).to.equal(downtime);
    });
  }
});
