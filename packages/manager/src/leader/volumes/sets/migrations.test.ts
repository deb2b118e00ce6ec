import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { getRollout } from "../../orchestrator/rollout.ts";
import { JOB, on } from "../cluster.testing.ts";
import { DATA, MINUTE, SetCluster, withStandby } from "./cluster.testing.ts";
import { completeMigration, drainNode, needing, startMigration } from "./migrations.testing.ts";
import { planMove, planPromote, planRestore } from "./requests.ts";

const WAIT = "the migration migrate to end (to stop it: skein service update --force migrate)";

function move(cluster: SetCluster): SetCluster {
  expect(cluster.ask(planMove(cluster.context, DATA, { to: nodeId("w2") }))).to.equal(undefined);
  return cluster;
}

function withoutStandby(): SetCluster {
  return new SetCluster().start("w1", "db", "data");
}

describe("a running migration (J6)", () => {
  for (const [cause, begin] of Object.entries({ "a move": move, "a drain's move": drainNode })) {
    it(`delays ${cause} until it ends`, () => {
      const cluster = begin(startMigration(withStandby()))
        .work()
        .pass(60 * MINUTE)
        .work();
      expect(cluster.set().operation?.waitingFor).to.equal(WAIT);
      expect(cluster.describe("db")).to.deep.equal(["db.1 w1 running"]);

      expect(completeMigration(cluster).where("db")).to.equal("w2");
    });

    it(`lets ${cause} go first when it is forced to run again`, () => {
      const cluster = begin(startMigration(withStandby())).work().pass(MINUTE);
      cluster.change("migrate", { task: { forceUpdate: 1 } });
      expect(cluster.where("migrate", 0)).to.equal(
        "waiting while volume data is being moved to w2",
      );

      const { view, now } = cluster.context;
      expect(getRollout(view, cluster.service("migrate"), now).state).to.equal("progressing");

      cluster.work();
      expect([cluster.where("db"), cluster.where("migrate", 0)]).to.deep.equal(["w2", "w3"]);
    });
  }

  it("delays a move of what it needs through other services, also in a cycle", () => {
    const cluster = withStandby();
    cluster.create("pool", { labels: { "skein.depends_on": "db=service_started" } });
    cluster.converge();
    cluster.change("db", {
      labels: { ...cluster.service("db").spec.labels, ...needing("pool").labels },
    });

    expect(move(startMigration(cluster, "pool")).work().set().operation?.waitingFor).to.equal(WAIT);
  });

  it("does not delay a move of another service, or of a database that does not run", () => {
    const other = withStandby();
    other.create("cache");
    expect(move(startMigration(other, "cache")).work().where("db")).to.equal("w2");

    const stopped = startMigration(withStandby());
    stopped.change("db", { replicas: 0 });
    expect(move(stopped.work()).work().set().owner?.nodeId).to.equal("w2");
  });

  it("does not delay a promotion or a restore", () => {
    const promoted = startMigration(withStandby());
    promoted.ask(planPromote(promoted.context, DATA));
    expect(promoted.work().where("db")).to.equal("w2");

    const restored = startMigration(withStandby());
    const source = { repository: "volumes/c/s", volumes: [{ from: "data", to: "data" }] };
    restored.ask(planRestore(restored.context, DATA, { source }));
    expect(restored.work().set().lastOperation)
      .to.include({ kind: "restore" })
      .and.not.have.property("error");
  });

  it("may start during a move's first round of copying", () => {
    const cluster = startMigration(move(withStandby()));
    expect(cluster.describe("migrate")).to.deep.equal(["migrate.0 w3 running"]);
    expect(cluster.work().set().operation?.waitingFor).to.equal(WAIT);
  });

  const kept: Record<string, () => SetCluster> = {
    "a database whose volume stays": withoutStandby,
    "a database whose move has failed": () => {
      const cluster = withStandby();
      cluster.change("db", on("w1"));
      return cluster;
    },
    "a global service": () => {
      const cluster = new SetCluster();
      cluster.create("db", { mode: { kind: "global" }, ...on("w1") });
      return cluster;
    },
  };
  for (const [what, create] of Object.entries(kept)) {
    it(`keeps ${what} on a drained node until it ends`, () => {
      const cluster = drainNode(startMigration(create()))
        .pass(60 * MINUTE)
        .work();
      expect(cluster.describe("db")).to.deep.equal(["db.1 w1 running"]);

      expect(completeMigration(cluster).describe("db")).to.not.include("db.1 w1 running");
    });
  }

  it("lets a drain go first when it is forced to run again", () => {
    const cluster = drainNode(startMigration(withoutStandby()));
    cluster.change("migrate", { task: { forceUpdate: 1 } });
    cluster.settleWithout("restart");
    const { error } = cluster.task("migrate", 0).status;
    expect(error).to.equal("waiting for db.1 to leave its drained node");

    expect(cluster.pass(1000).where("db")).to.contain("waiting for volume data on w1");
  });

  it("keeps nothing once its node has been down for too long", () => {
    const cluster = withoutStandby();
    const task = { ...on("w3").task, restart: { condition: "none" } } as const;
    cluster.create("migrate", { ...JOB, ...needing("db"), task });
    cluster.converge();
    cluster.down("w3");
    expect(drainNode(cluster).pass(1000).where("db")).to.equal("w1");

    expect(cluster.pass(60 * MINUTE).where("db")).to.contain("waiting for volume data on w1");
  });

  it("does not delay an update of a task that it keeps on a drained node", () => {
    const cluster = new SetCluster();
    cluster.runOn("w1", "pool", "cache", { labels: { "skein.placement.volumes": "failover" } });
    expect(drainNode(startMigration(cluster, "pool")).where("pool")).to.equal("w1");

    cluster.change("pool", { task: { forceUpdate: 1 } });
    expect(cluster.where("pool")).to.be.oneOf(["w2", "w3"]);
  });

  it("finishes on its own drained node, unless that is down", () => {
    const cluster = drainNode(startMigration(withStandby()), "w3")
      .pass(60 * MINUTE)
      .work();
    expect(cluster.describe("migrate")).to.deep.equal(["migrate.0 w3 running"]);

    cluster.down("w3");
    expect(cluster.pass(0).task("migrate", 0).nodeId).to.equal(undefined);
  });
});
