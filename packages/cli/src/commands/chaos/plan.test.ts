import type { ApiServiceSpec } from "@skein/common/api/objects";
import { expect } from "chai";
import {
  type ChaosNode,
  type ChaosTask,
  type Fault,
  findRollbackVersion,
  formatFault,
  listFaults,
  planFault,
  repeatsFault,
} from "./plan.ts";
import { findTaskRisk, findVolumeName } from "./view.ts";

const node = (name: string, more: Partial<ChaosNode> = {}): ChaosNode => ({
  name,
  isLocal: true,
  ...more,
});
const task = (name: string, on: string, more: Partial<ChaosTask> = {}): ChaosTask => ({
  id: name,
  name,
  service: name.slice(0, -2),
  node: on,
  ...more,
});

const LEADER = node("m1", { manager: "leader" });
const FOLLOWERS = ["m2", "m3"].map((name) => node(name, { manager: "reachable" }));
const WORKERS = [
  node("w1"),
  node("w2"),
  node("box", { hasContainers: true }),
  node("pi", { isLocal: false }),
];
const risk = { cause: "has data", remedy: "Move it." };
const WEB = task("web.1", "w1");
const NODE_FAULTS = ["kill-node", "freeze-node", "cut-node"] as const;
const SERVICE_FAULTS = ["kill-task", ...NODE_FAULTS, "restart"] as const;

describe("the plan of skein chaos", () => {
  it("leaves out a node's fault only if another service's has hit that node and its tasks", () => {
    const tasks = [task("a.1", "w1"), task("b.1", "w1")];
    const first = { kind: "kill-node", service: "a", target: "w1", tasks } as const;
    const second = { ...first, service: "b" };
    expect(repeatsFault(second, first)).to.equal(true);
    expect(repeatsFault({ ...second, tasks: tasks.slice(1) }, first)).to.equal(true);
    const others = [
      repeatsFault(first, first),
      repeatsFault(second, first, [second]),
      repeatsFault({ ...second, target: "w2" }, first),
      repeatsFault({ ...second, kind: "cut-node" }, first),
      repeatsFault({ ...second, tasks: [...tasks, WEB] }, first),
      repeatsFault({ ...second, kind: "restart" }, { ...first, kind: "restart" }),
    ];
    expect(others).to.not.include(true);
  });

  it("has each fault for each service, and one for the leader", () => {
    expect(
      listFaults(["a", "b"], [task("b.1", "w1"), task("b.2", "w2")])
        .map(formatFault)
        .join(" "),
    ).to.equal(
      "kill-task:a kill-task:b kill-node:a kill-node:b freeze-node:a freeze-node:b " +
        "freeze-node:b cut-node:a cut-node:b kill-leader restart:a restart:b",
    );
  });

  it("hits each replica that has a volume, and each of their nodes once", () => {
    const tasks = ["w2", "w1", "w1"].map((on, at) => task(`db.${at + 1}`, on, { volume: "data" }));
    const targets = listFaults(["db"], tasks).flatMap((fault) => {
      const planned = planFault(fault, { nodes: WORKERS, tasks });
      return planned.ok ? `${fault.kind}:${planned.value.target}` : [];
    });
    expect(targets.join(" ")).to.equal(
      "kill-task:db.1 kill-task:db.2 kill-task:db.3 kill-node:w2 kill-node:w1 " +
        "freeze-node:w2 freeze-node:w1 cut-node:w2 cut-node:w1 restart:db",
    );
  });

  it("skips a replica that is unsafe to hit, and takes no other in its place", () => {
    const tasks = [task("db.1", "w1"), task("db.2", "box")];
    const fault = { kind: "kill-node", service: "db", replica: "db.2" } as const;
    expect(planFault(fault, { nodes: WORKERS, tasks })).to.nested.include({
      "error.cause": "box runs a standalone container",
    });
  });

  it("repeats a fault on another node", () => {
    const view = { nodes: WORKERS, tasks: [WEB, task("web.2", "w2")] };
    expect(planFault({ kind: "freeze-node", service: "web" }, view, "w1")).to.nested.include({
      "value.target": "w2",
    });
  });

  const noMajority = "the managers have no majority without m1";
  /** The title, the faults, the tasks, the target or the reason to skip, and the managers. */
  const cases: [string, readonly Fault["kind"][], ChaosTask[], string, ChaosNode[]?][] = [
    ["takes the oldest task", ["kill-task"], [task("web.2", "w2"), WEB], "web.2"],
    ["passes over a blue-green standby", NODE_FAULTS, [WEB, task("web.1", "w2")], "w2"],
    ["avoids other services", NODE_FAULTS, [WEB, task("db.1", "w1"), task("web.2", "w2")], "w2"],
    [
      "prefers a neighbour that has replicas",
      NODE_FAULTS,
      [WEB, task("db.1", "w1"), task("web.2", "w2"), task("api.1", "w2"), task("api.2", "m2")],
      "w2",
    ],
    ["hits a neighbour if it must", NODE_FAULTS, [WEB, task("db.1", "w1")], "w1"],
    ["needs a task", SERVICE_FAULTS, [], "web is not running"],
    ["keeps the service's data", SERVICE_FAULTS, [{ ...WEB, risk }], "web.1 has data"],
    ["keeps a neighbour's data", NODE_FAULTS, [WEB, task("db.1", "w1", { risk })], "db.1 has data"],
    ["kills a task beside data", ["kill-task"], [WEB, task("db.1", "w1", { risk })], "web.1"],
    [
      "finds a safe node",
      NODE_FAULTS,
      [WEB, task("db.1", "w1", { risk }), task("web.2", "w2")],
      "w2",
    ],
    [
      "keeps the data of an indirect dependent",
      SERVICE_FAULTS,
      [
        WEB,
        task("b.1", "w2", { risk, dependsOn: ["a"] }),
        task("a.1", "w2", { dependsOn: ["web"] }),
      ],
      "b.1 may fail without its dependency, and has data",
    ],
    [
      "keeps a singleton's data",
      ["kill-leader"],
      [task("db.1", "w1", { risk, isSingleton: true })],
      "db.1 has data",
    ],
    ["kills the leader beside data", ["kill-leader"], [task("db.1", "m1", { risk })], "m1"],
    [
      "spares a joined machine",
      SERVICE_FAULTS,
      [task("web.1", "pi")],
      "web.1 runs on a joined machine",
    ],
    ["takes the local replica", NODE_FAULTS, [task("web.2", "pi"), WEB], "w1"],
    [
      "restarts no joined replica",
      ["restart"],
      [WEB, task("web.2", "pi")],
      "web.2 runs on a joined machine",
    ],
    [
      "spares a joined leader",
      ["kill-leader"],
      [],
      "m1 is a joined machine",
      [{ ...LEADER, isLocal: false }, ...FOLLOWERS],
    ],
    [
      "spares containers",
      ["kill-node", "freeze-node"],
      [task("web.1", "box")],
      "box runs a standalone container",
    ],
    [
      "spares the only manager",
      [...NODE_FAULTS, "kill-leader"],
      [task("web.1", "m1")],
      noMajority,
      [LEADER],
    ],
    ["kills a task on the only manager", ["kill-task"], [task("web.1", "m1")], "web.1", [LEADER]],
    [
      "counts reachable managers",
      ["kill-leader"],
      [],
      noMajority,
      [LEADER, ...FOLLOWERS, node("m4", { manager: "unreachable" })],
    ],
  ];
  for (const [title, kinds, tasks, expected, managers = [LEADER, ...FOLLOWERS]] of cases) {
    it(title, () => {
      for (const kind of kinds) {
        const planned = planFault(
          { kind, service: "web" },
          { nodes: [...managers, ...WORKERS], tasks },
        );
        expect(planned.ok ? planned.value.target : planned.error.cause, kind).to.equal(expected);
      }
    });
  }

  it("knows which tasks must not end", () => {
    const mount = (Source?: string) => ({
      TaskTemplate: { ContainerSpec: { Mounts: [{ Type: "volume", Source }] } },
    });
    const specs: [ApiServiceSpec, string][] = [
      [{}, "safe"],
      [mount("data"), "safe"],
      [mount("data-{{.Task.Slot}}"), "safe"],
      [mount(), "anonymous"],
      [mount("data-{{.Task.ID}}"), "without the data"],
      [mount("data-{{ .Node.Hostname }}"), "without the data"],
      [{ ...mount("data"), Labels: { "skein.placement.volumes": "failover" } }, "without the data"],
      [{ Mode: { ReplicatedJob: {} } }, "job"],
      [{ TaskTemplate: { RestartPolicy: { Condition: "none" } } }, "not be restarted"],
    ];
    for (const [spec, text] of specs)
      expect(findTaskRisk(spec, false)?.cause ?? "safe").to.include(text);
    expect(findTaskRisk({}, true)?.cause).to.include("VOLUME");
  });

  it("names the volume of a task, not its template", () => {
    const Mounts = [{ Type: "volume", Source: "g-{{.Task.Slot}}" }];
    const spec = { TaskTemplate: { ContainerSpec: { Mounts } } };
    const ids = { ID: "t", ServiceID: "s", NodeID: "n" };
    expect(findVolumeName(spec, { ...ids, Slot: 2 }, "w1")).to.equal("g-2");
    expect(findVolumeName(spec, ids, "w1")).to.equal("g-n");
  });

  it("keeps the version before the last real change", () => {
    const find = (restarts: number, ...earlier: string[]) => {
      const paths = [...Array(restarts).fill("TaskTemplate.ForceUpdate"), ...earlier, ""];
      const found = findRollbackVersion(
        paths.map((path, at) => ({
          version: paths.length - at,
          number: paths.length - at,
          current: at === 0,
          changes: path ? [{ path }] : [],
        })),
      );
      return found.ok ? found.value : "skip";
    };
    expect([find(0), find(10), find(0, "Env", "Env"), find(8, "Env"), find(9, "Env")]).to.eql([
      undefined,
      undefined,
      2,
      1,
      "skip",
    ]);
  });
});
