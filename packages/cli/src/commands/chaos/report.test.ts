import type { ApiService, ApiServiceSpec } from "@skein/common/api/objects";
import { expect } from "chai";
import { mergeWriteChecks, type WriteCheck } from "./comparison.ts";
import type { Tolerance, Trial } from "./outcome.ts";
import type { Fault } from "./plan.ts";
import {
  formatSummary,
  listWarnings,
  type ObservedRun,
  type Step,
  settleLosses,
  summarizeRun,
} from "./report.ts";
import { formatCells, formatStep } from "./rows.ts";
import { buildResponse, buildTrial, CRASH, parseReplicaTraffic, STRICT } from "./testing.ts";

const service = (Name: string, more: ApiServiceSpec = {}): ApiService =>
  ({ Spec: { Name, Mode: { Replicated: { Replicas: 1 } }, ...more } }) as ApiService;
const inject = (kind: Fault["kind"], name: string, traffic = ".....", hit = [name]): Step => {
  const tasks = hit.map((service) => ({ id: service, name: `${service}.1`, service, node: "w1" }));
  return buildTrial(traffic, { fault: { kind, service: name, target: "t", tasks } });
};
const skip = (kind: Fault["kind"], name: string): Step => ({
  fault: { kind, service: name },
  skip: { cause: "db.1 has data", remedy: "Move it." },
});

function observe(
  steps: Step[],
  more: Partial<ObservedRun> = {},
  baseline = buildResponse(200),
): ObservedRun {
  const ports = { pages: [{ service: "web", url: baseline.url, baseline }], leftOut: [] };
  return { services: [service("web")], ports, steps, tolerance: STRICT, ...more };
}

describe("the report of skein chaos", () => {
  it("passes only if a fault for the app was injected", () => {
    const leader = inject("kill-leader", "");
    const runs = [
      [skip("restart", "web"), leader],
      [skip("kill-leader", "")],
      [leader],
      [skip("restart", "db"), inject("restart", "web")],
    ];
    expect(runs.map((steps) => summarizeRun(observe(steps)).passed)).to.eql([
      false,
      false,
      true,
      true,
    ]);
  });

  it("says in a row what happened", () => {
    const describe = (step: Step, allowsCrashes = false) =>
      formatCells(step, { ...STRICT, allowsCrashes }).at(-1);
    const crashed = buildTrial("x.....", { exits: [CRASH] });
    expect(describe(buildTrial("....."))).to.equal("recovered");
    expect(describe(buildTrial("x....."))).to.equal("recovered after an outage");
    expect(describe(buildTrial("s........."))).to.equal("recovered after slow requests");
    expect(describe(crashed)).to.equal("crashed");
    expect(describe(crashed, true)).to.equal("recovered after a crash and an outage");
    expect(summarizeRun(observe([crashed])).counts).to.eql({ passed: 0, failed: 1, skipped: 0 });
  });

  it("passes only if every acknowledged write was found", () => {
    const kept = { ...mergeWriteChecks([]), acknowledged: 1200 };
    const cases: [Partial<WriteCheck>, boolean, string, string][] = [
      [{}, true, "recovered", "Lost none of 1,200 acknowledged writes."],
      [{ duplicated: ["a"] }, false, "duplicated 1 write", "Duplicated: 1."],
      [
        { lacking: [{ replica: "db.2", ids: ["a"] }] },
        false,
        "db.2 lacks 1 write",
        "db.2 lacks 1 of",
      ],
      [{ stale: [{ reads: 2 }] }, true, "recovered, but served 2 stale reads", "Stale reads: 2."],
      [{ unchecked: ["db.2"] }, true, "recovered", "Lost none"],
      [{ lost: ["a", "b"] }, false, "lost 2 writes", "Lost 2 of 1,200 acknowledged writes."],
      [{ acknowledged: 0 }, false, "data not checked", "no write was acknowledged"],
      [{ error: "the list failed" }, false, "data not checked", "because the list failed"],
    ];
    for (const [more, passed, result, line] of cases) {
      const trial = buildTrial(".....", { writes: { ...kept, ...more } });
      expect(summarizeRun(observe([trial])).passed).to.equal(passed);
      expect(formatCells(trial, STRICT).at(-1)).to.equal(result);
      expect(formatSummary(observe([trial])).at(-2)).to.include(line);
    }
  });

  it("blames no fault for an ID that arrived, but counts the read that lacked it", () => {
    const reads = [{ replica: "web.1", startedAt: 0, endedAt: 1, missing: ["a"] }];
    const lose = (...lost: string[]) =>
      buildTrial(".....", { reads, writes: { ...mergeWriteChecks([]), acknowledged: 9, lost } });
    const steps = settleLosses([lose("a", "b"), lose("c"), lose("a")], ["a", "c"]);
    expect(steps.map((step) => formatCells(step, STRICT).at(-1))).to.eql([
      "recovered, but served 1 stale read",
      "lost 1 write",
      "lost 1 write",
    ]);
  });

  it("counts on the cut side only the writes that began and ended during the cut", () => {
    const traffic = parseReplicaTraffic({ "db.1": "cHcHc", "db.2": "....." });
    const trial = buildTrial("", { traffic, inForce: { from: 400, to: 2005 } });
    const lines = formatStep(trial, { faults: [trial.fault], tolerance: STRICT }, "");
    expect(lines).to.include("  Cut off: db.1 acknowledged 1 of 4 writes");
  });

  it("names the flag that changes a verdict", () => {
    const kept = { ...mergeWriteChecks([]), acknowledged: 1 };
    const discarded = [{ service: "web", task: "web.1", files: ["a.db"], databases: ["a.db"] }];
    const show = (more: Partial<Trial>, tolerance: Partial<Tolerance> = {}): string => {
      const trial = buildTrial(".....", more);
      const format = { tolerance: { ...STRICT, ...tolerance }, faults: [trial.fault] };
      return formatStep(trial, format, "again").join("\n");
    };

    const twice = { writes: { ...kept, duplicated: ["a"] } };
    expect(show(twice)).to.include("add --allow-duplicates\n  Repeat");
    expect(show(twice, { allowsDuplicates: true }))
      .to.include("but duplicated")
      .and.not.include("Repeat");
    expect(show({ discarded })).to.include("add --allow-discarded-databases\n  Repeat");
    expect(show({ discarded }, { allowsDiscardedDatabases: true })).not.to.include("Repeat");
    expect(show({ discarded, writes: kept }))
      .to.include("but discarded")
      .and.not.include("Repeat");

    const stale = { writes: { ...kept, stale: [{ replica: "db.1", reads: 2 }] } };
    expect(show(stale)).to.include("Stale reads: 2 from db.1").and.not.include("Repeat");
    expect(show(stale, { allowsStaleReads: false })).to.include("Repeat");
  });

  it("calls no run a plain pass that discarded files", () => {
    const discard = (path: string) =>
      buildTrial(".....", {
        discarded: [{ service: "web", task: "web.1", files: [path], databases: [] }],
      });
    const run = observe([discard("var/a.db"), buildTrial(".....")]);
    expect(formatSummary(run).at(-1)).to.include("1 passed, 1 recovered but discarded files, 0");
    expect(listWarnings("web", run).join()).to.include("data, add this to skein run: --update -v");
    expect(listWarnings("web", run).join()).to.include("web-data:./var");
    expect(listWarnings("web", observe([discard("a.db")])).join()).to.include(
      "write them to ./data",
    );
  });

  it("sums up the requests, and names what it left out", () => {
    const steps = [
      inject("kill-task", "web", "xx....."),
      inject("freeze-node", "cache", "x...."),
      skip("kill-task", "db"),
      skip("restart", "db"),
      inject("kill-node", "queue", "x....", ["queue", "web"]),
    ];
    const services = ["cache", "db", "queue", "web"].map((name) => service(name));
    const job = service("seed", { Mode: { ReplicatedJob: {} } });
    const pages = observe([]).ports?.pages ?? [];
    const ports = { pages, leftOut: [{ service: "cache", port: 53, cause: "it uses UDP" }] };

    expect(formatSummary(observe(steps, { services: [...services, job], ports }))).to.eql([
      "",
      "Not tested:",
      "  cache, port 53: it uses UDP. Add --check with a command that uses it.",
      "  db: skipped kill-task, restart, because db.1 has data. Move it.",
      "  db: the requests may not reach it. Add --check with a command that uses it.",
      "  queue: the requests may not reach it. Add --check with a command that uses it.",
      "  seed: jobs get no faults. Run it as a service to test it.",
      "4 of 17 requests failed. The longest outage lasted 510 ms.",
      "Data was not checked. To find lost writes, add --write and --list.",
      "3 passed, 0 failed, 2 skipped",
    ]);
  });

  it("counts a service as tested by the fault that its own would have repeated", () => {
    const standsFor = [{ kind: "kill-node", service: "web" }] as const;
    const summary = formatSummary(observe([{ ...inject("kill-node", "db"), standsFor }]));
    expect(summary.join("\n")).to.not.include("no fault for it");
    expect(summary).to.include("Node faults left out as repeats of earlier ones: 1.");
    expect(summary.at(-1)).to.equal("1 passed, 0 failed, 0 skipped");
  });

  it("says why the requests prove little about a page", () => {
    const steps = [inject("restart", "web")];
    const location = new URL("https://login.example/a?token=1");
    const hashed = service("web", { Labels: { "skein.lb.policy": "source-hash" } });
    const cases: [ObservedRun, string[]][] = [
      [observe(steps), []],
      [observe(steps, { ports: undefined }), []],
      [observe([]), ["no fault for it is selected"]],
      [observe(steps, {}, buildResponse(401)), ["the requests saw only status 401 from /shop/"]],
      [
        observe(steps, {}, buildResponse(302, { location })),
        ["its redirect to https://login.example was not followed"],
      ],
      [
        observe(steps, { services: [hashed] }),
        ["with source-hash, the requests may not reach every replica"],
      ],
    ];
    for (const [run, causes] of cases) {
      expect(summarizeRun(run).untested.map(({ cause }) => cause)).to.eql(causes);
    }
  });

  it("mentions sticky sessions only for replicas that lack them", () => {
    const Mode = { Replicated: { Replicas: 2 } };
    const specs = [{}, { Mode }, { Mode, Labels: { "skein.http.sticky": "task" } }];
    const texts = specs.map((spec) =>
      formatSummary(observe([], { services: [service("web", spec)] })).join(),
    );
    expect(texts.map((text) => text.includes("skein.http.sticky"))).to.eql([false, true, false]);
  });
});
