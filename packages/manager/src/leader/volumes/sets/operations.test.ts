import { nodeId } from "@skein/common/ids";
import type { VolumeOperation } from "@skein/common/model/volume-set";
import { expect } from "chai";
import { findSetProblems } from "../../../api/volumes/set-status/problems.ts";
import { listAssignments } from "../../dispatcher/assignments.ts";
import { JOB, mounting, on } from "../cluster.testing.ts";
import { DATA, MINUTE, SetCluster, SNAPSHOTS, withStandby } from "./cluster.testing.ts";
import { reconcileVolumeSets } from "./controller.ts";
import { planCancel, planDiscard, planMove, planPromote, planRestore } from "./requests.ts";
import { patchRow, writeSets } from "./rows.ts";

const W2 = { to: nodeId("w2") };
const source = (to = "data") => ({ repository: "volumes/c/s", volumes: [{ from: "data", to }] });

/** Moves `db`, which has no standby, from w1 to w2 until the operation is in this phase. */
function moving(phase: VolumeOperation["phase"]): SetCluster {
  const cluster = new SetCluster().start("w1", "db", "data");
  expect(cluster.ask(planMove(cluster.context, DATA, W2))).to.equal(undefined);
  return cluster.work(() => cluster.phase() === phase);
}

describe("a move", () => {
  it("copies, stops, finishes, switches, installs and starts", () => {
    const cluster = moving("copying");
    const first = cluster.task("db", 1);
    expect([first.desired, ...cluster.jobs()]).to.deep.equal(["running", "w1 capture prepare"]);
    cluster.finish("capture");
    expect(cluster.jobs()).to.deep.equal(["w1 lock"]);
    expect(cluster.view.tasks.get(first.id)?.desired).to.equal("shutdown");
    expect(cluster.where("db")).to.equal("waiting while volume data is being moved to w2");
    cluster.finish("lock");
    expect(cluster.jobs()).to.deep.equal(["w1 lock", "w1 capture final"]);
    expect(cluster.set().owner?.nodeId).to.equal("w1");
    cluster.finish("capture");
    expect(cluster.jobs()).to.deep.equal(["w1 lock", "w2 install"]);
    expect(cluster.where("db")).to.contain("waiting while");
    cluster.finish("install");
    const { directories, epoch, retired } = cluster.set();
    expect(directories[0]?.identity).to.match(/^[0-9a-f]{24}$/);
    expect(listAssignments(cluster.view, W2.to)[0]?.requiredVolumes).to.deep.equal(directories);
    expect([cluster.phase(), cluster.where("db"), cluster.phase()]).to.deep.equal([
      "starting",
      "w2",
      undefined,
    ]);
    expect([epoch, cluster.slot("db", 1).failures, cluster.tasks("db").length]).to.deep.equal([
      2, 0, 1,
    ]);
    expect(retired.map((copy) => [copy.nodeId, copy.discard])).to.deep.equal([["w1", undefined]]);
    expect(cluster.view.volumes.get("data/w1")?.isRetired).to.equal(true);
    cluster.ask(planDiscard(cluster.context, DATA, retired[0]?.id ?? ""));
    expect(cluster.work().view.volumes.get("data/w1")).to.equal(undefined);
    expect(cluster.pass(61 * MINUTE).view.volumeSets.size).to.equal(0);
  });

  it("starts a task again whatever its restart policy is", () => {
    const cluster = withStandby({ task: { restart: { condition: "none" } } });
    cluster.ask(planMove(cluster.context, DATA));
    expect(cluster.job("capture")).to.include({ mode: "snapshot", verifies: true });
    expect(cluster.work().describe("db")).to.deep.equal(["db.1 w2 running"]);
    expect(cluster.set().standby?.snapshot).to.not.equal(undefined);
  });

  it("repeats a long round, but not for ever", () => {
    const cluster = moving("copying");
    let rounds = 0;
    for (; cluster.phase() === "copying"; rounds += 1) cluster.pass(MINUTE).finish("capture");
    expect(rounds).to.equal(6);
  });

  it("stops nothing before the target has the image, and gives up if it cannot get it", () => {
    const digest = `sha256:${"a".repeat(64)}`;
    const cluster = moving("copying");
    const { process } = cluster.service("db").spec.task;
    // The store would ask for the image's row.
    Object.assign(process, { image: `postgres:15@${digest}` });
    cluster.finish("capture");
    expect(cluster.job("fetch")).to.deep.include({ images: [digest], bundles: [] });
    expect(cluster.set().operation?.waitingFor).to.equal("w2 to fetch the image");
    cluster.finish("fetch", { error: "no space" });
    expect(cluster.set().lastOperation?.error).to.equal("node w2 cannot fetch the image: no space");
    cluster.ask(planMove(cluster.context, DATA, W2));
    expect(cluster.work().where("db")).to.equal("w2");
  });

  it("lets a job's run finish first", () => {
    const cluster = new SetCluster().start("w1", "dump", "data", JOB);
    cluster.ask(planMove(cluster.context, DATA, W2));
    expect(cluster.work().pass(MINUTE).set().operation?.waitingFor).to.equal("job dump to finish");
    cluster.report(cluster.task("dump", 0).id, { state: "complete" });
    expect(cluster.pass(0).jobs()).to.deep.equal(["w1 capture prepare"]);
    expect(cluster.work().set().owner?.nodeId).to.equal("w2");
  });

  it("makes an update wait while the tasks are held", () => {
    const cluster = moving("finishing");
    cluster.change("db", { task: { forceUpdate: 1 } });
    expect(cluster.pass(MINUTE).service("db").updateStatus?.state).to.not.equal("updating");
    expect(cluster.work().task("db", 1)).to.nested.include({ nodeId: "w2", "spec.forceUpdate": 1 });
  });

  const ends: Record<string, (cluster: SetCluster) => void> = {
    "it was cancelled": (cluster) => cluster.ask(planCancel(cluster.context, DATA)),
    "node w2 is down": (cluster) => cluster.down("w2"),
    "node w2 was removed": (cluster) => cluster.removeNode("w2"),
    "took too long": (cluster) => cluster.advance(49 * 60 * MINUTE),
    "no space": (cluster) => {
      const kind = cluster.phase() === "stopping" ? "lock" : "capture";
      while (cluster.pass(5000).phase()) cluster.finish(kind, { error: "no space" });
    },
  };
  for (const phase of ["copying", "stopping", "finishing"] as const) {
    for (const [error, end] of Object.entries(ends)) {
      it(`is aborted in ${phase} with a new epoch: ${error}`, () => {
        const cluster = moving(phase);
        const { id } = cluster.task("db", 1);
        end(cluster);
        const set = cluster.work().set();
        expect(set.lastOperation?.error).to.contain(error);
        expect([set.epoch, cluster.where("db"), cluster.task("db", 1).id]).to.deep.equal([
          2,
          "w1",
          id,
        ]);
        expect(set.retired.every(({ discard }) => discard)).to.equal(true);
      });
    }
  }

  it("cannot both switch and be aborted (S1)", () => {
    const cluster = moving("finishing");
    const set = cluster.set();
    const round = { number: 9, startedAt: 0, isDone: true } as const;
    cluster.apply(
      writeSets(patchRow(set, { operation: set.operation && { ...set.operation, round } })),
    );
    const cancel = planCancel(cluster.context, DATA);
    const [switching] = cluster.decide(reconcileVolumeSets).commands;
    expect(cluster.ask(cancel)).to.equal(undefined);
    expect(switching && cluster.try(switching)).to.nested.include({
      "error.code": "volume-set-changed",
    });
    expect(cluster.where("db")).to.equal("w1");
  });

  it("never switches back by itself, but does if the user cancels the install", () => {
    const cluster = moving("installing");
    cluster.finish("install", { error: "busy" });
    cluster.down("w2");
    expect(cluster.pass(600 * MINUTE).set().operation?.waitingFor).to.contain("node w2 is down");
    cluster.ask(planCancel(cluster.context, DATA));
    expect([cluster.work().where("db"), cluster.set().epoch]).to.deep.equal(["w1", 3]);
    expect(cluster.set().lastOperation?.isCancelled).to.equal(true);
  });

  it("keeps an older copy on the target retired if the install is cancelled", () => {
    const cluster = moving("starting").work();
    const { identity } = cluster.view.volumes.get("data/w1") ?? {};
    cluster.ask(planMove(cluster.context, DATA, { to: nodeId("w1") }));
    cluster.work(() => cluster.phase() === "installing").ask(planCancel(cluster.context, DATA));
    cluster.put("w1", "data", identity);
    expect(cluster.work().view.volumes.get("data/w1")).to.include({ identity, isRetired: true });
  });

  it("ends if the service has got a volume that would stay behind", () => {
    const cluster = moving("copying");
    cluster.change("db", { task: { process: mounting("db", "data log").task.process } });
    cluster.converge();
    cluster.put("w1", "log");
    expect(cluster.work().where("db")).to.equal("w1");
    expect(cluster.set().lastOperation?.error).to.contain("volume log would stay behind on w1");
    cluster.pass(MINUTE).work();
    expect(cluster.ask(planMove(cluster.context, DATA, W2))).to.equal(undefined);
    expect(cluster.work().where("db")).to.equal("w2");
  });

  it("reports a task that does not start, and stays on the new node", () => {
    const cluster = moving("installing");
    cluster.finish("install");
    expect(cluster.ask(planCancel(cluster.context, DATA))).to.contain("move it back instead");
    expect(cluster.pass(5 * MINUTE).set().lastOperation?.error).to.equal(
      "the volumes are on w2, but db is not serving",
    );
  });

  it("retires the target's own copy only with --replace, and moves back without it", () => {
    const cluster = new SetCluster().start("w1", "db", "data");
    cluster.put("w2", "data", "other");
    cluster.backUp();
    cluster.work();
    expect(cluster.ask(planMove(cluster.context, DATA, W2))).to.contain("--replace");
    cluster.ask(planMove(cluster.context, DATA, { ...W2, replaces: true }));
    expect(cluster.work().where("db")).to.equal("w2");
    cluster.ask(planMove(cluster.context, DATA, { to: nodeId("w1") }));
    expect(cluster.work().where("db")).to.equal("w1");
    const kept = cluster.view.volumeSets
      .list()
      .flatMap(({ retired }) => retired.flatMap(({ volumes }) => volumes));
    expect(kept).to.have.length(3).and.deep.include({ name: "data", identity: "other" });
  });

  it("is refused, with the cause, if the target cannot run the task", () => {
    const cluster = new SetCluster().start("w1", "db", "data", { task: { reservedNanoCpus: 3e9 } });
    cluster.create("big", { task: { reservedNanoCpus: 3e9, ...on("w2").task } });
    cluster.join("mac");
    cluster.converge();
    const refusal = (to: string) =>
      cluster.ask(planMove(cluster.context, DATA, { to: nodeId(to) }));
    expect(refusal("w2")).to.equal("node w2 cannot run db (has 1 CPUs free, needs 3)");
    expect(refusal("mac")).to.equal("node mac cannot copy volumes, because that needs Linux");
    expect(refusal("w1")).to.equal("volume data is already on w1");
    expect([refusal("w3"), refusal("w2")?.split(";")[0]]).to.deep.equal([
      undefined,
      "volume data is being moved to w3",
    ]);
  });
});

describe("a promotion", () => {
  function promoting(cluster: SetCluster): SetCluster {
    cluster.down("w1");
    cluster.work().pass(MINUTE);
    expect([cluster.set().owner?.nodeId, cluster.phase()]).to.deep.equal(["w1", undefined]);
    expect(cluster.ask(planPromote(cluster.context, DATA))).to.equal(undefined);
    expect(cluster.work().phase()).to.equal("fencing");
    return cluster;
  }

  const fences: Record<string, (cluster: SetCluster) => void> = {
    "the user says that the node is off": (one) =>
      one.ask(planPromote(one.context, DATA, { isOwnerOff: true })),
    "the owner returns without its directory": (one) => {
      one.up("w1");
      one.lose("w1", "data");
    },
    "the owner is removed": (one) => one.removeNode("w1"),
  };
  for (const [name, fence] of Object.entries(fences)) {
    it(`waits until ${name}, and then starts the task at once`, () => {
      const cluster = promoting(withStandby());
      expect(cluster.pass(1000).set().operation?.waitingFor).to.contain("--node-is-off");
      fence(cluster);
      cluster.work(() => cluster.phase() === "sealing");
      expect(cluster.jobs()).to.include("w2 seal");
      expect(cluster.work().task("db", 1)).to.nested.include({
        nodeId: "w2",
        "status.state": "running",
      });
      const kept = cluster.view.nodes.get(nodeId("w1"))?.status.state === "down" ? ["w1"] : [];
      expect(cluster.set().retired.map((copy) => copy.nodeId)).to.deep.equal(kept);
    });
  }

  for (const phase of ["fencing", "sealing"]) {
    it(`stops if the owner returns in ${phase}, and goes through when repeated (S10)`, () => {
      const cluster = promoting(withStandby());
      const { directories } = cluster.set();
      const options = { isOwnerOff: phase === "sealing" };
      cluster.ask(planPromote(cluster.context, DATA, options));
      expect(cluster.phase()).to.equal(phase);

      cluster.up("w1");
      expect(cluster.work().describe("db").at(-1)).to.equal("db.1 w1 running");
      expect(cluster.set()).to.deep.include({ directories, retired: [] });
      expect(cluster.set().lastOperation?.error).to.match(/w1 is back.*repeat the command/s);

      expect(cluster.ask(planPromote(cluster.context, DATA, options))).to.equal(undefined);
      expect(cluster.work().where("db")).to.equal("w2");
    });
  }

  it("leaves a problem until the copy with the lost writes is discarded", () => {
    const cluster = promoting(withStandby());
    const listLosses = () =>
      findSetProblems(cluster.view, [], cluster.context.wall)
        .filter(({ kind }) => kind === "volume-writes-lost")
        .map(({ remedy }) => remedy);
    cluster.ask(planPromote(cluster.context, DATA, { isOwnerOff: true }));
    const id = cluster.work().set().retired[0]?.id ?? "";
    expect(listLosses()).to.deep.equal(["to get at them, bring w1 back"]);

    cluster.up("w1");
    cluster.work().ask(planMove(cluster.context, DATA, { to: nodeId("w3") }));
    cluster.work();
    expect(listLosses().join()).to.include(`skein volume discard data --copy ${id}`);

    cluster.ask(planDiscard(cluster.context, DATA, id));
    expect(listLosses()).to.deep.equal([]);
  });

  it("waits for a singleton's lease", () => {
    const { process } = mounting("db", "data").task;
    const task = { process: { ...process, labels: { "skein.singleton.lease": "5000ms" } } };
    const cluster = withStandby({ task });
    const taskId = cluster.task("db", 1).id;
    promoting(cluster).apply({
      kind: "end-tasks",
      items: [{ taskId, state: "orphaned", message: "" }],
    });
    expect(cluster.work().where("db")).to.equal("w2");
  });

  it("does not take the user's word while the owner is ready", () => {
    const cluster = withStandby();
    cluster.ask(planPromote(cluster.context, DATA, { isOwnerOff: true }));
    expect(cluster.jobs()).to.deep.equal(["w1 lock"]);
  });

  it("stops a task that was kept as a fallback", () => {
    const cluster = withStandby();
    const { id } = cluster.task("db", 1);
    cluster.down("w1");
    cluster.pass(50 * MINUTE).ask(planPromote(cluster.context, DATA, { isOwnerOff: true }));
    expect([cluster.work().where("db"), cluster.view.tasks.get(id)?.desired]).to.deep.equal([
      "w2",
      "shutdown",
    ]);
  });

  it("names the constraint to change", () => {
    const cluster = withStandby();
    cluster.change("db", on("w1"));
    expect(cluster.ask(planPromote(cluster.context, DATA))).to.contain(
      "--constraint-rm 'node.hostname==w1' db",
    );
  });
});

describe("a restore", () => {
  it("in place fetches first, and keeps the directory that it replaces", () => {
    const cluster = withStandby();
    const { directories } = cluster.set();
    cluster.ask(planRestore(cluster.context, DATA, { source: source() }));
    expect([cluster.task("db", 1).desired, ...cluster.jobs()]).to.deep.equal([
      "running",
      "w1 restore",
    ]);
    expect(cluster.work().describe("db")).to.deep.equal(["db.1 w1 running"]);
    expect(cluster.set().retired.map(({ volumes }) => volumes)).to.deep.equal([directories]);
  });

  it("in place puts the old directory back if its install is cancelled", () => {
    const cluster = withStandby();
    const { directories } = cluster.set();
    cluster.ask(planRestore(cluster.context, DATA, { source: source() }));
    cluster.work(() => cluster.phase() === "installing").ask(planCancel(cluster.context, DATA));
    expect(cluster.job("install")).to.deep.include({ volumes: directories });
    expect(cluster.ask(planCancel(cluster.context, DATA))).to.contain("already cancelled");
    expect(cluster.work().where("db")).to.equal("w1");
    expect(cluster.set().lastOperation?.isCancelled).to.equal(true);
  });

  const restore = (cluster: SetCluster, isOwnerOff = false) =>
    cluster.ask(planRestore(cluster.context, DATA, { source: source(), isOwnerOff, ...W2 }));
  const silences: Record<string, (cluster: SetCluster) => void> = {
    "was down at the start": (one) => {
      one.down("w1");
      restore(one, true);
    },
    "was down at the start, and the user said so later": (one) => {
      one.down("w1");
      restore(one);
      restore(one, true);
    },
    "was off before the leader noticed": (one) => {
      restore(one, true);
      one.down("w1");
    },
    "went down during the download": (one) => {
      restore(one);
      one.down("w1");
      restore(one, true);
    },
  };
  for (const [name, silence] of Object.entries(silences)) {
    it(`stops if the owner returns that ${name}, and goes through when repeated (S10)`, () => {
      const cluster = withStandby();
      const { directories } = cluster.set();
      silence(cluster);
      cluster.pass(0).up("w1");
      expect(cluster.work().describe("db").at(-1)).to.equal("db.1 w1 running");
      expect(cluster.set()).to.deep.include({ directories, retired: [] });
      expect(cluster.set().lastOperation?.error).to.match(/w1 is back.*repeat the command/s);

      restore(cluster, true);
      expect(cluster.work().where("db")).to.equal("w2");
      expect(countLosses(cluster)).to.equal(1);
    });

    it(`reports the lost writes of an owner that ${name}`, () => {
      const cluster = withStandby();
      silence(cluster);
      expect([cluster.work().where("db"), countLosses(cluster)]).to.deep.equal(["w2", 1]);
    });
  }

  function countLosses({ view, context }: SetCluster): number {
    const problems = findSetProblems(view, [], context.wall);
    return problems.filter(({ kind }) => kind === "volume-writes-lost").length;
  }

  it("stops while it waits for the word that the owner is off, if the owner returns", () => {
    const cluster = withStandby();
    cluster.down("w1");
    restore(cluster);
    expect(cluster.work().phase()).to.equal("fencing");
    cluster.up("w1");
    expect(cluster.work().describe("db").at(-1)).to.equal("db.1 w1 running");
  });

  it("goes on if the owner returns without its directory", () => {
    const cluster = withStandby();
    cluster.down("w1");
    restore(cluster, true);
    cluster.up("w1");
    cluster.lose("w1", "data");
    expect([cluster.work().where("db"), countLosses(cluster)]).to.deep.equal(["w2", 0]);
  });

  it("is neither stopped nor reported if it began beside an owner that only reboots", () => {
    const cluster = withStandby();
    restore(cluster);
    cluster.down("w1");
    cluster.pass(0).up("w1");
    expect([cluster.work().where("db"), countLosses(cluster)]).to.deep.equal(["w2", 0]);
  });

  it("retires the standby if the owner's copy is lost", () => {
    const cluster = withStandby();
    const { standby } = cluster.set();
    cluster.removeNode("w1");
    cluster.ask(planRestore(cluster.context, DATA, { source: source() }));
    expect(
      cluster
        .work()
        .set()
        .retired.map(({ id, discard }) => [id, discard]),
    ).to.deep.equal([[standby?.id, undefined]]);
  });

  it("is aborted if the removed owner's disk joins again (S8)", () => {
    const cluster = withStandby();
    const { id, directories } = cluster.set();
    cluster.removeNode("w1");
    cluster.ask(planRestore(cluster.context, DATA, { source: source() }));
    cluster.put("w3", "data", directories[0]?.identity);
    expect(cluster.work().view.volumeSets.size).to.equal(1);
    expect(cluster.set()).to.deep.include({ id, directories });
    expect(cluster.set().lastOperation?.error).to.contain("joined again");
  });

  it("does not wait for tasks to start on a node that was removed", () => {
    const cluster = withStandby();
    cluster.ask(planRestore(cluster.context, DATA, { source: source() }));
    cluster.work(() => cluster.phase() === "installing").finish("install");
    expect(cluster.phase()).to.equal("starting");
    cluster.removeNode("w1");
    expect(cluster.pass(0).set().lastOperation?.error).to.contain("w1 was removed");
  });

  it("under another name makes a new set, which tasks wait for", () => {
    const cluster = withStandby();
    cluster.ask(planRestore(cluster.context, DATA, { source: source("check"), to: nodeId("w3") }));
    cluster.add("reader", "check");
    expect(cluster.where("reader")).to.equal("waiting while volume check is being restored on w3");
    expect([cluster.work().where("reader"), cluster.set().epoch]).to.deep.equal(["w3", 1]);
    expect(cluster.ask(planRestore(cluster.context, DATA, { source: source("check") }))).to.contain(
      "already exists",
    );
  });

  function rebuilding(): SetCluster {
    const cluster = new SetCluster().start("w1", "db", "data", SNAPSHOTS).pass(0);
    cluster.removeNode("w1");
    const rebuild = { nodes: 3, until: cluster.context.wall + 10 * MINUTE };
    const operation = {
      id: "r",
      kind: "restore",
      phase: "copying",
      startedAt: 0,
      source: source(),
      rebuild,
    } as const;
    cluster.apply(
      writeSets(patchRow(cluster.set(), { operation, standby: undefined, captures: undefined })),
    );
    expect(cluster.where("db")).to.equal("waiting while volume data is being restored");
    return cluster;
  }

  it("of a cluster waits for the nodes, and never gives up", () => {
    const cluster = rebuilding();
    expect(cluster.set().operation?.waitingFor).to.equal("1 more of 3 nodes to join");
    for (let count = 0; count < 5; count += 1)
      cluster.pass(10 * MINUTE).finish("restore", { error: "unreachable" });
    cluster.down("w2");
    expect(cluster.pass(MINUTE).work().where("db")).to.equal("w3");
  });

  it("of a cluster is dropped if the original directory turns up", () => {
    const cluster = rebuilding().pass(10 * MINUTE);
    cluster.put("w3", "data", cluster.set().directories[0]?.identity);
    expect(cluster.pass(0).jobs()).to.not.include("w2 restore");
    expect([cluster.work().where("db"), cluster.set().owner?.nodeId]).to.deep.equal(["w3", "w3"]);
  });
});

describe("a drain", () => {
  const drain = (cluster: SetCluster): SetCluster => {
    cluster.setNode("w1", { availability: "drain" });
    return cluster.pass(0);
  };

  it("moves sets with a standby one at a time, and stops no task while it copies", () => {
    const cluster = drain(
      withStandby().start("w1", "web", "files", SNAPSHOTS).start("w1", "plain", "logs").work(),
    );
    cluster.pass(60 * MINUTE).converge();
    expect(cluster.view.volumeSets.list().filter(({ operation }) => operation)).to.have.length(1);
    expect(["db", "web"].flatMap((name) => cluster.describe(name))).to.deep.equal([
      "db.1 w1 running",
      "web.1 w1 running",
    ]);
    cluster.work();
    expect(["db", "web", "plain"].map((name) => cluster.task(name, 1).nodeId)).to.deep.equal([
      "w2",
      "w3",
      undefined,
    ]);
  });

  it("follows the label", () => {
    const waiting = drain(
      withStandby({ labels: { ...SNAPSHOTS.labels, "skein.placement.drain": "wait" } }),
    );
    expect(waiting.work().where("db")).to.contain("waiting for volume data on w1");
    const cluster = new SetCluster().start("w1", "db", "data", {
      labels: { "skein.placement.drain": "move" },
    });
    expect(drain(cluster.work()).work().where("db")).to.equal("w2");
  });

  it("stops the task as without a standby if no node can take it, or the move is cancelled", () => {
    const cluster = withStandby();
    cluster.change("db", on("w1"));
    expect(drain(cluster).where("db")).to.contain("waiting for volume data on w1");
    expect(cluster.set().lastOperation?.error).to.contain("no node can take volume data");
    const other = drain(withStandby());
    other.ask(planCancel(other.context, DATA));
    expect(other.pass(MINUTE).work().where("db")).to.contain("waiting for volume data on w1");
  });

  it("is not a reboot: a node that stops moves nothing", () => {
    const cluster = withStandby();
    cluster.down("w1", "shut down", "stopped");
    cluster
      .pass(20 * MINUTE)
      .work()
      .up("w1");
    expect([cluster.work().where("db"), cluster.set().lastOperation]).to.deep.equal([
      "w1",
      undefined,
    ]);
  });
});

describe("a repeated request", () => {
  type Request = (cluster: SetCluster) => ReturnType<typeof planMove>;
  const requests: Record<string, Request> = {
    "a move": ({ context }) => planMove(context, DATA, W2),
    "a move elsewhere": ({ context }) => planMove(context, DATA, { to: nodeId("w3") }),
    "a promotion": ({ context }) => planPromote(context, DATA),
    "a restore": ({ context }) => planRestore(context, DATA, { source: source() }),
    "another restore": ({ context }) =>
      planRestore(context, DATA, { source: { ...source(), snapshotId: "other" } }),
  };

  for (const [name, request] of Object.entries(requests)) {
    it(`joins ${name} before and after its switch, and any other is refused`, () => {
      const cluster = withStandby();
      cluster.ask(request(cluster));
      for (const phase of [cluster.phase(), "installing"]) {
        const { operation } = cluster.work(() => cluster.phase() === phase).set();
        for (const other of Object.values(requests)) {
          const refusal = cluster.ask(other(cluster));
          if (other === request) expect(refusal).to.equal(undefined);
          else expect(refusal).to.match(/is being .* skein volume move data --cancel/);
          expect(cluster.set().operation).to.deep.equal(operation);
        }
      }
    });
  }
});

describe("a request to go back during a migration and an update", () => {
  const requests = {
    promotion: ({ context }: SetCluster) => planPromote(context, DATA),
    restore: ({ context }: SetCluster) => planRestore(context, DATA, { source: source() }),
  };

  for (const [name, request] of Object.entries(requests)) {
    it(`waits for neither in a ${name}`, () => {
      const cluster = withStandby();
      cluster.create("remote", { ...JOB, labels: { "skein.depends_on": "db=service_healthy" } });
      cluster.add("local", "data", JOB);
      cluster.converge();
      cluster.change("db", { task: { forceUpdate: 1 } });
      cluster.converge();
      expect(cluster.service("db").updateStatus?.state).to.equal("updating");
      const jobs = ["remote", "local"].map((job) => cluster.task(job, 0));
      expect(jobs.map(({ status }) => status.state)).to.deep.equal(["running", "running"]);

      expect(cluster.ask(request(cluster))).to.equal(undefined);
      const { operation, lastOperation } = cluster.work().set();
      expect([operation, lastOperation?.error]).to.deep.equal([undefined, undefined]);
      expect(cluster.task("db", 1).status.state).to.equal("running");
    });
  }
});
