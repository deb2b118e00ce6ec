/** The outcome of a deployment on servers, and the automatic rollback of a failed one. */
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { superviseDeployments } from "../../leader/deployments/phases.ts";
import { DEPLOYMENT_BLOCKED_MS_MAX } from "../../limits.ts";
import { serviceSpecToEngine } from "../engine/service.ts";
import { findDeploymentProblems } from "../status/deployment-problems.ts";
import { findPastFailures } from "../status/past-failures.ts";
import { findServiceProblems } from "../status/service-problems.ts";
import { program, type Services, shop } from "./small-stack.testing.ts";
import {
  app,
  DATA,
  live,
  NO_RESTART,
  NOWHERE,
  PAUSES,
  PUBLISHED,
  START_FIRST,
  Stack,
} from "./watched-stack.testing.ts";

describe("a failed deployment", () => {
  it("rolls every changed service back at once if the site fails, also under a new leader", () => {
    const stack = live();
    stack.deploy(app(2));
    stack.changeLeader();
    expect(stack.crash("web").state).to.equal("web=v1 worker=v1");
    expect(stack.outcomes).to.equal("succeeded failed returned");
    expect(stack.revisions[1]?.failure?.reason).to.include("exit 1");
  });

  it("keeps the old tasks, and starts the old version after they are lost", () => {
    const stack = live(app(1, START_FIRST));
    const last = must(stack.running("web").at(-1), "task").id;
    const slow = { replicas: 3, update_config: { order: "start-first", delay: "1m" } };
    stack.fail(app(2, { deploy: slow }), "web");
    expect(stack.running("web").map(({ id }) => id)).to.include(last);
    for (const { id } of stack.running("web")) stack.report(id, { state: "failed" });
    stack.changeLeader(true);
    expect(stack.finish().versions("web")).to.equal("v1,v1,v1");
  });

  it("rolls a start-first service back without a gap", () => {
    const stack = live(app(1, START_FIRST));
    stack.release({ ...app(2, START_FIRST), extra: program(2, { ...NOWHERE, ports: ["81:80"] }) });
    stack.advance(DEPLOYMENT_BLOCKED_MS_MAX);
    stack.settle();
    expect(stack.outcomes).to.equal("succeeded failed returned");
    expect(stack.running("web").filter(({ desired }) => desired === "running")).to.have.length(3);
    expect(stack.finish().state).to.equal("web=v1,v1,v1 worker=v1");
  });

  it("rolls back only once, even if the old version fails too", () => {
    const rollsBack = { deploy: { update_config: { failure_action: "rollback" } } };
    const stack = live(app(1, rollsBack, rollsBack));
    stack.deploy(app(2, rollsBack, rollsBack));
    expect(stack.crash("web").crash("worker").finish().state).to.equal("web=v1 worker=v1");
    expect(stack.outcomes).to.equal("succeeded failed returned");
  });

  describe("of a service that has already rolled itself back", () => {
    const update_config = { order: "start-first", failure_action: "rollback" };
    const rollsBack = { deploy: { replicas: 2, update_config } };

    function failBeforeServing(): Stack {
      const stack = live(app(1, rollsBack));
      stack.startsTasks = false;
      stack.deploy({ ...app(1), web: app(2, rollsBack)["web"] ?? {} });
      const newest = stack.view.tasksOfService(stack.named("web").id).at(-1);
      stack.report(must(newest, "a new task").id, { state: "failed", error: "unhealthy" });
      stack.startsTasks = true;
      stack.converge();
      return stack.finish();
    }

    it("does not take its old tasks' requests for those of the new version", () => {
      const stack = failBeforeServing();
      expect(stack.state).to.equal("web=v1,v1 worker=v1");
      expect(stack.row("web")).to.deep.equal({ service: "s_web", action: "returned" });
    });

    it("is one problem, which ends when the user settles on the old version", () => {
      const stack = failBeforeServing();
      const listProblems = () => [
        ...stack.view.stacks.list().flatMap(findDeploymentProblems),
        ...findPastFailures(stack.view, stack.named("web"), stack.now),
      ];
      expect(listProblems()).to.have.length(1);
      stack.rollBack();
      expect(listProblems()).to.deep.equal([]);
    });
  });

  it("keeps what was changed by hand before it, and a scale during it", () => {
    const stack = live();
    stack.scale("worker", 2);
    stack.label("web");
    stack.deploy(app(2));
    stack.scale("web", 3);
    expect(stack.crash("web").finish().state).to.equal("web=v1,v1,v1 worker=v1,v1");
    const { Labels, Mode } = serviceSpecToEngine(stack.named("web").spec, false);
    expect([Labels?.["team"], Mode?.Replicated?.Replicas]).to.deep.equal(["a", 3]);
  });

  it("leaves a service whose new version was replaced by hand, and its update", () => {
    const stack = live();
    stack.deploy(app(2));
    stack.editProgram("web", { Args: ["run", "v3"] });
    expect(stack.crash("worker").finish().state).to.equal("web=v3 worker=v1");
    expect(stack.undo("web")).to.include("by hand");
    expect(stack.named("web").updateStatus?.state).to.equal("completed");
  });

  it("keeps a scale from while its change was held, and runs no migration", () => {
    const stack = live(shop(1));
    stack.deploy(shop(2));
    stack.scale("web", 2);
    stack.end("migrate", "complete");
    expect(stack.crash("web").finish().state).to.equal("migrate= web=v1,v1");
    expect(stack.undo("migrate")).to.equal("ran");
  });

  it("cancels what waits for a failed migration, and retries with the same file", () => {
    const stack = live(shop(1)).fail(shop(2), "migrate");
    expect([stack.state, stack.named("web").held]).to.deep.equal(["migrate= web=v1", undefined]);
    expect(stack.release(shop(2)).state).to.equal("migrate= web=v2");
    expect(stack.outcomes).to.equal("succeeded failed returned succeeded");
  });

  it("lets a job that it added finish", () => {
    const stack = live().fail(
      { ...app(2), ...shop(2), worker: program(2, { ports: ["81:80"] }) },
      "worker",
    );
    expect(stack.state).to.equal("migrate=v2 web=v1 worker=v1");
    stack.end("migrate", "complete");
    expect(stack.state).to.equal("web=v1 worker=v1");
  });

  it("removes a service and a network only once it has succeeded", () => {
    const file = { ...app(1, { networks: ["back"] }), cache: program(1) };
    const stack = new Stack().release(file, { networks: { back: {} } });
    const cache = stack.running("cache");
    expect(stack.fail(app(2)).state).to.equal("cache=v1 web=v1 worker=v1");
    expect(stack.running("cache")).to.deep.equal(cache);
    expect(stack.release(app(2)).state).to.equal("web=v2 worker=v2");
  });

  it("gives a renamed service its port back, but not a volume that was written", () => {
    const rename = (web: object) =>
      live(app(1, web)).fail(
        { site: program(2, { ...PUBLISHED, ...NO_RESTART, ...web }), worker: program(2) },
        "site",
      ).state;
    expect(rename({})).to.equal("web=v1 worker=v1");
    expect(rename(DATA)).to.equal("site= worker=v1");
  });

  it("goes back past a deployment that it superseded", () => {
    const stack = live();
    stack.deploy(app(2));
    expect(stack.fail({ ...app(2), worker: program(3) }).state).to.equal("web=v1 worker=v1");
    expect(stack.outcomes).to.equal("succeeded superseded failed returned");
    expect(stack.revisions.at(-1)?.note).to.equal("returned to 1");
  });

  it("ends at a deadline if a change can never be released", () => {
    const db = program(1, { deploy: { replicas: 0 } });
    const stack = live({ db, web: program(1) });
    stack.deploy({ db, web: program(2, { depends_on: { db: { condition: "service_healthy" } } }) });
    expect(stack.decide(superviseDeployments).again).to.equal(
      stack.now + DEPLOYMENT_BLOCKED_MS_MAX,
    );
    expect(stack.finish().finish().outcomes).to.equal("succeeded failed returned");
  });

  it("is not caused by a service that it did not change", () => {
    const stack = live(app(1, {}, NO_RESTART));
    stack.fail({ ...app(1, {}, NO_RESTART), web: program(2, PUBLISHED) }, "worker");
    expect(stack.outcomes).to.equal("succeeded succeeded");
  });

  it("removes nothing if it is the first, and the same file retries", () => {
    const stack = new Stack().fail(app(1, {}, NO_RESTART), "worker");
    expect([stack.outcomes, stack.state]).to.deep.equal(["failed", "web=v1 worker="]);
    expect(stack.release(app(1, {}, NO_RESTART)).outcomes).to.equal("failed succeeded");
    expect(stack.deploy(app(1, {}, NO_RESTART)).command).to.equal(undefined);
    expect(() => stack.rollBack()).to.throw("no previous revision that worked");
  });

  it("succeeds if it was left in place and completes later", () => {
    const stack = live(app(1, NOWHERE)).finish();
    expect(stack.outcomes).to.equal("failed");
    stack.join("none");
    expect(stack.finish().outcomes).to.equal("succeeded");
  });

  it("stays with failure_action: pause, and the same file starts a new trial", () => {
    const stack = live().fail(app(2, {}, PAUSES), "worker");
    expect([stack.outcomes, stack.state]).to.deep.equal(["succeeded failed", "web=v2 worker=v2"]);
    const [problem] = findServiceProblems(stack.view, stack.named("worker"), stack.now);
    expect(problem?.remedy).to.match(/skein stack deploy s, .*skein stack rollback s$/);
    stack.deploy(app(2, {}, PAUSES));
    expect(stack.named("worker").trial?.since).to.equal(stack.now);
    expect(stack.finish().outcomes).to.equal("succeeded failed succeeded");
  });
});

describe("a failed service", () => {
  const domain = { deploy: { labels: { "skein.domain": "a.example:80" } } };
  const STAYS: readonly [string, object, object][] = [
    ["may have written to s_data", DATA, DATA],
    ["may have written to /srv", {}, { volumes: ["/srv:/srv"] }],
    ["revive the replaced secret old", { secrets: ["old"] }, { secrets: ["new"] }],
    ["open port 81", { ports: ["81:80"] }, { ports: ["127.0.0.1:81:80"] }],
    ["open port 82", { ports: ["80:80", "82:82"] }, {}],
    [
      "protection skein.domain ends",
      { deploy: { replicas: 1 }, ports: ["81:80"] },
      { ...domain, ports: ["81:80"] },
    ],
  ];
  for (const [reason, before, after] of STAYS) {
    it(`stays, until a rollback: ${reason}`, () => {
      const stack = live(app(0, before)).release(app(1, before));
      const { spec } = stack.named("web");
      expect(stack.fail(app(2, after)).state).to.equal("web=v2 worker=v1");
      expect(stack.named("web").updateStatus?.state).to.equal("paused");
      expect(stack.view.stacks.list().flatMap(findDeploymentProblems)[0]?.problem).to.include(
        reason,
      );

      stack.scale("worker", 2);
      stack.rollBack();
      expect(stack.finish().state).to.equal("web=v1 worker=v1,v1");
      expect(stack.named("web").spec).to.deep.equal(spec);
      expect(stack.view.stacks.list().flatMap(findDeploymentProblems)).to.deep.equal([]);
    });
  }

  const GOES_BACK: readonly [string, object, object][] = [
    ["its volume is read-only", {}, { volumes: ["data:/data:ro"] }],
    ["it only dropped a secret", { secrets: ["old"] }, {}],
    ["its port only moved", { ports: ["80:80"] }, { ports: ["80:81"] }],
  ];
  for (const [title, before, after] of GOES_BACK) {
    it(`goes back if ${title}`, () => {
      expect(live(app(1, before)).fail(app(2, after)).state).to.equal("web=v1 worker=v1");
    });
  }

  it("goes back if its new version never started", () => {
    const stack = live(app(1, DATA)).release(app(2, { ...DATA, ...NOWHERE }));
    expect(stack.finish().undo("web")).to.equal("returned");
    expect(stack.versions("web")).to.equal("v1");
  });

  it("goes back if it has changed no file in its volumes", () => {
    const stack = live(app(1, DATA));
    stack.isUntouched = true;
    stack.deploy(app(2, DATA));
    expect(stack.crash("web").pass(0.5).state).to.equal("web=v1 worker=v1");
  });

  it("stays if it has changed one, and says whether the site is down", () => {
    const stack = live(app(1, DATA)).watchSite((state) => state.includes("web=v1"));
    expect(stack.fail(app(2, DATA)).state).to.equal("web=v2 worker=v1");
    expect([stack.row("web")?.hasWritten, stack.failed?.site?.state]).to.deep.equal([
      true,
      "fails",
    ]);
  });

  it("stays with its volume and the services that came with it, without a task history", () => {
    const stack = new Stack(1).release(app(1, DATA));
    stack.fail({ ...app(2, DATA), cache: program(2) }, "web");
    expect(stack.state).to.equal("cache=v2 web=v2 worker=v1");
    stack.fail(app(3, DATA)).rollBack();
    expect(stack.finish().state).to.equal("web=v1 worker=v1");
  });

  it("stays alone if its old port was taken", () => {
    const stack = live(app(1, { ports: ["80:80"] }));
    const { ports } = stack.named("web");
    stack.deploy(app(2, { ports: ["81:80"] }));
    stack.create("s_other", { ports });
    expect(stack.crash("web").finish().state).to.equal("other=sleep web=v2 worker=v1");
    expect(stack.undo("web")).to.include("already in use");
  });
});

describe("a sound service beside a failed worker", () => {
  const db = (version: number) => ({ db: program(version, DATA) });
  const needsWorker = { depends_on: { worker: { condition: "service_healthy" } } };
  const zero = { deploy: { replicas: 0 } };
  const firstWeb = { deploy: { update_config: { order: "start-first" } } };

  // The services at each version, what runs in the end, and what the rollback says of web.
  const CASES: readonly [string, (version: number) => Services, string, string][] = [
    ["its old tasks still run", (v) => app(v, firstWeb), "web=v1 worker=v1", "returned"],
    ["its old task is gone", (v) => app(v), "web=v2 worker=v1", "no longer runs"],
    [
      "a database stays",
      (v) => ({ ...app(v, firstWeb), ...db(v) }),
      "db=v2 web=v2 worker=v1",
      "deployed with s_db",
    ],
    [
      "a database was added",
      (v) => ({ ...app(v, firstWeb), ...(v > 1 && db(v)) }),
      "db=v2 web=v2 worker=v1",
      "deployed with s_db",
    ],
    [
      "a cache was added",
      (v) => ({ ...app(v, firstWeb), ...(v > 1 && { cache: program(v) }) }),
      "web=v1 worker=v1",
      "returned",
    ],
    [
      "it waits for the worker",
      (v) => ({ ...app(v, needsWorker), ...db(v) }),
      "db=v2 web=v1 worker=v1",
      "returned",
    ],
    [
      "it was renamed",
      (v) => ({ [v > 1 ? "web" : "old"]: program(v, PUBLISHED), worker: program(v) }),
      "web=v2 worker=v1",
      "s_old no longer runs",
    ],
    [
      "both were scaled to 0",
      (v) => (v > 1 ? app(v) : app(v, zero, zero)),
      "web=v2 worker=v2",
      "scaled to 0",
    ],
  ];
  for (const [title, describeStack, state, reason] of CASES) {
    it(`ends as ${state} if ${title}, also after a bare rollback`, () => {
      const stack = live(describeStack(1)).fail(describeStack(2), "worker");
      expect(stack.state).to.equal(state);
      expect(stack.undo("web")).to.include(reason);

      const { warnings, command } = stack.rollBack();
      expect(stack.finish().state).to.equal(state);
      if (reason === "returned" && !state.includes("v2")) return;
      expect(warnings.join()).to.match(/skein stack rollback --to \d s/);
      expect(command).to.equal(undefined);
    });
  }

  it("stays if its old tasks fail more than its new ones", () => {
    const stack = live(app(1, firstWeb));
    stack.deploy(app(2, firstWeb));
    const { id: serviceId, trial } = stack.named("web");
    const sound = { requests: 2, failures: 0 };
    const evidence = { new: sound, old: { requests: 2, failures: 2 }, alone: sound };
    stack.apply({
      kind: "report-trial",
      serviceId,
      trial: { since: must(trial, "a trial").since, evidence },
    });
    expect(stack.crash("worker").finish().state).to.equal("web=v2 worker=v1");
  });

  it("stays if the worker crashed before the deployment too", () => {
    const stack = live(app(1, firstWeb)).crash("worker").crash("worker");
    expect(stack.fail(app(2, firstWeb), "worker").state).to.equal("web=v2 worker=v1");
    expect(stack.undo("web")).to.include("failed before this deployment too");
  });

  it("waits for a running migration, which keeps its spec", () => {
    const describeStack = (v: number) => ({ ...shop(v), worker: program(v) });
    const stack = live(describeStack(1)).fail(describeStack(2), "worker");
    stack.end("migrate", "complete");
    expect(stack.finish().state).to.equal("migrate= web=v2 worker=v1");
    expect(stack.row("migrate")).to.include({ isJob: true, hasServed: true, isKept: true });
    expect(stack.named("migrate").job?.restored).to.equal(undefined);
  });

  it("goes back with --to", () => {
    const stack = live().fail(app(2), "worker");
    stack.rollBack(1);
    expect(stack.finish().state).to.equal("web=v1 worker=v1");
  });

  it("goes back too if it fails later in its trial", () => {
    const stack = live();
    stack.deploy(app(2));
    expect(stack.crash("worker").crash("web").finish().state).to.equal("web=v1 worker=v1");
    expect(stack.outcomes).to.equal("succeeded failed returned");
  });

  it("is the version that the next failed deployment goes back to", () => {
    const stack = live().fail(app(2), "worker");
    expect(stack.fail(app(3)).state).to.equal("web=v2 worker=v1");
  });
});

describe("the site", () => {
  const isOld = (state: string) => state.includes("web=v1");
  const isNew = (state: string) => state.includes("web=v2");
  const behindProxy = (version: number, web: object = {}): Services => ({
    proxy: program(1, { ...PUBLISHED, depends_on: ["web"] }),
    web: program(version, web),
    worker: program(version),
  });
  const withMonitor = (config: object) => ({ deploy: { update_config: config } });

  // The next file, when the site answers, and then the outcomes, what runs, and the site's state.
  const CASES: readonly [string, Services, Stack["answers"], string][] = [
    ["passes a good version", behindProxy(2), () => true, "succeeded: web=v2 worker=v2 answers"],
    ["fails a broken one", behindProxy(2), isOld, "failed returned: web=v1 worker=v1 answers"],
    [
      "does not go forward to a version that was no better",
      behindProxy(2),
      () => false,
      "failed returned: web=v1 worker=v1 fails",
    ],
    [
      "leaves a broken one in place with failure_action: pause",
      behindProxy(2, withMonitor({ failure_action: "pause" })),
      isOld,
      "failed: web=v2 worker=v2 fails",
    ],
    [
      "decides nothing with monitor: 0s",
      behindProxy(2, withMonitor({ monitor: "0s" })),
      isOld,
      "succeeded: web=v2 worker=v2 fails",
    ],
  ];
  for (const [title, services, answers, expected] of CASES) {
    it(title, () => {
      const stack = live(behindProxy(1)).watchSite(answers).release(services);
      const { site } = stack.revisions[1] ?? {};
      expect(`${stack.outcomes}: ${stack.state} ${site?.state}`).to.equal(
        `succeeded ${expected.replace(":", ": proxy=v1")}`,
      );
    });
  }

  it("is asked only a few times, and delays a good version by no more than a second", () => {
    const stack = live().watchSite(() => true);
    stack.deploy(app(2));
    expect(stack.pass(21).outcomes).to.equal("succeeded succeeded");
    expect(stack.probes).to.be.within(1, 4);
  });

  it("may take half the trial to warm up", () => {
    const stack = live();
    const warmAt = stack.now + 10_000;
    stack.watchSite(() => stack.now > warmAt).release(app(2));
    expect(stack.outcomes).to.equal("succeeded succeeded");
  });

  it("is excused while an unchanged service is down", () => {
    const describeStack = (version: number) => ({ ...app(version), db: program(1, NO_RESTART) });
    const stack = live(describeStack(1)).watchSite((state) => state.includes("db=v1"));
    stack.deploy(describeStack(2));
    expect(stack.pass(5).crash("db").finish().outcomes).to.equal("succeeded succeeded");
    expect(stack.revisions[1]?.site?.seen).to.include("s_db went down");
  });

  it("takes the worker back too if a crash behind the proxy breaks it", () => {
    const stack = live(behindProxy(1)).watchSite(isOld);
    stack.deploy(behindProxy(2));
    expect(stack.crash("web").pass(1.5).state).to.equal("proxy=v1 web=v1 worker=v1");
  });

  it("does not start a crashed version again while it waits for evidence", () => {
    const stack = live(behindProxy(1)).watchSite(isOld);
    stack.deploy(behindProxy(2));
    const { id, taskIndex } = stack.named("web");
    stack.crash("web").pass(5);
    const attempts = stack.view.tasksOfService(id).filter((task) => task.taskIndex === taskIndex);
    expect(attempts).to.have.length(1);
  });

  it("takes back a service that was kept, if it fails once that has finished its update", () => {
    const describeStack = (version: number) => ({
      ...app(version, START_FIRST),
      db: program(version),
    });
    const stack = live(describeStack(1)).watchSite(isOld);
    stack.deploy(describeStack(2));
    expect(stack.crash("worker").pass(2).undo("web")).to.include("deployed with s_db");
    expect(stack.finish().state).to.equal("db=v1 web=v1,v1,v1 worker=v1");
    expect(stack.outcomes).to.equal("succeeded failed returned");
  });

  it("sends the stack forward again, once, if the old version no longer works", () => {
    const stack = live().watchSite(isNew);
    stack.deploy(app(2));
    expect(stack.pass(10).crash("web").state).to.equal("web=v1 worker=v1");
    expect(stack.pass(25).state).to.equal("web=v2 worker=v2");

    expect(stack.crash("web").finish().state).to.equal("web=v2 worker=v2");
    expect(stack.outcomes).to.equal("succeeded failed returned failed");
    expect(stack.failed?.failure?.wentForward).to.equal(true);
    expect(stack.rollBack().command).to.equal(undefined);
  });

  it("is reported without making a concurrent deployment fail", () => {
    const stack = live().watchSite(() => true);
    stack.deploy(app(2));
    const { id: stackId, name, version } = must(stack.view.stacks.list()[0], "the stack");
    const write = { kind: "write-stack", stackId, name, version, steps: [] } as const;
    const revision = { note: "", compose: "{}", files: [] };
    expect(stack.pass(5).view.stacks.list()[0]?.version).to.be.above(version);
    expect([1, 2].map(() => stack.try({ ...write, revision }).ok)).to.deep.equal([true, false]);
  });
});

describe("a rollback", () => {
  it("does not go back again after an automatic one, however often deployments fail", () => {
    const stack = live(app(0)).release(app(1));
    for (let release = 2; release < 9; release += 1) stack.fail(app(release));
    stack.scale("web", 2);
    expect(stack.rollBack().warnings.join()).to.include("is already back");
    expect(stack.finish().state).to.equal("web=v1,v1 worker=v1");
  });

  it("skips failed revisions, also the second time", () => {
    const stack = live()
      .fail(app(2, {}, PAUSES), "worker")
      .fail(app(3, {}, PAUSES), "worker");
    for (const time of ["first", "second"]) {
      stack.rollBack();
      expect(stack.finish().state, time).to.equal("web=v1 worker=v1");
    }
  });
});
