import { parseFilters } from "@skein/common/api/filters";
import { serviceId } from "@skein/common/ids";
import { expect } from "chai";
import { SmallCluster } from "../leader/orchestrator/small-cluster.testing.ts";
import { describeNode, joinNode } from "../store/testing.ts";
import { filterByNameAndLabel } from "./configs.ts";
import { createNetworkResolver, listNetworks } from "./networks.ts";
import { listNodes } from "./nodes.ts";
import { resolveNode, resolveService, resolveSlotName, resolveTask } from "./resolve.ts";
import { scene } from "./scene.testing.ts";
import { countServiceTasks, listServices } from "./services.ts";
import { findClusterProblems, type RaftSummary } from "./status/problems.ts";
import { listTasks, TASK_FILTERS } from "./tasks.ts";

const { view } = scene();
const ids = (rows: readonly { readonly id: string }[]): readonly string[] =>
  rows.map((row) => row.id);

describe("filters", () => {
  const all = ["name", "label", "id"];

  it("reads both encodings", () => {
    const listed = parseFilters('{"name":["a","b"]}', all);
    const mapped = parseFilters('{"name":{"a":true,"b":true}}', all);
    expect(listed).to.deep.equal(mapped);
    expect(listed.ok && listed.value.get("name")).to.deep.equal(["a", "b"]);
  });

  for (const none of [undefined, "", "{}", "null"]) {
    it(`treats ${none} as no filter`, () => {
      const parsed = parseFilters(none, all);
      expect(parsed.ok && parsed.value.size).to.equal(0);
    });
  }

  const invalid = [
    { text: '{"foo":["x"]}', message: "Invalid filter 'foo'" },
    { text: "notjson", message: "invalid character 'o' in literal null (expecting 'u')" },
    { text: "[]", message: "invalid filters: expected a JSON object" },
    { text: '{"name":"x"}', message: "invalid filter 'name': expected strings" },
    { text: '{"name":[1]}', message: "invalid filter 'name': expected strings" },
  ];
  for (const { text, message } of invalid) {
    it(`refuses ${text}`, () => {
      const parsed = parseFilters(text, all);
      expect(parsed.ok ? undefined : [parsed.error.status, parsed.error.message]).to.deep.equal([
        400,
        message,
      ]);
    });
  }
});

describe("lists", () => {
  const services = [
    { filters: {}, found: ["api1", "web1"] },
    { filters: { name: ["we"] }, found: ["web1"] },
    { filters: { name: ["web", "api"] }, found: ["api1", "web1"] },
    { filters: { id: ["ap"] }, found: ["api1"] },
    { filters: { label: ["tier"] }, found: ["api1", "web1"] },
    { filters: { label: ["tier=front"] }, found: ["web1"] },
    { filters: { label: ["tier=front", "none"] }, found: [] },
    { filters: { mode: ["replicated"] }, found: ["api1", "web1"] },
    { filters: { mode: ["global"] }, found: [] },
  ];
  for (const { filters, found } of services) {
    it(`services ${JSON.stringify(filters)}`, () => {
      const listed = listServices(view, new Map(Object.entries(filters)));
      expect(listed.ok && ids(listed.value)).to.deep.equal(found);
    });
  }

  const tasks = [
    { filters: {}, found: ["t1", "t2", "t3", "t4"] },
    { filters: { service: ["web"] }, found: ["t1", "t2", "t3"] },
    { filters: { service: ["web1"], "desired-state": ["running"] }, found: ["t2", "t3"] },
    { filters: { node: ["worker-1"] }, found: ["t1", "t2"] },
    { filters: { service: ["web"], "_up-to-date": ["true"] }, found: ["t2", "t3"] },
    { filters: { service: ["web"], "_up-to-date": ["false"] }, found: ["t1"] },
    { filters: { name: ["web.2"] }, found: ["t3"] },
    { filters: { label: ["tier=back"] }, found: ["t4"] },
  ];
  for (const { filters, found } of tasks) {
    it(`tasks ${JSON.stringify(filters)}`, () => {
      const parsed = parseFilters(JSON.stringify(filters), TASK_FILTERS);
      const listed = parsed.ok ? listTasks(view, parsed.value) : parsed;
      expect(listed.ok && ids(listed.value)).to.deep.equal(found);
    });
  }

  const wrong = [
    { list: () => listTasks(view, new Map([["desired-state", ["walking"]]])), status: 500 },
    { list: () => listTasks(view, new Map([["service", ["nosuch"]]])), status: 404 },
    { list: () => listTasks(view, new Map([["node", ["nosuch"]]])), status: 404 },
    { list: () => listNodes(view, new Map([["role", ["boss"]]])), status: 500 },
    { list: () => listNodes(view, new Map([["membership", ["x"]]])), status: 500 },
    { list: () => listServices(view, new Map([["mode", ["x"]]])), status: 500 },
  ];
  for (const [index, { list, status }] of wrong.entries()) {
    it(`refuses an impossible filter value: ${index}`, () => {
      const listed = list();
      expect(listed.ok ? undefined : listed.error.status).to.equal(status);
    });
  }

  it("nodes, configs and the one network", () => {
    const named = (filters: Record<string, string[]>) => {
      const listed = listNodes(view, new Map(Object.entries(filters)));
      return listed.ok && ids(listed.value);
    };
    expect(named({ role: ["worker"] })).to.deep.equal(["w1", "w2"]);
    expect(named({ name: ["worker-2"] })).to.deep.equal(["w2"]);
    expect(named({ "node.label": ["zone=a"] })).to.deep.equal(["w1"]);
    expect(named({ label: ["zone=a"] })).to.deep.equal([]);
    const configs = filterByNameAndLabel(view.configs.list(), new Map([["name", ["c"]]]));
    expect(configs).to.have.length(1);
    expect(listNetworks(view, new Map([["driver", ["overlay"]]]))).to.have.length(1);
    expect(listNetworks(view, new Map([["scope", ["local"]]]))).to.have.length(3);
  });

  it("counts running and desired tasks", () => {
    const web = view.services.get(serviceId("web1"));
    if (web === undefined) throw new Error("no service");
    expect(countServiceTasks(view, web)).to.deep.equal({ running: 1, desired: 2, completed: 0 });
  });
});

describe("the network of a service", () => {
  it("can be host", () => {
    expect(createNetworkResolver(view)("host")).to.deep.equal({ ok: true, value: "host" });
  });

  for (const name of ["none", "ingress"]) {
    it(`cannot be ${name}, and the refusal says why`, () => {
      const found = createNetworkResolver(view)(name);
      expect(found.ok ? "" : found.error.message).to.match(
        /local to each node|explicitly attached/,
      );
    });
  }
});

describe("counts of a global job", () => {
  it("leave completed nodes out of the desired count, since the docker command adds them", () => {
    const small = new SmallCluster();
    for (const name of ["w1", "w2", "w3"]) small.join(name);
    small.create("each", { mode: { kind: "global-job" } });
    small.settle();
    small.report(small.task("each", 1).id, { state: "complete" });
    const counts = countServiceTasks(small.view, small.service("each"));
    expect(counts).to.deep.equal({ running: 0, desired: 2, completed: 1 });
  });

  it("counts the tasks that a rollback keeps as up to date, or docker would wait for ever", () => {
    const small = new SmallCluster();
    small.join("w1");
    small.create("web", { replicas: 3 });
    small.converge();
    const kept = ids(small.tasks("web"));
    const listUpToDate = (): readonly string[] => {
      const listed = listTasks(small.view, new Map([["_up-to-date", ["true"]]]));
      return listed.ok ? ids(listed.value) : [listed.error.message];
    };

    small.change("web", { task: { forceUpdate: 1 } });
    expect(listUpToDate()).to.deep.equal([]);

    const { id, version, spec } = small.service("web");
    small.apply({ kind: "update-service", serviceId: id, version, spec, rollback: true });
    small.converge();
    expect(listUpToDate()).to.have.members(kept);
  });
});

describe("resolve", () => {
  const found = [
    { what: "full id", row: () => resolveService(view, "web1"), id: "web1" },
    { what: "name", row: () => resolveService(view, "web"), id: "web1" },
    { what: "beginning of an id", row: () => resolveService(view, "ap"), id: "api1" },
    { what: "node name", row: () => resolveNode(view, "worker-2"), id: "w2" },
    { what: "task id", row: () => resolveTask(view, "t3"), id: "t3" },
  ];
  for (const { what, row, id } of found) {
    it(`finds by ${what}`, () => {
      const resolved = row();
      expect(resolved.ok && resolved.value.id).to.equal(id);
    });
  }

  it("splits a slot's name at its last dot, if the service exists", () => {
    const names = ["web.2", "web.9", "web", "web.", ".1", "nosuch.1", "web.1.2"];
    const places = names.map((name) => resolveSlotName(view, name)?.place ?? "none");
    expect(places).to.deep.equal(["2", "9", "none", "none", "none", "none", "none"]);
  });

  const missing = [
    { row: () => resolveService(view, "nosuch"), error: [404, "service nosuch not found"] },
    { row: () => resolveService(view, ""), error: [404, "service  not found"] },
    { row: () => resolveService(view, "gone"), error: [404, "service gone not found"] },
    { row: () => resolveNode(view, "w"), error: [400, "node w is ambiguous (2 matches found)"] },
  ];
  for (const { row, error } of missing) {
    it(`says ${error.join(" ")}`, () => {
      const resolved = row();
      expect(
        resolved.ok ? undefined : [resolved.error.status, resolved.error.message],
      ).to.deep.equal(error);
    });
  }
});

describe("problems", () => {
  const healthy = {
    role: "leader",
    term: 1,
    leader: { nodeId: "m1", address: "" },
    reachable: new Map([["m1", true]]),
    quorum: { voters: 1, contact: 1 },
    commit: 1,
    applied: 1,
  };

  it("names every object, what is wrong with it and what to do", () => {
    const problems = findClusterProblems({ view, raft: healthy });
    expect(problems.map(({ object, problem }) => `${object}: ${problem}`)).to.deep.equal([
      "node worker-2: down: worker process ended",
      "service api: api.1 is pending: no suitable node (1 node not available)",
      "service web: web.2 listens on 0.0.0.0:8000, not on 10.65.0.5:3000",
    ]);
    for (const { remedy } of problems) expect(remedy).not.to.equal("");
    expect(problems.map(({ kind, subject, severity }) => [kind, subject, severity])).to.deep.equal([
      ["node-down", "worker-2", "critical"],
      ["task-pending", "api", "warning"],
      ["task-not-serving", "web", "warning"],
    ]);
  });

  it("gives no advice from stale rows without a majority", () => {
    const { leader: _leader, ...leaderless } = healthy;
    const lost = { reachable: new Map([["m1", false]]), quorum: { voters: 3, contact: 1 } };
    const kinds = (raft: RaftSummary) =>
      findClusterProblems({ view, raft }).map(({ kind }) => kind);
    expect(kinds({ ...leaderless, ...lost })).to.deep.equal(["no-majority"]);
    expect(kinds({ ...healthy, ...lost })).to.deep.equal(["no-majority"]);
    expect(kinds({ ...healthy, ...lost, role: "follower" })).to.include("node-down");
  });

  it("removes a node by its id when another has its name", () => {
    const small = new SmallCluster();
    const remedy = () => findClusterProblems({ view: small.view, raft: healthy })[0]?.remedy;
    small.apply({ ...joinNode("old"), name: "host5", description: describeNode("host5") });
    small.down("old");
    expect(remedy()).to.match(/skein node rm --force host5$/);
    small.apply({ ...joinNode("new"), name: "host5", description: describeNode("host5") });
    expect(remedy()).to.equal("if it is the replacement: skein node rm --force old");
  });

  it("names a manager that has no vote", () => {
    const problems = findClusterProblems({ view, raft: { ...healthy, members: [] } });
    expect(problems.find(({ kind }) => kind === "manager-without-vote")).to.include({
      object: "node manager-1",
      problem: "it is a manager without a vote: its manager process has not joined",
    });
  });

  it("does not suggest a new cluster while a majority elects a leader", () => {
    const { leader: _leader, ...leaderless } = healthy;
    const raft = {
      ...leaderless,
      reachable: new Map([["m1", false]]),
      quorum: { voters: 3, contact: 2 },
      members: [{ raftId: "r1", nodeId: "m1", address: "10.0.0.1", voter: true, answers: false }],
    };
    expect(findClusterProblems({ view, raft })[0]).to.deep.include({
      problem: "no leader: 2 of 3 managers are electing one; missing: manager-1 (10.0.0.1)",
      remedy:
        "if it takes more than a few seconds: start manager-1 (on it, run: skein join), or check the network to 10.0.0.1",
    });
  });

  it("puts a lost quorum first", () => {
    const { leader: _leader, ...leaderless } = healthy;
    const raft = {
      ...leaderless,
      reachable: new Map([["m1", false]]),
      quorum: { voters: 3, contact: 1 },
    };
    expect(findClusterProblems({ view, raft })[0]).to.deep.include({
      object: "cluster",
      problem: "no leader: changes are rejected until 2 of 3 managers are reachable",
      remedy: "start manager-1 (on it, run: skein join)",
    });
    const members = [
      {
        raftId: "r1",
        nodeId: "m1",
        address: "127.0.1.1:2377",
        voter: true,
        answers: false,
        silentMs: 12_300,
      },
      { raftId: "r9", nodeId: "m9", address: "127.0.1.9:2377", voter: false, answers: false },
    ];
    expect(findClusterProblems({ view, raft: { ...raft, members } })[0]).to.deep.include({
      object: "cluster",
      problem:
        "no leader: changes are rejected until 2 of 3 managers are reachable; " +
        "missing: manager-1 (127.0.1.1:2377) for 12 s",
      remedy:
        "start manager-1 (on it, run: skein join), or check the network to 127.0.1.1:2377; " +
        "if a majority is permanently lost, run skein force-new-cluster on a survivor",
    });
    const weak = {
      ...healthy,
      reachable: new Map([["m1", false]]),
      quorum: { voters: 3, contact: 2 },
    };
    const problems = findClusterProblems({ view, raft: weak });
    expect(problems[0]?.kind, "a failure comes before a warning").to.equal("node-down");
    expect(problems.find(({ object }) => object === "cluster")?.problem).to.equal(
      "2 of 3 managers reachable (unreachable: manager-1). If another fails, changes stop.",
    );
    const alone = (role: "leader" | "follower") =>
      findClusterProblems({
        view,
        raft: { ...weak, role, quorum: { voters: 3, contact: 1 } },
      }).find(({ object }) => object === "cluster");
    expect(alone("leader")?.problem).to.include("too few to accept changes");
    expect(alone("follower"), "its links may fail in one direction only").to.deep.include({
      kind: "manager-unreachable",
      problem:
        "1 of 3 managers reachable (unreachable: manager-1) from this manager. " +
        "It still hears the leader, which may reach more",
      remedy: "skein doctor",
    });
  });
});
