/** Deployments of a stack with a migration, on the planner, the store and all controllers. */
import { type NodeId, sessionId } from "@skein/common/ids";
import { expect } from "chai";
import { ONE_OFF_KEEP_MS } from "../../leader/orchestrator/one-off.ts";
import { describeHeldChange } from "../held-changes.ts";
import { describeJob } from "../status/job-summary.ts";
import {
  AFTER_MIGRATION,
  program,
  type Services,
  SmallStack,
  shop,
} from "./small-stack.testing.ts";

/** A local cluster, which leaves a failed deployment in place. */
class Stack extends SmallStack {
  override join(name: string): NodeId {
    const nodeId = super.join(name);
    const description = { ...this.node(name).description, namespaces: ["local-files"] };
    this.apply({ kind: "describe-node", nodeId, session: sessionId(`${name}-s1`), description });
    return nodeId;
  }
}

function live(services = shop(1), stack = new Stack()): Stack {
  stack.deploy(services);
  stack.end("migrate", "complete");
  return stack;
}

function failed(stack = live(), services = shop(2)): Stack {
  stack.deploy(services);
  stack.end("migrate", "failed");
  return stack;
}

describe("a release with a migration", () => {
  it("goes live only after the migration, also under a new leader", () => {
    const stack = live();
    stack.deploy(shop(2));
    stack.changeLeader();
    stack.wait();
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["v2", "v1"]);
    expect(stack.deploy(shop(2)).command).to.equal(undefined);
    stack.end("migrate", "complete");
    expect(stack.versions("web")).to.equal("v2");
    expect(stack.named("web").held).to.equal(undefined);
  });

  for (const historyLimit of [5, 1]) {
    it(`replaces lost tasks with the old version, at a history limit of ${historyLimit}`, () => {
      const stack = failed(live(shop(1), new Stack(historyLimit)));
      stack.end("web", "failed");
      expect(stack.versions("web")).to.equal("v1");
      stack.join("w2");
      stack.down("w1");
      stack.wait();
      expect(stack.running("web").map(({ nodeId }) => nodeId)).to.include("w2");
      expect(stack.versions("web")).not.to.include("v2");
      expect(stack.problems()).to.include("update is held: waiting for s_migrate, which failed");
    });
  }

  it("runs a failed migration again when the same file is deployed again", () => {
    const stack = failed();
    stack.deploy(shop(2));
    expect(stack.versions("web")).to.equal("v1");
    stack.end("migrate", "complete");
    expect(stack.versions("web")).to.equal("v2");
  });

  it("does not start a new service on the previous run's success", () => {
    const stack = live();
    stack.deploy({ ...shop(2), api: program(2, { depends_on: AFTER_MIGRATION }) });
    expect(stack.versions("api")).to.equal("");
    stack.end("migrate", "complete");
    expect(stack.versions("api")).to.equal("v2");
  });

  it("holds a service that depends on the migration through an unchanged one", () => {
    const file = (release: number): Services => ({
      ...shop(release),
      web: program(1, { depends_on: AFTER_MIGRATION }),
      proxy: program(release, { depends_on: { web: { condition: "service_healthy" } } }),
    });
    expect(failed(live(file(1)), file(2)).versions("proxy")).to.equal("v1");
  });

  it("keeps a service and a network that only the old version uses", () => {
    const stack = new Stack();
    stack.deploy(
      { ...shop(1, { networks: ["back"] }), cache: program(1) },
      { networks: { back: {} } },
    );
    stack.end("migrate", "complete");
    stack.deploy(shop(2));
    expect(stack.versions("cache")).to.equal("v1");
    stack.end("migrate", "complete");
    expect(stack.view.serviceByName("s_cache")).to.equal(undefined);
    stack.deploy(shop(2));
    expect(stack.view.networkByName("s_back")).to.equal(undefined);
  });

  it("reports a port that was taken while the change was held", () => {
    const stack = live();
    stack.deploy(shop(2, { ports: ["80:80"] }));
    stack.create("other", {
      ports: [{ protocol: "tcp", targetPort: 80, publishedPort: 80, mode: "ingress" }],
    });
    stack.end("migrate", "complete");
    expect(stack.versions("web")).to.equal("v1");
    expect(stack.problems().join()).to.match(/update is held: .*80/);
  });
});

describe("a deployment during a migration", () => {
  const file = (release: number): Services => ({
    ...shop(release),
    db: program(release),
    migrate: program(release, { depends_on: ["db"] }),
  });

  it("runs its own migration afterwards, and releases only its own version", () => {
    const stack = live();
    stack.deploy(shop(2));
    stack.deploy(shop(3));
    stack.wait();
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["v2", "v1"]);
    stack.end("migrate", "complete");
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["v3", "v1"]);
    stack.end("migrate", "complete");
    expect(stack.versions("web")).to.equal("v3");
  });

  it("does not restart the database under it", () => {
    const stack = new Stack();
    stack.deploy(file(1));
    stack.deploy(file(2));
    stack.wait();
    expect([stack.versions("db"), stack.versions("migrate")]).to.deep.equal(["v1", "v1"]);
    expect(describeHeldChange(stack.view, stack.named("db"))?.text).to.match(/s_migrate.* to end/);
    expect(stack.deploy(file(2)).command).to.equal(undefined);
    stack.end("migrate", "complete");
    expect([stack.versions("db"), stack.versions("migrate")]).to.deep.equal(["v2", "v2"]);
  });

  it("removes the job only when it has ended, and is live meanwhile", () => {
    const stack = live();
    stack.deploy(shop(2));
    stack.deploy({ web: program(3) });
    stack.deploy({ web: program(4) });
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["v2", "v4"]);
    expect(stack.revisions.filter((row) => row.abandoned).map((row) => row.number)).to.eql([2]);
    stack.end("migrate", "complete");
    expect(stack.view.serviceByName("s_migrate")).to.equal(undefined);
  });

  it("says what to do if depends_on would change a service's mode", () => {
    const stack = new Stack();
    stack.deploy({ migrate: program(1), web: program(1) });
    expect(() => stack.deploy(shop(2))).to.throw(/makes it a job.*skein rm s_migrate/);
  });
});

describe("a rollback of a release", () => {
  it("cancels the held change, and runs neither version of the migration", () => {
    const stack = failed(live(), shop(2, {}, "on-failure"));
    stack.end("migrate", "failed");
    stack.rollBack(1);
    stack.wait();
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["", "v1"]);
    expect(stack.named("web").held).to.equal(undefined);
    expect(stack.problems()).to.deep.equal([]);
    stack.deploy(shop(3));
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["v3", "v1"]);
  });

  it("lets a running migration end, without retrying it", () => {
    const stack = live();
    stack.deploy(shop(2, {}, "on-failure"));
    stack.rollBack(1);
    expect(stack.versions("migrate")).to.equal("v2");
    stack.end("migrate", "failed");
    stack.wait();
    expect(stack.versions("migrate")).to.equal("");
  });

  it("returns to the old version at once after a release that went live", () => {
    const stack = live(shop(2), live());
    stack.rollBack(1);
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["", "v1"]);
  });

  it("does not run a migration that it has to create again", () => {
    const stack = live();
    stack.deploy({ other: program(2) });
    stack.rollBack(1);
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["", "v1"]);
  });

  it("keeps the last live revision, and treats the failed ones as new releases", () => {
    const stack = live();
    for (let release = 2; release <= 14; release += 1) failed(stack, shop(release));
    const numbers = stack.revisions.filter((row) => !row.abandoned).map(({ number }) => number);
    expect(numbers).to.deep.equal([1, 14]);
    stack.rollBack(13);
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["v13", "v1"]);
  });

  it("of the job alone neither runs it nor releases the change", () => {
    const stack = failed();
    stack.edit("migrate", (spec) => spec, "previous");
    stack.wait();
    expect([stack.versions("migrate"), stack.versions("web")]).to.deep.equal(["", "v1"]);
  });
});

describe("a release that needs a healthy service", () => {
  const file = (release: number, action: string): Services => ({
    db: program(release, { deploy: { update_config: { failure_action: action } } }),
    web: program(release, { depends_on: { db: { condition: "service_healthy" } } }),
  });

  it("waits until that service's update has completed", () => {
    const stack = new Stack();
    stack.deploy(file(1, "pause"));
    stack.deploy(file(2, "pause"));
    expect([stack.versions("db"), stack.versions("web")]).to.deep.equal(["v2", "v1"]);
    stack.wait();
    expect(stack.versions("web")).to.equal("v2");
  });

  it("stays held if that update is rolled back", () => {
    const stack = new Stack();
    stack.deploy(file(1, "rollback"));
    stack.deploy(file(2, "rollback"));
    stack.end("db", "failed");
    stack.wait();
    stack.wait();
    expect([stack.versions("db"), stack.versions("web")]).to.deep.equal(["v1", "v1"]);
    expect(stack.problems()).to.include("update is held: waiting for s_db, which was rolled back");
  });
});

describe("a job", () => {
  const mode = { kind: "replicated-job", completions: 1, concurrent: 1 } as const;

  it("reports its last result and its next run", () => {
    const stack = new Stack();
    const schedule = { cron: "0 3 * * *", missed: "latest", overlap: "skip" } as const;
    stack.create("s_nightly", { mode: { ...mode, schedule } });
    const summary = () => describeJob(stack.view, stack.named("nightly"), stack.context.wall).job;
    expect(summary()).to.include({ state: "new", next: "1970-01-01T03:00:00Z" });
    stack.advance(10_800_000 - stack.context.wall);
    stack.converge();
    stack.end("nightly", "failed");
    expect(summary()?.state).to.equal("retrying");
    stack.advance(5000);
    stack.end("nightly", "complete");
    expect(summary()).to.include({
      state: "complete",
      at: "1970-01-01T03:00:05Z",
      next: "1970-01-02T03:00:00Z",
    });
  });

  it("is no problem once it has succeeded", () => {
    const stack = new Stack();
    stack.create("s_dump", { mode });
    for (const state of ["failed", "failed", "failed", "complete"] as const) {
      stack.advance(1000);
      stack.converge();
      if (state === "complete") expect(stack.problems().join()).to.include("3 times in a row");
      stack.end("dump", state);
    }
    expect(stack.problems()).to.deep.equal([]);
  });

  it("that is one-off is removed some time after its end", () => {
    const stack = new Stack();
    stack.create("s_once", { mode, labels: { "skein.one-off": "web" } });
    stack.converge();
    stack.advance(ONE_OFF_KEEP_MS);
    stack.converge();
    stack.end("once", "complete");
    stack.wait();
    expect(stack.view.services.list()).to.have.length(1);
    stack.advance(ONE_OFF_KEEP_MS);
    stack.converge();
    expect(stack.view.services.list()).to.deep.equal([]);
  });
});
