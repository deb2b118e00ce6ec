import { must } from "@skein/common/assert";
import type { Task } from "@skein/common/model/task";
import { expect } from "chai";
import { listBackupVolumes } from "../../backups/backup-volumes.ts";
import { listDataPlaces } from "../../backups/data-list.ts";
import { JOB, mounting } from "./cluster.testing.ts";
import { MINUTE, SetCluster } from "./sets/cluster.testing.ts";
import { planRestore } from "./sets/requests.ts";

const FAILOVER = { ...JOB, labels: { "skein.placement.volumes": "failover" } };

/** The job `dump` has succeeded on w1, and its volume is off site. Only w2 could take over. */
function begin(): SetCluster {
  const cluster = new SetCluster();
  cluster.removeNode("w3");
  cluster.setNode("w2", { availability: "pause" });
  cluster.add("dump", "data", FAILOVER);
  end(cluster, findTask(cluster, "dump"), "complete");
  cluster.setNode("w2", { availability: "active" });
  cluster.backUp();
  return cluster.work();
}

function findTask(cluster: SetCluster, name: string): Task {
  cluster.converge();
  return cluster.task(name, 0);
}

function schedule(cluster: SetCluster): Task {
  cluster.advance(MINUTE);
  cluster.change("dump", { task: { forceUpdate: cluster.view.index } });
  return findTask(cluster, "dump");
}

/** As `skein service run` does. */
function runOnce(cluster: SetCluster, command = "dump"): Task {
  cluster.advance(MINUTE);
  const name = `run-${cluster.view.index}`;
  const { task } = mounting(command, "data", { task: { restart: { condition: "none" } } });
  cluster.create(name, { ...JOB, task, labels: { "skein.one-off": "dump" } });
  return findTask(cluster, name);
}

function end(cluster: SetCluster, task: Task, state: "complete" | "failed"): void {
  const node = must(task.nodeId, "a node");
  cluster.put(node, "data", `dir-${node}`);
  cluster.settle();
  cluster.advance(1000);
  cluster.report(task.id, { state, exitCode: state === "failed" ? 1 : 0 });
  cluster.settle();
}

const listCopies = ({ view }: SetCluster) =>
  view
    .copiesOfVolume("data")
    .map((copy) => `${copy.nodeId} ${copy.isRetired ? "retired" : copy.slots}`);

describe("a job that may fail over (V7)", () => {
  it("stays with its volume while that node is up", () => {
    const cluster = begin();
    cluster.create("load", { task: { constraints: ["node.hostname==w1"] }, replicas: 3 });
    expect(schedule(cluster).nodeId).to.equal("w1");
  });

  for (const run of [schedule, runOnce]) {
    it(`takes its set along once it has succeeded elsewhere (${run.name})`, () => {
      const cluster = begin();
      const { id } = cluster.set();
      cluster.down("w1");
      const task = run(cluster);
      expect(listCopies(cluster)).to.deep.equal(["w1 dump.0", "w2 "]);
      end(cluster, task, "complete");
      expect(cluster.pass(60 * MINUTE).jobs()).to.deep.equal(["w2 backup"]);

      cluster.work().up("w1");
      cluster.put("w1", "data", "dir-w1");
      expect(listCopies(cluster.work())).to.deep.equal(["w1 retired", "w2 dump.0"]);
      expect(listBackupVolumes(cluster.view, "cluster").offsite?.volumes).to.deep.equal([
        { name: "data", nodeName: "w2", setId: id },
      ]);
      expect(runOnce(cluster, "restore").nodeId).to.equal("w2");
    });
  }

  it("does not go back to an old copy on which a run fails", () => {
    const cluster = begin();
    cluster.down("w1");
    end(cluster, runOnce(cluster), "complete");
    cluster.work().up("w1");
    cluster.down("w2");
    end(cluster, runOnce(cluster), "failed");
    expect(listCopies(cluster)).to.deep.equal(["w1 retired", "w2 dump.0"]);
    expect(cluster.pass(60 * MINUTE).jobs()).to.deep.equal([]);
    expect(cluster.view.volumeSets.size).to.equal(1);
    const [place] = listDataPlaces(cluster.view, cluster.context.wall);
    expect(place?.item.reason).to.contain("skein service run dump");
  });

  it("lets any other command wait for the volume", () => {
    const cluster = begin();
    cluster.down("w1");
    expect(runOnce(cluster, "restore").status.error).to.contain("waiting for volume data on w1");
  });

  it("does so also while it is scaled to 0", () => {
    const cluster = begin();
    cluster.change("dump", { mode: { ...JOB.mode, completions: 0 } });
    cluster.down("w1");
    expect(runOnce(cluster, "restore").status.error).to.contain("waiting for volume data on w1");
  });

  it("needs no command after its node was removed", () => {
    const cluster = begin();
    const { id } = cluster.set();
    cluster.removeNode("w1");
    end(cluster, schedule(cluster), "complete");
    expect([listCopies(cluster), cluster.set().id]).to.deep.equal([["w2 dump.0"], id]);
  });

  it("can have its volume restored on another node", () => {
    const cluster = begin();
    cluster.down("w1");
    const source = { repository: "r", volumes: [{ from: "data", to: "data" }] };
    const plan = planRestore(cluster.context, { name: "data" }, { source, isOwnerOff: true });
    expect(cluster.ask(plan)).to.equal(undefined);
    cluster.work().up("w1");
    expect(runOnce(cluster, "restore").nodeId).to.equal("w2");
    expect(listCopies(cluster)).to.deep.equal(["w1 retired", "w2 dump.0"]);
  });

  it("retires no copy of a volume that another service mounts", () => {
    const cluster = begin().start("w1", "web", "data");
    cluster.down("w1");
    end(cluster, schedule(cluster), "complete");
    expect(listCopies(cluster)[0]).to.equal("w1 dump.0,web.1");
  });
});
