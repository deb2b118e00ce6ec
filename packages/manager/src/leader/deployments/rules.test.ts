/** Each rule of an automatic rollback, on the real planner, store and controllers. */
import { must } from "@skein/common/assert";
import { secretId } from "@skein/common/ids";
import { expect } from "chai";
import {
  AFTER_MIGRATION,
  program,
  type Services,
  shop,
} from "../../api/stack/small-stack.testing.ts";
import { app, DATA, PAUSES, PUBLISHED, Stack } from "../../api/stack/watched-stack.testing.ts";
import type { Command } from "../../store/command.ts";
import { readFacts } from "./facts.ts";
import { observeDeployment } from "./observe.ts";
import { decideRollback, RULES } from "./rules.ts";
import { observeSuperseded } from "./superseded.ts";

const FIRST = { deploy: { update_config: { order: "start-first" } } };
const ZERO = { deploy: { replicas: 0 } };
const PASSWORD = { "skein.protocol": "http", "skein.http.basic-auth": "new" };

class JudgedStack extends Stack {
  /** The rule that first decided about each service, by its key. */
  readonly rules = new Map<string, string>();

  override apply(command: Command): void {
    if (command.kind === "end-release" && command.failure?.undo) {
      const stack = must(this.view.stacks.get(command.stackId), "the stack");
      const last = must(observeDeployment(this.context, stack), "a deployment");
      const state = command.superseded ? must(observeSuperseded(last), "the earlier one") : last;
      for (const { change, rule } of decideRollback(readFacts(state, command.failure))) {
        const key = change.name.slice(2);
        this.rules.set(key, this.rules.get(key) ?? rule.name);
      }
    }
    super.apply(command);
  }
}

interface Scenario {
  readonly rule: string;
  readonly title: string;
  /** The two files. */
  readonly from: Services;
  readonly to: Services;
  /** What happens during the deployment. By default, the service crashes. */
  readonly act?: (stack: Stack) => unknown;
  /** The service that the rule decides about. By default, `web`. */
  readonly key?: string;
  /** What runs in the end. */
  readonly state: string;
  /** A part of the stored result: "rolled back", or "kept: " or "blocked: " and the reason. */
  readonly result: string;
  readonly update?: "paused" | "completed";
}

const crashWorker = (stack: Stack): Stack => stack.crash("worker");
const withDatabase = (version: number, web: object): Services => ({
  ...app(version, web),
  db: program(version, DATA),
});
const withMigration = (version: number, web: object = {}): Services => ({
  ...shop(version, web),
  worker: program(version),
});

const SCENARIOS: readonly Scenario[] = [
  {
    rule: "never-started",
    title: "a renamed service waits for a migration that fails",
    from: {
      migrate: must(shop(1)["migrate"], "a job"),
      old: program(1, { ...PUBLISHED, depends_on: AFTER_MIGRATION }),
    },
    to: shop(2, PUBLISHED),
    act: (stack) => stack.crash("migrate"),
    state: "migrate= old=v1",
    result: "rolled back",
  },
  {
    rule: "held-with-kept",
    title: "a worker fails while the migration runs",
    from: withMigration(1),
    to: withMigration(2),
    act: (stack) => crashWorker(stack).end("migrate", "complete"),
    state: "migrate= web=v2 worker=v1",
    result: "kept: the job s_migrate had not ended yet",
  },
  {
    rule: "held",
    title: "the migration fails",
    from: shop(1),
    to: shop(2),
    act: (stack) => stack.crash("migrate"),
    state: "migrate= web=v1",
    result: "rolled back",
  },
  {
    rule: "replaced-by-hand",
    title: "a user gives it another program",
    from: app(1),
    to: app(2),
    act: (stack) => {
      stack.editProgram("web", { Args: ["run", "v3"] });
      crashWorker(stack);
    },
    state: "web=v3 worker=v1",
    result: "blocked: it was updated by hand",
    update: "completed",
  },
  {
    rule: "already-back",
    title: "a user rolls it back",
    from: app(1),
    to: app(2),
    act: (stack) => {
      stack.edit("web", (spec) => spec, "previous");
      crashWorker(stack);
    },
    state: "web=v1 worker=v1",
    result: "rolled back",
  },
  {
    rule: "scaled-up",
    title: "another service fails",
    from: app(1, ZERO),
    to: app(2),
    act: crashWorker,
    state: "web=v2 worker=v1",
    result: "kept: its old version was scaled to 0",
    update: "completed",
  },
  {
    rule: "scaled-up-failing",
    title: "it crashes",
    from: app(1, ZERO),
    to: app(2),
    state: "web=v2 worker=v1",
    result: "kept: its old version was scaled to 0",
    update: "paused",
  },
  {
    rule: "unproven",
    title: "its only old task has stopped",
    from: app(1),
    to: app(2),
    act: crashWorker,
    state: "web=v2 worker=v1",
    result: "kept: it has not failed, and its old version no longer runs",
    update: "completed",
  },
  {
    rule: "risky-needs-failed",
    title: "it depends on the worker, and a database is kept",
    from: withDatabase(1, { ...FIRST, depends_on: ["worker"] }),
    to: withDatabase(2, { ...FIRST, depends_on: ["worker"] }),
    act: crashWorker,
    state: "db=v2 web=v1,v2 worker=v1",
    result: "kept: it was deployed with s_db, which stays; its update is paused",
    update: "paused",
  },
  {
    rule: "risky",
    title: "a database is kept",
    from: withDatabase(1, FIRST),
    to: withDatabase(2, FIRST),
    act: crashWorker,
    state: "db=v2 web=v2 worker=v1",
    result: "kept: it was deployed with s_db",
    update: "completed",
  },
  {
    rule: "risky",
    title: "it has replaced a secret",
    from: app(1, { ...FIRST, secrets: ["old"] }),
    to: app(2, { ...FIRST, secrets: ["new"] }),
    act: crashWorker,
    state: "web=v2 worker=v1",
    result: "kept: going back would revive the replaced secret old",
  },
  {
    rule: "needed-by-next",
    title: "it crashes with the site, and the next file has the same version of it",
    from: withMigration(1, PUBLISHED),
    to: withMigration(2, PUBLISHED),
    act: (stack) => {
      stack.end("migrate", "complete");
      stack.deploy({ ...shop(3, PUBLISHED), worker: program(2) });
      stack.crash("web").end("migrate", "complete");
    },
    key: "worker",
    state: "migrate= web=v3 worker=v2",
    result: "blocked: the next deployment needs it",
  },
  {
    rule: "pauses-on-failure",
    title: "it has paused, and then another service fails",
    from: app(1),
    to: app(2, PAUSES),
    act: (stack) => crashWorker(stack.crash("web")),
    state: "web=v2 worker=v1",
    result: "blocked: its failure_action is pause",
    update: "paused",
  },
  {
    rule: "written",
    title: "it has a writable volume",
    from: app(1, DATA),
    to: app(2, DATA),
    state: "web=v2 worker=v1",
    result: "blocked: its new version may have written to s_data",
    update: "paused",
  },
  {
    rule: "unsafe",
    title: "it has replaced a secret",
    from: app(1, { secrets: ["old"] }),
    to: app(2, { secrets: ["new"] }),
    state: "web=v2 worker=v1",
    result: "blocked: going back would revive the replaced secret old",
  },
  {
    rule: "unsafe",
    title: "it has got a password",
    from: app(1),
    to: app(2, { deploy: { labels: PASSWORD } }),
    state: "web=v2 worker=v1",
    result: "blocked: if it goes back, protection skein.http.basic-auth ends",
  },
  {
    rule: "unsafe",
    title: "it has replaced its password",
    from: app(1, { deploy: { labels: { ...PASSWORD, "skein.http.basic-auth": "old" } } }),
    to: app(2, { deploy: { labels: PASSWORD } }),
    state: "web=v2 worker=v1",
    result: "blocked: going back would revive the replaced secret old",
  },
  {
    rule: "unsafe",
    title: "it has closed a port",
    from: app(1, { ports: ["80:80", "82:82"] }),
    to: app(2),
    state: "web=v2 worker=v1",
    result: "blocked: going back would open port 82",
  },
  {
    rule: "unsafe",
    title: "a secret of its old version was deleted",
    from: app(1, { secrets: ["old"] }),
    to: app(2),
    act: (stack) => {
      stack.apply({ kind: "remove-secret", secretId: secretId("old") });
      stack.crash("web");
    },
    state: "web=v2 worker=v1",
    result: "blocked: secret old no longer exists",
  },
  {
    rule: "needed-by-kept",
    title: "it came with a failed service that was scaled to 0",
    from: app(1, ZERO),
    to: { ...app(2), cache: program(2) },
    act: (stack) => stack.crash("web"),
    key: "cache",
    state: "cache=v2 web=v2 worker=v1",
    result: "kept: the new version of s_web may need it",
  },
  {
    rule: "needed-by-blocked",
    title: "it came with a failed service that has a volume",
    from: app(1, DATA),
    to: { ...app(2, DATA), cache: program(2) },
    act: (stack) => stack.crash("web"),
    key: "cache",
    state: "cache=v2 web=v2 worker=v1",
    result: "blocked: the new version of s_web may need it",
  },
  {
    rule: "any-other",
    title: "it crashes",
    from: app(1),
    to: app(2),
    state: "web=v1 worker=v1",
    result: "rolled back",
  },
  {
    rule: "any-other",
    title: "it works, but its old task still runs",
    from: app(1, FIRST),
    to: app(2, FIRST),
    act: crashWorker,
    state: "web=v1 worker=v1",
    result: "rolled back",
  },
];

function describeResult(stack: Stack, key: string): string {
  const { action, reason, isKept } = must(stack.row(key), `a result for ${key}`);
  if (action !== "stayed") return "rolled back";
  return `${isKept ? "kept" : "blocked"}: ${reason}`;
}

describe("the rules of an automatic rollback", () => {
  it("each have a scenario, in their order", () => {
    const tested = new Set(SCENARIOS.map(({ rule }) => rule));
    expect([...tested]).to.deep.equal(RULES.map(({ name }) => name));
  });

  for (const { rule, title, from, to, act, key = "web", ...expected } of SCENARIOS) {
    it(`${rule}: ${title}`, () => {
      const stack = new JudgedStack().release(from);
      stack.deploy(to);
      if (act) act(stack);
      else stack.crash(key);

      expect(stack.finish().rules.get(key)).to.equal(rule);
      expect(stack.state).to.equal(expected.state);
      expect(describeResult(stack, key)).to.include(expected.result);
      if (expected.update) expect(stack.named(key).updateStatus?.state).to.equal(expected.update);
    });
  }
});
