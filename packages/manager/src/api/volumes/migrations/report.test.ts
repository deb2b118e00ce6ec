import { expect } from "chai";
import { program, type Services, SmallStack } from "../../stack/small-stack.testing.ts";
import { buildMigrationReport, judgeRun } from "./report.ts";
import type { MigrationRun } from "./runs.ts";

const JOB = { deploy: { mode: "replicated-job", restart_policy: { condition: "none" } } };
const DB = { db: program(0, { volumes: ["data:/data"] }) };
const needing = (...names: string[]) => ({ ...JOB, depends_on: names });

class Shop extends SmallStack {
  since = 0;

  constructor() {
    super();
    const { id: nodeId, description, status } = this.node("w1");
    const session = status.session ?? expect.fail("no session");
    const able = { ...description, namespaces: ["mounts"] };
    this.apply({ kind: "describe-node", nodeId, session, description: able });
  }

  /** Deploys the database, `migrate` and `web`. The job ends a minute later. */
  release(version: number, end: "complete" | "failed" | "running" = "complete"): this {
    const depends_on = { migrate: { condition: "service_completed_successfully" } };
    const web = program(version, { depends_on });
    this.start({ migrate: program(version, needing("db")), web });
    if (end !== "running") this.finish("migrate", end);
    return this;
  }
  start(services: Services): void {
    this.wait();
    this.deploy({ ...DB, ...services }, { volumes: { data: {}, other: {} } });
    this.wait();
  }
  finish(key: string, state: "complete" | "failed" = "complete"): void {
    for (const { id } of this.running(key)) this.report(id, { state, at: this.context.wall });
    for (let round = 0; round < 3; round += 1) this.wait();
  }
  snapshot(): this {
    this.since = this.context.wall;
    return this;
  }

  /** "migrate 2 ran; again migrate; to 1" */
  summarize(until?: number): string {
    const query = { volumes: ["s_data"], since: this.since, until };
    const { migrations, reruns, stacks } = buildMigrationReport(this.view, query);
    const lines = [
      ...migrations.map(({ service, revision = "?", verdict, link }) =>
        [service, revision, verdict, ...(link === "depends" ? [] : [link])].join(" "),
      ),
      ...reruns.map((name) => `again ${name}`),
      ...stacks.map(({ rollbackTo = "none", isBack, isHistoryShort }) => {
        return `${isBack ? "back at" : "to"} ${rollbackTo}${isHistoryShort ? ", short" : ""}`;
      }),
    ];
    return lines.join("; ").replaceAll("s_", "");
  }
}

/** The snapshot is a day after the first deployment. */
function saved(): Shop {
  const shop = new Shop().release(1);
  shop.advance(86_400_000);
  return shop.snapshot();
}

describe("the migrations that a snapshot lacks", () => {
  it("are none if it is newer than all, or a deployment left the job alone", () => {
    const shop = saved();
    expect(shop.summarize()).to.equal("");
    shop.start({ migrate: program(1, needing("db")), other: program(2) });
    expect(shop.summarize()).to.equal("");
  });

  it("are those of each later deployment, with the revision before the first", () => {
    expect(saved().release(2).release(3).release(4).summarize()).to.equal(
      "migrate 2 ran; migrate 3 ran; migrate 4 ran; again migrate; to 1",
    );
  });

  for (const note of ["rolled back the discount column", "rolled back to 1"]) {
    it(`include one whose deployment has the note "${note}"`, () => {
      const shop = saved();
      shop.note = note;
      expect(shop.release(2).release(3).release(4).summarize()).to.equal(
        "migrate 2 ran; migrate 3 ran; migrate 4 ran; again migrate; to 1",
      );
    });
  }

  it("include one that is running, unless it began on the restored data", () => {
    const shop = saved().release(2, "running");
    expect(shop.summarize()).to.equal("migrate 2 running; again migrate; to 1");
    shop.finish("migrate");
    expect(shop.summarize(shop.since + 1)).to.equal("");
  });

  it("include one that has failed, and its automatic rollback leaves nothing to do", () => {
    expect(saved().release(2, "failed").summarize()).to.equal("migrate 2 failed; back at 1");
  });

  it("need nothing after a rollback to before them, but a run after a shorter one", () => {
    const shop = saved().release(2).release(3);
    shop.wait();
    shop.rollBack(2);
    expect(shop.summarize()).to.equal("migrate 2 ran; migrate 3 ran; again migrate; to 1");
    shop.wait();
    shop.rollBack(1);
    expect(shop.summarize()).to.equal("migrate 2 ran; migrate 3 ran; back at 1");
  });

  it("include a forced run, under the deployment that brought the job", () => {
    const shop = saved().release(2).snapshot();
    shop.wait();
    const { id: serviceId, version, spec } = shop.named("migrate");
    const forced = { ...spec, task: { ...spec.task, forceUpdate: 1 } };
    shop.apply({ kind: "update-service", serviceId, version, spec: forced, rollback: false });
    shop.wait();
    shop.finish("migrate");
    expect(shop.summarize()).to.equal("migrate 2 ran; again migrate; to 1");
  });

  it("leave out a run on a lost node once a forced one is in the snapshot", () => {
    const shop = saved().release(2, "running");
    shop.down("w1");
    shop.join("w2");
    const { id: serviceId, version, spec } = shop.named("migrate");
    const forced = { ...spec, task: { ...spec.task, forceUpdate: 1 } };
    const labels = { ...spec.labels, "skein.depends_on": "" };
    const update = { serviceId, version, spec: { ...forced, labels }, rollback: false };
    shop.apply({ kind: "update-service", ...update });
    shop.wait();
    const [lost, last] = shop.running("migrate");
    expect([lost?.nodeId, last?.nodeId]).to.deep.equal(["w1", "w2"]);
    shop.report(last?.id ?? expect.fail("no task"), { state: "complete", at: shop.context.wall });
    shop.wait();
    expect(shop.snapshot().summarize()).to.equal("");
  });

  it("include one in doubt, which does not take the rollback further", () => {
    const shop = new Shop().release(1, "running").snapshot();
    shop.finish("migrate");
    expect(shop.summarize()).to.equal("migrate 1 close; again migrate; to none");
    expect(shop.release(2).summarize()).to.equal(
      "migrate 1 close; migrate 2 ran; again migrate; to 1",
    );
  });

  it("include a job that was removed since, which cannot run again", () => {
    const shop = saved().release(2);
    shop.start({ web: program(3) });
    expect(shop.summarize()).to.match(/migrate 2 ran; to 1$/);
  });

  it("have no rollback if the history does not reach the snapshot", () => {
    const shop = saved();
    for (let version = 2; version <= 12; version += 1) shop.release(version);
    expect(shop.summarize()).to.match(/migrate 12 ran; again migrate; to none, short$/);
  });
});

describe("a job that ran after the snapshot", () => {
  const cache = program(0, { volumes: ["other:/data"] });
  const cases: readonly [string, Services, string | undefined][] = [
    ["mounts the volume", { job: program(1, { ...JOB, volumes: ["data:/d"] }) }, "ran mounts"],
    [
      "only reads it",
      { cache, job: program(1, { ...needing("cache"), volumes: ["data:/d:ro"] }) },
      undefined,
    ],
    [
      "depends on its service through another",
      { api: program(1, { depends_on: ["db"] }), job: program(1, needing("api")) },
      "ran",
    ],
    ["has no depends_on", { job: program(1, JOB) }, "ran possible"],
    ["is a program that exits", { job: program(1, { depends_on: ["db"] }) }, "ran"],
    ["depends on another database", { cache, job: program(1, needing("cache")) }, undefined],
    [
      "has no depends_on, and the service waits for it",
      { db: { ...DB.db, depends_on: ["job"] }, job: program(1, JOB) },
      undefined,
    ],
    [
      "has a schedule",
      { job: program(1, { deploy: { ...JOB.deploy, labels: { "skein.schedule": "* * * * *" } } }) },
      undefined,
    ],
  ];
  for (const [name, services, text] of cases) {
    it(`is ${text ? "" : "not "}named if it ${name}`, () => {
      const shop = new Shop();
      shop.start({});
      shop.snapshot().start(services);
      expect(shop.running("job")).to.have.length(1);
      shop.finish("job");
      expect(shop.summarize()).to.equal(text ? `job 2 ${text}; again job; to 1` : "");
    });
  }
});

describe("a run, against data of the time 100 with a doubt of 5", () => {
  const ended = (endedAt: number) => ({ startedAt: 10, endedAt, endedBy: endedAt });
  const cases: readonly [Partial<MigrationRun>, string | undefined][] = [
    [ended(95), undefined],
    [ended(96), "close"],
    [ended(105), "close"],
    [ended(106), "ended"],
    [{ ...ended(106), state: "failed" }, "failed"],
    [{ startedAt: 10, endedBy: 90 }, undefined],
    [{ startedAt: 10, endedBy: 200 }, "unknown"],
    [{ startedAt: 106, endedBy: 200 }, "ran"],
    [{ startedAt: 106, endedBy: 200, state: "unrecorded" }, "unknown"],
  ];
  for (const [given, verdict] of cases) {
    it(`is ${verdict} for ${JSON.stringify(given)}`, () => {
      const run = { revision: 1, state: "complete", startedAt: 0, endedBy: 0, ...given } as const;
      expect(judgeRun(run, 100, 5)).to.equal(verdict);
    });
  }
});
