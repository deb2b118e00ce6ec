import { must } from "@skein/common/assert";
import { FEATURES } from "@skein/common/model/features";
import { ingressOptionsSchema } from "@skein/common/model/ingress-options";
import { serviceRouteSchema } from "@skein/common/model/routes";
import { expect } from "chai";
import * as v from "valibot";
import {
  type ServiceShape,
  SmallCluster,
  taskSpec,
} from "../orchestrator/small-cluster.testing.ts";
import { listAssignments } from "./assignments.ts";
import { listRoutes } from "./routes.ts";

const PORT = { protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" } as const;

/** Three running tasks on w1, of which the first two are in rotation. */
function running(): SmallCluster {
  const cluster = new SmallCluster();
  cluster.join("w1");
  cluster.create("web", { replicas: 3, ports: [PORT] });
  cluster.settle();
  for (const slot of [1, 2, 3]) {
    const rotation = slot < 3 ? { inRotation: true } : {};
    cluster.report(cluster.task("web", slot).id, { state: "running", ...rotation });
  }
  return cluster;
}

function listSuspects(cluster: SmallCluster): readonly string[] {
  const suspects = listRoutes(cluster.view)[0]?.suspects ?? [];
  return suspects
    .map((backend) => `${cluster.view.tasks.get(backend.taskId)?.slot} ${backend.suspect}`)
    .sort();
}

describe("suspects in a route", () => {
  it("are the unhealthy tasks, in rotation or not", () => {
    const cluster = running();
    for (const slot of [1, 3]) {
      const status = { state: "running", inRotation: slot === 1, unhealthy: true } as const;
      cluster.report(cluster.task("web", slot).id, status);
    }
    expect(listSuspects(cluster)).to.deep.equal(["1 unhealthy", "3 unhealthy"]);
    expect(listRoutes(cluster.view)[0]?.backends).to.have.lengthOf(1);
  });

  it("are the tasks of a down node that have served", () => {
    const cluster = running();
    cluster.report(cluster.task("web", 2).id, { state: "running", inRotation: false });
    cluster.down("w1");
    expect(listSuspects(cluster)).to.deep.equal(["1 node", "2 node"]);
    const [route] = listRoutes(cluster.view);
    expect(route?.backends).to.deep.equal([]);
    expect(route?.expected).to.equal(undefined);
    // Workers check the leader's signature against the text of the decoded route.
    expect(JSON.stringify(v.parse(serviceRouteSchema, route))).to.equal(JSON.stringify(route));
  });
});

describe("versions in a route", () => {
  it("mark the tasks of an earlier version, until the service returns to it", () => {
    const cluster = running();
    const listMarks = (forceUpdate: number) => {
      cluster.change("web", { replicas: 3, ports: [PORT], task: { forceUpdate } });
      const [route] = listRoutes(cluster.view);
      expect(JSON.stringify(v.parse(serviceRouteSchema, route))).to.equal(JSON.stringify(route));
      return route?.backends.map(({ outdated }) => outdated);
    };
    expect(listMarks(1)).to.deep.equal([true, true]);
    expect(listMarks(0)).to.deep.equal([undefined, undefined]);
  });
});

describe("options in a route", () => {
  function getOptions(labels: Readonly<Record<string, string>>) {
    const cluster = new SmallCluster();
    cluster.create("web", { replicas: 1, ports: [PORT], labels });
    return v.parse(serviceRouteSchema, listRoutes(cluster.view)[0]).ingress;
  }

  it("include the half-close timeout only if its label is set", () => {
    expect(getOptions({})).to.not.have.property("halfCloseTimeoutMs");
    expect(getOptions({ "skein.half-close-timeout": "0s" })).to.include({ halfCloseTimeoutMs: 0 });
  });

  it("include the proxy address for a new service, unless its label decides", () => {
    const LABEL = "skein.http.proxy-address";
    expect(getOptions({})).to.include({ usesProxyAddress: true, protocol: "auto" });
    expect(getOptions({ [LABEL]: "link-local" })).to.equal(undefined);

    const cluster = new SmallCluster(5, FEATURES.realPrograms - 1);
    cluster.create("web", { replicas: 1, ports: [PORT] });
    cluster.apply({ kind: "raise-version", version: FEATURES.realPrograms });
    expect(listRoutes(cluster.view)[0]).to.not.have.property("ingress");
    cluster.change("web", { labels: { [LABEL]: "private" } });
    expect(listRoutes(cluster.view)[0]?.ingress).to.include({ usesProxyAddress: true });
  });

  it("give prefer-local in a form that older nodes read as round robin", () => {
    const options = getOptions({ "skein.lb.policy": "prefer-local" });
    expect(options).to.include({ policy: "round-robin", prefersLocal: true });
    // The leader signs the JSON text, which a node makes again from the decoded options.
    expect(JSON.stringify(v.parse(ingressOptionsSchema, options))).to.equal(
      JSON.stringify(options),
    );
  });

  it("survive an invalid timeout, which an older manager accepts", () => {
    const options = getOptions({ "skein.half-close-timeout": "never", "skein.protocol": "http" });
    expect(options).to.include({ protocol: "http" }).and.not.have.property("halfCloseTimeoutMs");
  });
});

describe("a task that ignores its stop signal (D15)", () => {
  const IGNORES = { state: "running", inRotation: false, warningCode: "ignores-stop" } as const;
  const UPDATE = { task: { forceUpdate: 1 } };

  /** Makes the change, which stops the first task. `see` tells what the nodes hear of that task. */
  function stop(shape: ServiceShape, change: ServiceShape = UPDATE) {
    const cluster = new SmallCluster();
    const nodeId = cluster.join("w1");
    const { status, description } = cluster.node("w1");
    const session = must(status.session, "a session");
    const leased = { ...description, namespaces: ["leases"] };
    cluster.apply({ kind: "describe-node", nodeId, session, description: leased });
    cluster.create("web", { ports: [PORT], ...shape });
    cluster.converge();
    const { id } = cluster.task("web", 1);
    cluster.change("web", change);
    cluster.settle();
    expect(cluster.view.tasks.get(id)?.desired).to.be.oneOf(["shutdown", "remove"]);

    const see = () => ({
      isAllowed: listAssignments(cluster.view, nodeId).some((one) => one.mayServeUntilKill),
      isListed: JSON.stringify(listRoutes(cluster.view)).includes(id),
    });
    return { cluster, id, see };
  }

  it("is expected only while its node says so, so that it drains first", () => {
    const { cluster, id, see } = stop({});
    expect(see()).to.deep.equal({ isAllowed: true, isListed: false });

    cluster.report(id, IGNORES);
    const [route] = listRoutes(cluster.view);
    expect(route?.backends).to.deep.equal([]);
    expect(route?.expected?.map(({ taskId }) => taskId)).to.include(id);

    cluster.report(id, { state: "running", inRotation: false });
    expect(see().isListed).to.equal(false);
  });

  const singleton = { ...taskSpec().process, labels: { "skein.singleton.lease": "10s" } };
  const cases: Record<string, readonly [ServiceShape, ServiceShape?]> = {
    "another task serves": [{ replicas: 2 }],
    "the service is scaled to 0": [{}, { ...UPDATE, replicas: 0 }],
    "its port changes": [{}, { ...UPDATE, ports: [{ ...PORT, publishedPort: 8081 }] }],
    "a protection is withdrawn": [
      { labels: { "skein.http.allow": "10.0.0.0/8" } },
      { ...UPDATE, labels: {} },
    ],
    "it is a singleton": [{ task: { process: singleton } }],
    "its drain timeout is 0": [{ labels: { "skein.drain-timeout": "0s" } }],
  };
  for (const [name, [shape, change]] of Object.entries(cases)) {
    it(`gets no requests if ${name}`, () => {
      const { cluster, id, see } = stop(shape, change);
      cluster.report(id, IGNORES);
      expect(see()).to.deep.equal({ isAllowed: false, isListed: false });
    });
  }

  it("loses its requests when the service is scaled to 0 meanwhile", () => {
    const { cluster, id, see } = stop({});
    cluster.report(id, IGNORES);
    cluster.change("web", { replicas: 0 });
    cluster.settle();
    expect(see()).to.deep.equal({ isAllowed: false, isListed: false });
  });
});
