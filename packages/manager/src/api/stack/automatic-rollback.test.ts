/** The outcome of a release on servers, and the return of a failed one. */
import { must } from "@skein/common/assert";
import { secretId } from "@skein/common/ids";
import { expect } from "chai";
import { superviseDeployments } from "../../leader/deployments/controller.ts";
import { DEPLOYMENT_BLOCKED_MS_MAX } from "../../limits.ts";
import { serviceSpecToEngine } from "../engine/service.ts";
import { buildServiceUpdate, createNameResolvers } from "../services.ts";
import { findReturnProblems } from "../status/release-problems.ts";
import { findServiceProblems } from "../status/service-problems.ts";
import { program, type Services, SmallStack, shop } from "./small-stack.testing.ts";

const START_FIRST = { deploy: { replicas: 3, update_config: { order: "start-first" } } };
const PAUSES = { deploy: { update_config: { failure_action: "pause" } } };
const NO_RESTART = { restart: "no" };
const DATA = { volumes: ["data:/data"] };
const NOWHERE = { deploy: { placement: { constraints: ["node.hostname==none"] } } };

function app(release: number, web: object = {}, worker: object = {}): Services {
  return { web: program(release, web), worker: program(release, worker) };
}

class Stack extends SmallStack {
  constructor(historyLimit?: number, version?: number) {
    super(historyLimit, version);
    for (const name of ["old", "new"]) {
      const spec = { name, labels: {}, data: { key: "k", box: new Uint8Array(1) } };
      this.apply({ kind: "create-secret", secretId: secretId(name), spec });
    }
  }
  override deploy(services: Services, more: object = {}) {
    const secrets = { old: { external: true }, new: { external: true } };
    return super.deploy(services, { volumes: { data: {} }, secrets, ...more });
  }
  finish(): this {
    for (let minute = 0; minute < 3; minute += 1) this.wait();
    return this;
  }
  release(services: Services, more?: object): this {
    this.deploy(services, more);
    if ("migrate" in services) this.end("migrate", "complete");
    return this.finish();
  }
  /** Ends the service's newest task. */
  crash(key: string): this {
    const newest = this.running(key).toSorted((a, b) => b.taskIndex - a.taskIndex)[0];
    this.report(must(newest, key).id, { state: "failed", error: "exit 1" });
    this.converge();
    return this;
  }
  fail(services: Services, key = "worker"): this {
    this.deploy(services);
    return this.crash(key).finish();
  }
  edit(key: string, fields: object): void {
    const service = this.named(key);
    const write = buildServiceUpdate(service, {
      body: { ...serviceSpecToEngine(service.spec, false), ...fields },
      version: service.version,
      rollback: undefined,
      defaultDirectory: "/",
      names: createNameResolvers(this.view),
    });
    this.apply(write.ok ? write.value.command : expect.fail(write.error.message));
    this.converge();
  }
  scale(key: string, Replicas: number): void {
    this.edit(key, { Mode: { Replicated: { Replicas } } });
  }
  label(key: string): void {
    this.edit(key, { Labels: { ...this.named(key).spec.labels, team: "a" } });
  }
  /** "web=v1 worker=v2" */
  get state(): string {
    const keys = this.view.services.list().map(({ spec }) => spec.name.slice(2));
    return keys
      .sort()
      .map((key) => `${key}=${this.versions(key)}`)
      .join(" ");
  }
  get outcomes(): string {
    return this.revisions.map(({ outcome }) => outcome).join(" ");
  }
  undo(key: string): string | undefined {
    const { undo } = this.revisions.findLast(({ failure }) => failure)?.failure ?? {};
    const row = undo?.find(({ service }) => service === `s_${key}`);
    return row?.reason ?? row?.action;
  }
}

function live(services = app(1)): Stack {
  return new Stack().release(services);
}

describe("a failed release", () => {
  it("returns every changed service at once, also under a new leader", () => {
    const stack = live();
    stack.deploy(app(2));
    stack.changeLeader();
    expect(stack.crash("worker").state).to.equal("web=v1 worker=v1");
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

  it("returns a start-first service without a gap", () => {
    const stack = live(app(1, START_FIRST));
    stack.release({ ...app(2, START_FIRST), extra: program(2, NOWHERE) });
    stack.advance(DEPLOYMENT_BLOCKED_MS_MAX);
    stack.settle();
    expect(stack.outcomes).to.equal("succeeded failed returned");
    expect(stack.running("web").filter(({ desired }) => desired === "running")).to.have.length(3);
    expect(stack.finish().state).to.equal("web=v1,v1,v1 worker=v1");
  });

  it("returns only once, even if the old version fails too", () => {
    const rollsBack = { deploy: { update_config: { failure_action: "rollback" } } };
    const stack = live(app(1, rollsBack, rollsBack));
    stack.deploy(app(2, rollsBack, rollsBack));
    expect(stack.crash("worker").crash("web").finish().state).to.equal("web=v1 worker=v1");
    expect(stack.outcomes).to.equal("succeeded failed returned");
  });

  it("keeps what was changed by hand before it, and a scale during it", () => {
    const stack = live();
    stack.scale("worker", 2);
    stack.label("web");
    stack.deploy(app(2));
    stack.scale("web", 3);
    expect(stack.crash("worker").finish().state).to.equal("web=v1,v1,v1 worker=v1,v1");
    const { Labels, Mode } = serviceSpecToEngine(stack.named("web").spec, false);
    expect([Labels?.["team"], Mode?.Replicated?.Replicas]).to.deep.equal(["a", 3]);
  });

  it("leaves a service that was updated by hand during it", () => {
    const stack = live();
    stack.deploy(app(2));
    stack.label("web");
    expect(stack.crash("worker").state).to.equal("web=v2 worker=v1");
    expect(stack.undo("web")).to.include("by hand");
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
    const stack = live().fail({ ...app(2), ...shop(2) });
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
      live(app(1, web)).fail({ site: program(2, web), worker: program(2) }).state;
    expect(rename({ ports: ["80:80"] })).to.equal("web=v1 worker=v1");
    expect(rename(DATA)).to.equal("site=v2 worker=v1");
  });

  it("goes back past a release that it superseded", () => {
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
    expect(stack.decide(superviseDeployments).again).to.equal(stack.now + DEPLOYMENT_BLOCKED_MS_MAX);
    expect(stack.finish().finish().outcomes).to.equal("succeeded failed returned");
  });

  it("is not caused by a service that it did not change", () => {
    const stack = live(app(1, {}, NO_RESTART));
    stack.fail({ ...app(1, {}, NO_RESTART), web: program(2) });
    expect(stack.outcomes).to.equal("succeeded succeeded");
  });

  it("removes nothing if it is the first, and the same file retries", () => {
    const stack = new Stack().fail(app(1, {}, NO_RESTART));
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
    const stack = live().fail(app(2, {}, PAUSES));
    expect([stack.outcomes, stack.state]).to.deep.equal(["succeeded failed", "web=v2 worker=v2"]);
    const [problem] = findServiceProblems(stack.view, stack.named("worker"), stack.now);
    expect(problem?.remedy).to.match(/skein stack deploy s, .*skein stack rollback s$/);
    stack.deploy(app(2, {}, PAUSES));
    expect(stack.named("worker").trial?.since).to.equal(stack.now);
    expect(stack.finish().outcomes).to.equal("succeeded failed succeeded");
  });

  it("stays until all managers are upgraded", () => {
    const stack = new Stack(5, 15).release(app(1)).fail(app(2));
    expect([stack.outcomes.trim(), stack.state]).to.deep.equal(["", "web=v2 worker=v2"]);
  });
});

describe("a service of a failed release", () => {
  const domain = { deploy: { labels: { "skein.domain": "a.example:80" } } };
  const STAYS: readonly [string, object, object][] = [
    ["may have written to s_data", DATA, DATA],
    ["may have written to /srv", {}, { volumes: ["/srv:/srv"] }],
    ["revive the replaced secret old", { secrets: ["old"] }, { secrets: ["new"] }],
    ["open port 81", { ports: ["81:80"] }, { ports: ["127.0.0.1:81:80"] }],
    ["open port 82", { ports: ["82:80"] }, {}],
    ["protection skein.domain ends", { deploy: { replicas: 1 } }, domain],
  ];
  for (const [reason, before, after] of STAYS) {
    it(`stays, until a rollback: ${reason}`, () => {
      const stack = live(app(0, before)).release(app(1, before));
      const { spec } = stack.named("web");
      expect(stack.fail(app(2, after)).state).to.equal("web=v2 worker=v1");
      expect(stack.named("web").updateStatus?.state).to.equal("paused");
      expect(stack.view.stacks.list().flatMap(findReturnProblems)[0]?.problem).to.include(reason);

      stack.scale("worker", 2);
      stack.rollBack();
      expect(stack.finish().state).to.equal("web=v1 worker=v1,v1");
      expect(stack.named("web").spec).to.deep.equal(spec);
      expect(stack.view.stacks.list().flatMap(findReturnProblems)).to.deep.equal([]);
    });
  }

  const RETURNS: readonly [string, object, object][] = [
    ["its volume is read-only", {}, { volumes: ["data:/data:ro"] }],
    ["its new version never started", DATA, { ...DATA, ...NOWHERE }],
    ["it only dropped a secret", { secrets: ["old"] }, {}],
    ["its port only moved", { ports: ["80:80"] }, { ports: ["80:81"] }],
  ];
  for (const [title, before, after] of RETURNS) {
    it(`returns if ${title}`, () => {
      expect(live(app(1, before)).fail(app(2, after)).state).to.equal("web=v1 worker=v1");
    });
  }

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
    expect(stack.crash("worker").state).to.equal("other=sleep web=v2 worker=v1");
    expect(stack.undo("web")).to.include("already in use");
  });
});

describe("a rollback", () => {
  it("does not go back again after a return, however often releases fail", () => {
    const stack = live(app(0)).release(app(1));
    for (let release = 2; release < 9; release += 1) stack.fail(app(release));
    stack.scale("web", 2);
    expect(stack.rollBack().warnings.join()).to.include("has already returned");
    expect(stack.finish().state).to.equal("web=v1,v1 worker=v1");
  });

  it("skips failed revisions, also the second time", () => {
    const stack = live()
      .fail(app(2, {}, PAUSES))
      .fail(app(3, {}, PAUSES));
    for (const time of ["first", "second"]) {
      stack.rollBack();
      expect(stack.finish().state, time).to.equal("web=v1 worker=v1");
    }
  });
});
