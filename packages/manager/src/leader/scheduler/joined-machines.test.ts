import { must } from "@skein/common/assert";
import { bundleId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import { isTerminal } from "@skein/common/model/task-state";
import { expect } from "chai";
import { explainNodeEligibility } from "../../api/explain/placement.ts";
import { explainUnavailableNodes } from "../../api/status/unavailable-nodes.ts";
import { notifyDispatcherOfChange } from "../dispatcher/affected-by-change.ts";
import { listRoutes } from "../dispatcher/routes.ts";
import { getRollout } from "../orchestrator/rollout.ts";
import { SmallCluster, serviceSpec, taskSpec } from "../orchestrator/small-cluster.testing.ts";
import { listJoinedMachineWarnings, needLocalFiles } from "./joined-machines.ts";
import { findPortAddresses, listJoinedPortNotices } from "./joined-ports.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const using = (process: object) => ({ process: { ...taskSpec().process, ...process } });
const BUNDLE = { image: `bundle:web@${DIGEST}` };
const IMAGE = { image: `nginx:latest@${DIGEST}` };
const GLOBAL = { kind: "global" } as const;
const SPREAD = { "skein.stay-local": "false" };
const bind = (source: string) => ({ mounts: [{ kind: "bind", source, target: "/x" }] });

function describeNode(state: SmallCluster, name: string, ...capabilities: readonly string[]): void {
  const { id, description, status } = state.node(name);
  state.apply({
    kind: "describe-node",
    nodeId: id,
    session: must(status.session, "a session"),
    description: { ...description, namespaces: ["mounts", ...capabilities] },
  });
}

/** Its node `w1` runs images. The machines that join have only Node.js. */
function laptop(...joined: readonly string[]): SmallCluster {
  const state = new SmallCluster();
  for (const name of ["w1", ...joined]) state.join(name);
  describeNode(state, "w1", "local-files", "images");
  state.apply({ kind: "put-bundle", bundleId: bundleId("web"), digest: DIGEST, bytes: 1, by: "" });
  const variants = [{ platform: "linux/amd64", manifest: DIGEST, config: DIGEST, bytes: 1 }];
  const image = { id: DIGEST, names: ["nginx:latest"], origins: [], variants, blobs: [] };
  state.apply({ kind: "change-images", change: { action: "put", image } });
  return state;
}

function runningOn(state: SmallCluster, name = "web"): string {
  const running = state.tasks(name).filter(({ status }) => status.state === "running");
  return running
    .map(({ nodeId }) => nodeId)
    .sort()
    .join(" ");
}

const runRejecting = (state: SmallCluster, ...nodes: readonly string[]) =>
  runFailing(state, { state: "rejected", error: "no ruby", errorCode: "missing-program" }, nodes);

/** Runs the cluster for a minute while every task ends on these nodes. Returns the states seen. */
function runFailing(
  state: SmallCluster,
  end: Parameters<SmallCluster["report"]>[1],
  nodes: readonly string[],
): readonly string[] {
  const seen = new Set<string>();
  for (let step = 0; step < 60; step += 1) {
    state.settle();
    for (const { id, nodeId = "", status, taskIndex } of state.tasks("web")) {
      const isNew = taskIndex === state.service("web").taskIndex && !isTerminal(status.state);
      if (isNew && nodes.includes(nodeId)) state.report(id, end);
    }
    seen.add(getRollout(state.view, state.service("web"), state.now).state);
    state.oblige();
    state.advance(1000);
  }
  return [...seen];
}

const countRejected = (state: SmallCluster) =>
  state.tasks("web").filter(({ status }) => status.state === "rejected").length;

describe("scheduler: machines that have joined a local cluster", () => {
  for (const [what, process, nodes] of [
    ["a program without a bundle", {}, "w1 w1"],
    ["a bundle", BUNDLE, "pi w1"],
    ["a bundle with a bind mount", { ...BUNDLE, ...bind("/home/me/data") }, "w1 w1"],
    ["a bundle with a system path", { ...BUNDLE, ...bind("/proc") }, "pi w1"],
    ["a bundle with a path that only begins like one", { ...BUNDLE, ...bind("/devel") }, "w1 w1"],
  ] as const) {
    it(`places ${what} on ${nodes}`, () => {
      const state = laptop("pi");
      state.create("web", { replicas: 2, task: using(process) });
      state.converge();
      expect(runningOn(state)).to.equal(nodes);
    });
  }

  it("keeps a bundle with the label on the local nodes", () => {
    const state = laptop("pi");
    state.create("web", {
      replicas: 2,
      labels: { "skein.stay-local": "true" },
      task: using(BUNDLE),
    });
    state.converge();
    expect(runningOn(state)).to.equal("w1 w1");
  });

  it("spreads a program without a bundle over servers", () => {
    const state = laptop("pi");
    describeNode(state, "w1");
    state.create("web", { replicas: 2 });
    state.converge();
    expect(runningOn(state)).to.equal("pi w1");
  });

  for (const [what, options] of [
    ["a bundle", { task: using(BUNDLE) }],
    ["a program that may spread", { labels: SPREAD }],
    ["a program that no local node fits", { task: { constraints: ["node.hostname!=w1"] } }],
  ] as const) {
    it(`reads no joined machine to see that ${what} needs no local files`, () => {
      const state = laptop("pi", "pi2");
      state.create("web", options);
      const read = new Set();
      const watch = (node: Node) =>
        new Proxy(node, { get: (_, key) => read.add(node.id) && Reflect.get(node, key) });
      const nodes = state.view.nodes.list().map(watch);
      state.view.nodes.list = () => nodes;
      const ask = () => needLocalFiles(state.view, state.service("web").spec);
      // The first call after a change of nodes sorts them into local and joined ones.
      ask();
      read.clear();
      expect(ask()).to.equal(undefined);
      expect([...read].filter((id) => id !== "w1")).to.deep.equal([]);
    });
  }

  it("waits for a local node, and says why", () => {
    const state = laptop("pi");
    state.setNode("w1", { availability: "drain" });
    state.create("web");
    state.converge();
    const task = state.task("web", 1);
    expect(task.status.error).to.match(/files are not available on 1 node\): on pi, .*--bundle/);
    expect(explainNodeEligibility(state.view, task, state.now)[0]?.reason).to.match(
      /^does not have its files/,
    );
    expect(explainUnavailableNodes(state.view, state.service("web"))?.problem).to.equal(
      "w1 could run it, but is drained",
    );
  });

  it("follows a constraint that leaves no local node", () => {
    const state = laptop("pi");
    state.join("m1", { role: "manager", availability: "pause" });
    state.setNode("m1", { labels: { "skein.reserved": "true" } });
    describeNode(state, "m1", "local-files");
    state.create("web", { task: { constraints: ["node.hostname!=w1"] } });
    state.converge();
    expect(runningOn(state)).to.equal("pi");
  });

  it("spreads with the label, and keeps using a machine on which the service has run", () => {
    const state = laptop("pi", "nuc");
    state.create("web", { replicas: 2, labels: SPREAD, task: { constraints: ["node.id!=nuc"] } });
    state.converge();
    expect(runningOn(state)).to.equal("pi w1");
    state.change("web", { replicas: 4, labels: {}, task: { constraints: [] } });
    state.converge();
    expect(runningOn(state)).to.equal("pi pi w1 w1");
  });

  for (const [what, process] of [
    ["files", {}],
    ["crun", IMAGE],
  ] as const) {
    it(`gives a global service no slot on a machine without its ${what}`, () => {
      const state = laptop();
      state.create("web", { mode: GLOBAL, task: using(process) });
      state.converge();
      state.join("pi");
      state.converge();
      expect(state.describe("web")).to.deep.equal(["web.1 w1 running"]);
    });
  }

  it("gives it a slot once the machine can run it, and keeps the slot when a check fails", () => {
    const state = laptop("pi");
    state.create("web", { mode: GLOBAL, task: using(IMAGE) });
    state.converge();
    for (const capabilities of [["images"], []]) {
      describeNode(state, "pi", ...capabilities);
      state.converge();
      expect(runningOn(state)).to.equal("pi w1");
    }
  });

  it("tries a node last after one rejection", () => {
    const state = laptop("pi", "nuc");
    state.create("web", { replicas: 3, task: using(BUNDLE) });
    expect(runRejecting(state, "pi", "nuc")).to.not.include("failed");
    expect([runningOn(state), countRejected(state)]).to.deep.equal(["w1 w1 w1", 2]);
  });

  describe("an update of a service that worked", () => {
    function update(task: object = {}): SmallCluster {
      const state = laptop();
      state.create("other", { task: using(BUNDLE) });
      state.create("web", { task: { ...using(BUNDLE), ...task } });
      state.converge();
      state.join("pi");
      state.join("nuc");
      state.change("web", { task: { forceUpdate: 1 } });
      return state;
    }

    it("completes although each joined machine rejects the task", () => {
      const state = update();
      expect(runRejecting(state, "pi", "nuc")).to.not.include("failed");
      expect(state.service("web").updateStatus?.state).to.equal("completed");
      expect([runningOn(state), countRejected(state)]).to.deep.equal(["w1", 2]);
    });

    it("completes although the program crashes there, and fails if it crashes everywhere", () => {
      for (const [nodes, expected] of [
        [["pi", "nuc"], "completed"],
        [["pi", "nuc", "w1"], "paused"],
      ] as const) {
        const state = update();
        runFailing(state, { state: "failed", error: "task: non-zero exit (1)" }, nodes);
        expect(state.service("web").updateStatus?.state).to.equal(expected);
      }
    });

    it("fails if a local node rejects it too", () => {
      const state = update();
      runRejecting(state, "pi", "nuc", "w1");
      expect(state.service("web").updateStatus?.state).to.equal("paused");
    });

    it("fails if only joined machines are left to try", () => {
      const state = update();
      state.change("web", { task: { constraints: ["node.id!=w1"] } });
      state.settle();
      const { id: serviceId, specIndex } = state.service("web");
      const items = state.view.nodes.list().map(({ id }) => ({ nodeId: id }));
      state.apply({ kind: "report-prefetch", serviceId, specIndex, items });
      runRejecting(state, "pi", "nuc");
      expect(state.service("web").updateStatus?.state).to.equal("paused");
    });

    it("fails if the task is not restarted", () => {
      const state = update({ restart: { condition: "none" } });
      runRejecting(state, "pi", "nuc");
      expect(state.service("web").updateStatus?.state).to.equal("paused");
    });
  });

  it("warns once for all services that stay, and only if a machine has joined", () => {
    const specs = [
      serviceSpec("a", {}),
      serviceSpec("b", { mode: GLOBAL }),
      serviceSpec("c", { task: using(BUNDLE) }),
      serviceSpec("d", { labels: SPREAD }),
      serviceSpec("e", { mode: GLOBAL, task: using(IMAGE) }),
    ];
    expect(listJoinedMachineWarnings(laptop().view, specs)).to.deep.equal([]);
    const [stay, unfit, ...rest] = listJoinedMachineWarnings(laptop("pi").view, specs);
    expect(stay).to.match(/the files of a, b, so .*--bundle.*skein\.stay-local=false$/);
    expect(unfit).to.match(/^e gets no task on pi/);
    expect(rest).to.deep.equal([]);
  });

  it("names --build as the way to spread a project snapshot", () => {
    const plain = serviceSpec("a", {});
    const process = { ...plain.task.process, directory: "/state/skein-project-0123abcd-1-2" };
    const specs = [plain, serviceSpec("b", { task: { ...plain.task, process } })];
    const [first, second] = listJoinedMachineWarnings(laptop("pi").view, specs);
    expect(first).to.match(/the files of a, so .*--bundle/);
    expect(second).to.match(/the files of b, so .*--build before the directory$/);
  });
});

describe("the published ports of a local cluster that a machine has joined", () => {
  const PORT = { protocol: "tcp", mode: "ingress", publishedPort: 8080, targetPort: 80 } as const;
  const VOLUME = { ...BUNDLE, mounts: [{ kind: "volume", source: "data", target: "/x" }] };
  const on = (name: string) => ({ constraints: [`node.hostname==${name}`] });
  const publishOn = (entry: string) => ({ labels: { "skein.placement.ports": entry } });

  /** Checks that the serving table, the API and the notices agree. */
  function isOpen(state: SmallCluster): boolean {
    const { spec, ports } = state.service("web");
    const [route] = listRoutes(state.view);
    const open = route?.ports.length === 1;
    expect(route?.loopbackPorts?.[0]?.hostAddress).to.equal(open ? undefined : "127.0.0.1");
    const addresses = findPortAddresses(state.view, spec)(must(ports[0], "a port"));
    const outside = open ? [state.node("pi").description.address] : [];
    expect(addresses).to.deep.equal(["127.0.0.1", ...outside]);
    expect(listJoinedPortNotices(state.view, [spec])).to.have.length(open ? 1 : 0);
    return open;
  }

  for (const [what, change, open] of [
    ["a program without a bundle", {}, false],
    ["a bind mount", { task: using({ ...BUNDLE, ...bind("/home/me") }) }, false],
    ["a constraint to the laptop", { task: { ...using(BUNDLE), ...on("w1") } }, false],
    ["a bundle", { task: using(BUNDLE) }, true],
    ["a program that may spread", { labels: SPREAD }, true],
    ["a program that is constrained to pi", { task: on("pi") }, true],
    ["a volume on pi", { task: { ...using(VOLUME), ...on("pi") } }, true],
    ["a global service with a volume", { task: using(VOLUME), mode: GLOBAL }, true],
    ["0.0.0.0", publishOn("0.0.0.0:8080:80"), true],
    [
      "0.0.0.0 without a number",
      { ...publishOn("0.0.0.0::80"), ports: [{ ...PORT, publishedPort: 0 }] },
      true,
    ],
  ] as const) {
    it(`are ${open ? "open" : "closed"} there for ${what}`, () => {
      const state = laptop("pi");
      state.create("web", { ports: [PORT], ...change });
      state.converge();
      expect(isOpen(state)).to.equal(open);
    });
  }

  it("are closed there for a volume that was on the laptop before", () => {
    const state = laptop();
    state.create("web", { ports: [PORT], task: using(VOLUME) });
    state.converge();
    state.join("pi");
    expect(isOpen(state)).to.equal(false);
  });

  it("are closed there, with a notice, until a new volume has a node", () => {
    const state = laptop("pi");
    state.create("web", { ports: [PORT], task: using(VOLUME) });
    expect(listRoutes(state.view)[0]?.ports).to.deep.equal([]);
    const [notice] = listJoinedPortNotices(state.view, [state.service("web").spec]);
    expect(notice).to.include("port 8080 if a task of it runs on a joined machine");
  });

  it("include a domain's, unless one of them is published on 0.0.0.0", () => {
    const ports = [443, 80].map((publishedPort) => ({ ...PORT, publishedPort }));
    const domain = { hosts: ["shop.example"], targetPort: 80 };
    const marks = [{}, publishOn("0.0.0.0:443:80")].map((change) => {
      const state = laptop("pi");
      state.create("web", { ports, domain, ...change });
      return listRoutes(state.view)[0]?.domain?.isLocal;
    });
    expect(marks).to.deep.equal([true, undefined]);
  });

  it("are sent again when the first machine joins, and when the last leaves", () => {
    const listMarked = (state: SmallCluster, rows: { before?: Node; after?: Node }) => {
      const marked: string[] = [];
      const ignore = () => undefined;
      const change = {
        table: "node",
        action: "update",
        id: "pi",
        index: state.view.index,
        before: undefined,
        after: undefined,
      } as const;
      notifyDispatcherOfChange(
        state.view,
        { ...change, ...rows },
        {
          route: (id) => marked.push(id),
          routesThatRead: ignore,
          assignment: ignore,
          assignments: ignore,
          node: ignore,
        },
      );
      return marked;
    };
    const [joined, alone] = [laptop("pi"), laptop()];
    for (const state of [joined, alone]) state.create("web", { ports: [PORT] });
    expect(listMarked(joined, { after: joined.node("pi") })).to.have.length(1);
    expect(listMarked(alone, { before: joined.node("pi") })).to.have.length(1);
  });

  it("are as before without a joined machine, and on servers", () => {
    const servers = new SmallCluster();
    servers.join("w1");
    for (const state of [laptop(), servers]) {
      state.create("web", { ports: [PORT] });
      expect(listRoutes(state.view)[0]?.ports).to.have.length(1);
      expect(listJoinedPortNotices(state.view, [state.service("web").spec])).to.deep.equal([]);
    }
  });
});
