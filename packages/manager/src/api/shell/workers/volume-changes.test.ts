import { Duplex } from "node:stream";
import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import { SmallCluster } from "../../../leader/orchestrator/small-cluster.testing.ts";
import type { ApiBackend } from "../backend.ts";
import { areVolumesUntouched } from "./volume-changes.ts";

/** A node's state, its HTTP status, or no link. */
type Response = string | number | undefined;

function respond(response: string | number): Duplex {
  const body = JSON.stringify({ state: response });
  const status = typeof response === "number" ? response : 200;
  return new Duplex({
    read: () => undefined,
    write(_request, _encoding, done) {
      this.push(`HTTP/1.1 ${status} X\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
      done();
    },
  });
}

describe("the check of a new version's volumes", () => {
  let cluster: SmallCluster;
  let index: number;
  beforeEach(() => {
    cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web");
    cluster.converge();
    for (const name of ["w2", "w3"]) cluster.join(name, { availability: "pause" });
    cluster.down("w3");

    const { id: serviceId, version, spec: old } = cluster.service("web");
    const mounts = [{ kind: "volume", source: "uploads", target: "/data" } as const];
    const spec = { ...old, task: { ...old.task, process: { ...old.task.process, mounts } } };
    const change = { serviceId, version, spec, rollback: false, historyMax: 10 };
    cluster.apply({ kind: "update-service", ...change });
    index = cluster.view.index;
    cluster.converge();
  });

  function check(responses: Readonly<Record<string, Response>>): Promise<boolean> {
    const dialNode: ApiBackend["dialNode"] = async (node) => {
      const response = responses[node];
      return response === undefined ? fail("no link") : ok(respond(response));
    };
    const backend = { view: cluster.view, dialNode } as ApiBackend;
    return areVolumesUntouched(backend, cluster.service("web"), index);
  }

  function crash(times: number): void {
    for (let count = 0; count < times; count += 1) {
      cluster.report(cluster.task("web", 1).id, { state: "failed" });
      cluster.settle();
      cluster.advance(60_000);
      cluster.converge();
    }
  }

  it("asks only the nodes of its tasks while none has been deleted", async () => {
    crash(2);
    expect(await check({ w1: "untouched" })).to.equal(true);
  });

  it("fails for a node that is old, out of reach or unsure, or has missed a start", async () => {
    for (const w1 of ["changed", "unknown", "unused", 404, 500, undefined]) {
      expect(await check({ w1 }), String(w1)).to.equal(false);
    }
  });

  it("asks all nodes that have been up, once a crash loop has deleted the first task", async () => {
    crash(6);
    expect(await check({ w1: "untouched", w2: "unused" })).to.equal(true);
    expect(await check({ w1: "untouched", w2: "changed" })).to.equal(false);
  });

  it("asks them too once a slot may have been removed, even if they are down now", async () => {
    cluster.change("web", { replicas: 0 });
    cluster.converge();
    cluster.down("w2");
    expect(await check({ w1: "untouched" })).to.equal(false);
  });
});
