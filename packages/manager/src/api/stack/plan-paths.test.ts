import { RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import { fail } from "@skein/common/result";
import { PATH_RECORD_KEY } from "@skein/compose/path-record";
import type { YamlMap } from "@skein/compose/tree";
import { expect } from "chai";
import * as fc from "fast-check";
import { planClaim } from "../../leader/volumes/claim-volumes.ts";
import { VolumeCluster } from "../../leader/volumes/cluster.testing.ts";
import { planStackDeployment } from "./deploy.ts";
import { requireFilledVolumes, type VolumeFill } from "./plan-paths.ts";
import { findStack, type StackRequest } from "./types.ts";

const VOLUMES = ["one", "two", "three"];

function service(volumes: readonly string[], deploy: YamlMap = {}): YamlMap {
  const mounts = volumes.map((name) => `${name}:/${name.replace(/.*\//, "")}`);
  return { image: "host", command: "sleep 9", volumes: mounts, deploy };
}

function on(node: string): YamlMap {
  return { placement: { constraints: [`node.hostname==${node}`] } };
}

class PathCluster extends VolumeCluster {
  plan(services: YamlMap, more: Partial<StackRequest> = { paths: { fill: VOLUMES } }) {
    const volumes = Object.fromEntries(VOLUMES.map((name) => [name, { name }]));
    const record = { "./one": { kind: "volume", name: "one" } };
    const compose = { services, volumes, [PATH_RECORD_KEY]: record };
    const secrets = { seal: () => fail("unused"), hasValue: () => fail("unused") };
    const context = { view: this.view, newId: this.newId, secrets, defaultDirectory: "/" };
    const request = { name: "app", compose, contents: undefined, note: "", ...more };
    const plan = planStackDeployment(request, context);
    if (!plan.ok) throw new Error(plan.error.message);
    return plan.value;
  }

  fill({ volume, node }: VolumeFill): void {
    this.apply(
      planClaim(this.view, 0, {
        node: this.node(node),
        name: volume,
        slots: [RESTORED_VOLUME_SLOT],
      }),
    );
  }

  /** Uploads one copy at a time, as if each attempt were interrupted after it. */
  deploy(services: YamlMap): readonly string[] {
    const filled: string[] = [];
    for (;;) {
      const { fills, command } = this.plan(services);
      const [next] = fills;
      expect(requireFilledVolumes("app", fills).ok).to.equal(next === undefined);
      if (next === undefined) {
        if (command !== undefined) this.apply(command);
        this.converge();
        return filled;
      }
      this.fill(next);
      filled.push(`${next.volume}/${next.node}`);
    }
  }
}

describe("the volumes of a stack's paths", () => {
  it("are filled on one node that suits all who share them", () => {
    const services = { a: service(["one"]), b: service(["one", "two"]) };
    const filled = new PathCluster().deploy({ ...services, c: service(["two"], on("w3")) });
    expect(filled).to.have.members(["one/w3", "two/w3"]);
  });

  it("are filled on a node that accepts tasks, or the deployment is refused", () => {
    const cluster = new PathCluster();
    cluster.down("w1");
    cluster.setNode("w2", { availability: "drain" });
    expect(() => cluster.plan({ a: service(["one"], on("w1")) })).to.throw("no suitable node");
    expect(cluster.deploy({ a: service(["one"]) })).to.deep.equal(["one/w3"]);
  });

  it("are filled beside the data that a service already has, and never again", () => {
    const cluster = new PathCluster();
    cluster.deploy({ a: service(["one"], on("w2")) });
    expect(cluster.deploy({ a: service(["one", "two"]) })).to.deep.equal(["two/w2"]);
    expect(cluster.deploy({ a: service(["one", "two"], on("w3")) })).to.deep.equal([]);
  });

  it("are filled wherever the scheduler then starts a task", () => {
    const deploys = fc.constantFrom<YamlMap>(
      ...[{}, {}, on("w2"), on("w3"), { replicas: 2 }, { replicas: 4 }, { mode: "global" }],
    );
    const services = fc
      .tuple(fc.subarray(VOLUMES, { minLength: 1 }), deploys)
      .map(([volumes, deploy]) => service(volumes, deploy));
    fc.assert(
      fc.property(fc.array(services, { minLength: 1, maxLength: 4 }), (list) => {
        const cluster = new PathCluster();
        const filled = cluster.deploy(Object.fromEntries(list.map((row, at) => [`s${at}`, row])));
        for (const { nodeId, spec, status } of cluster.view.tasks.list()) {
          // Of a volume with several copies, a task may claim one that lacks its other volumes.
          const hasSeveral = new Set(filled.map((copy) => copy.split("/")[0])).size < filled.length;
          if (hasSeveral && status.error?.includes("must be on the same node")) continue;
          expect(nodeId, status.error).not.to.equal(undefined);
          const used = spec.process.mounts?.map(({ source }) => `${source}/${nodeId}`) ?? [];
          expect(filled).to.include.members(used);
        }
      }),
      { numRuns: 40 },
    );
  });

  it("become bind mounts only through a client that knows them, or a rollback", () => {
    const cluster = new PathCluster();
    cluster.deploy({ a: service(["one"]) });
    const bound = { a: service(["/home/ada/app/one"]) };
    expect(() => cluster.plan(bound, {})).to.throw("volume one, which has the data of ./one");
    expect(cluster.plan(bound, { paths: {} }).warnings).to.deep.equal([]);
    const revision = findStack(cluster.view, "app")?.revisions[0] ?? expect.fail("no revision");
    expect(cluster.plan(bound, { revision }).warnings.join()).to.include("replaces volume one");
  });

  it("are not deployed from a plan that another deployment has overtaken", () => {
    const cluster = new PathCluster();
    const services = { a: service(["one"]) };
    cluster.deploy(services);
    expect(() => cluster.plan(services, { paths: { revision: 0 } })).to.throw("came first");
    expect(cluster.plan(services, { paths: { revision: 1 } }).command).to.equal(undefined);
  });
});
