import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { instant } from "@skein/common/time";
import { createGossip } from "@skein/gossip/gossip";
import { encodeMemberEntry } from "@skein/gossip/member-info";
import { MEMBERS_NAMESPACE, ROUTES_NAMESPACE } from "@skein/gossip/protocol";
import { encodeRouteEntry } from "@skein/gossip/table-entries";
import { expect } from "chai";
import type { ServedTable } from "../dataplane/protocol.ts";
import { decodeTaskEndpoint, EndpointPublisher } from "./endpoints.ts";
import { ServingTable } from "./serving-table.ts";

const NOW = instant(0);
const SELF = nodeId("w1");
const OTHER = nodeId("w2");

function route(...tasks: readonly string[]): ServiceRoute {
  const backends = tasks.map((task) => ({
    taskId: taskId(task),
    nodeId: OTHER,
    dataAddress: "127.0.1.5:4789",
    address: "10.65.0.5",
  }));
  const ports = [{ publishedPort: 8080, targetPort: 3000 }];
  return { serviceId: serviceId("s1"), name: "web", ports, backends };
}

/** A route with one serving task and one expected task. */
function expecting(serving: string, expected: string): ServiceRoute {
  return { ...route(serving), expected: route(expected).backends };
}

/** A gossip member that knows w1 and w2. `written` holds the keys of w2. */
function member(written: Readonly<Record<string, string>> = {}, hosts = ["w1", "w2"]) {
  let drawn = 0;
  const random = { below: (bound: number) => (drawn += 7) % bound, id: () => "x" };
  const gossip = createGossip({ self: SELF, epoch: 5, now: NOW, random });
  const put = [SELF, OTHER].map((id, at) =>
    encodeMemberEntry(id, { name: id, role: "worker", address: `${hosts[at]}:7946` }),
  );
  const input = { kind: "store", complete: true, index: 3, remove: [] } as const;
  gossip.step(NOW, { ...input, owner: MEMBERS_NAMESPACE, put });
  gossip.step(NOW, { kind: "opened", link: 2, nodeId: OTHER, dialled: false });
  const records = Object.entries(written).map(([key, value]) => ({ key, value, seq: 1 }));
  const delta = { owner: OTHER, epoch: 9, base: 0, to: 1, records };
  const message = { kind: "news", statements: [], deltas: [delta] } as const;
  gossip.step(NOW, { kind: "received", link: 2, message });
  return gossip;
}

function learn(gossip: ReturnType<typeof member>, index: number, routes: readonly ServiceRoute[]) {
  const input = { kind: "store", complete: true, index, remove: [] } as const;
  gossip.step(NOW, { ...input, owner: ROUTES_NAMESPACE, put: routes.map(encodeRouteEntry) });
}

/** Each backend's id, followed by its suspicion. */
function listTasks(table: ServedTable | undefined): readonly string[] | undefined {
  const backends = table?.routes.flatMap((served) => served.backends);
  return backends?.map((backend) => `${backend.taskId} ${backend.suspect ?? ""}`.trim());
}

describe("the serving table", () => {
  it("is the leader's while there is a session, and gossip's newer one without", () => {
    const gossip = member();
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([route("t1")], 5);
    learn(gossip, 8, [route("t1", "t2")]);
    expect(listTasks(table.next(gossip, true))).to.deep.equal(["t1"]);
    expect(listTasks(table.next(gossip, false))).to.deep.equal(["t1", "t2"]);
    expect(table.next(gossip, false)).to.equal(undefined);
  });

  it("does not suspect an isolated node's own task because that node was down", () => {
    const gossip = member();
    const own = route("t2").backends.map(
      (backend) => ({ ...backend, nodeId: SELF, suspect: "node" }) as const,
    );
    learn(gossip, 8, [{ ...route("t1"), suspects: own }]);
    const table = new ServingTable(SELF);
    expect(listTasks(table.next(gossip, false))).to.include("t2 node");
    gossip.inspect().verdicts.isIsolated = () => true;
    expect(listTasks(table.next(gossip, false))).to.include("t2");
  });

  it("comes from gossip alone on a worker that has not heard from a leader", () => {
    const gossip = member();
    learn(gossip, 8, [route("t1")]);
    expect(listTasks(new ServingTable(SELF).next(gossip, false))).to.deep.equal(["t1"]);
  });

  it("leaves out a task that its own node reports as draining or not answering", () => {
    const written = { "task/t1": "[1,1]", "task/t2": "[0,0]", "task/t3": "[1,0]" };
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([route("t1", "t2", "t3", "t4")], 5);
    expect(listTasks(table.next(member(written), true))).to.deep.equal(["t3", "t4"]);
  });

  it("keeps the marks of an update, also on a task that only gossip reports", () => {
    const table = new ServingTable(SELF);
    const backends = route("t1").backends.map((task) => ({ ...task, outdated: true as const }));
    const expected = route("t2").backends.map((task) => ({ ...task, trial: true as const }));
    const gossip = member({ "task/t1": "[1,0]", "task/t2": "[1,0]" });
    learn(gossip, 8, [{ ...route(), backends, expected }]);
    expect(table.next(gossip, false)?.routes[0]?.backends).to.eql([...backends, ...expected]);
  });

  it("serves an expected task once its own node says that it is in rotation (V3)", () => {
    const silent = new ServingTable(SELF);
    silent.setLeaderRoutes([expecting("t1", "t2")], 5);
    expect(listTasks(silent.next(member(), true))).to.deep.equal(["t1"]);
    for (const [gossiped, served] of [
      ["[0,0]", ["t1"]],
      ["[1,1]", ["t1"]],
      ["[1,0]", ["t1", "t2"]],
    ] as const) {
      const table = new ServingTable(SELF);
      table.setLeaderRoutes([expecting("t1", "t2")], 5);
      expect(listTasks(table.next(member({ "task/t2": gossiped }), true)), gossiped).to.deep.equal(
        served,
      );
    }
  });

  it("never serves a task that the store's newest routes do not list (V1)", () => {
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([route("t1")], 5);
    expect(listTasks(table.next(member({ "task/t2": "[1,0]" }), true))).to.deep.equal(["t1"]);
  });

  it("takes from a task's own node which ports it listens on", () => {
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([route("t1")], 5);
    const [served] = table.next(member({ "task/t1": "[1,0,[3000,9000]]" }), true)?.routes ?? [];
    expect(served?.backends[0]?.listens).to.deep.equal([3000, 9000]);
  });

  it("suspects the tasks of a dead node, and leaves them out while it is unreachable (V4)", () => {
    const gossip = member();
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([route("t1")], 5);
    expect(listTasks(table.next(gossip, true))).to.deep.equal(["t1"]);
    const declare = (state: "alive" | "dead", round: number): void => {
      const statements = [{ subject: OTHER, epoch: 1, round, state }];
      const message = { kind: "news", statements, deltas: [] } as const;
      gossip.step(NOW, { kind: "received", link: 2, message });
    };
    declare("dead", 0);
    expect(listTasks(table.next(gossip, true))).to.deep.equal(["t1 node"]);
    table.setUnreachable([OTHER]);
    const without = table.next(gossip, true);
    expect(listTasks(without)).to.deep.equal([]);
    expect(without?.suspectNodes).to.deep.equal([{ nodeId: OTHER, dataAddress: "127.0.1.5:4789" }]);
    declare("alive", 1);
    expect(listTasks(table.next(gossip, true))).to.deep.equal(["t1"]);
    declare("dead", 1);
    expect(listTasks(table.next(gossip, true)), "a new outage").to.deep.equal(["t1 node"]);
  });
});

describe("tasks on overlay networks in the serving table", () => {
  const networks = [{ networkId: networkId("n1"), address: "10.65.128.5" }];
  const [t1, t2, t3] = route("t1", "t2", "t3").backends.map((backend) => [
    { ...backend, networks },
  ]);
  const listed = { ...route(), backends: [...(t1 ?? []), ...(t3 ?? [])], expected: t2 ?? [] };
  const serve = (gossip: ReturnType<typeof member>): ServiceRoute | undefined => {
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([listed], 5);
    return table.next(gossip, true)?.routes[0];
  };

  it("keep their addresses while they are not served (V6)", () => {
    const served = serve(member({ "task/t3": "[0,0]" }));
    expect(served?.backends).to.deep.equal(t1);
    expect(served?.expected?.map((backend) => backend.taskId)).to.deep.equal(["t2", "t3"]);
    expect(served?.expected?.map((backend) => backend.starting)).to.deep.equal([true, undefined]);
  });

  for (const [hosts, framed] of [
    [["192.0.2.1", "192.0.2.2"], "t1 t2"],
    [["192.0.2.1", "192.0.2.1"], ""],
    [["192.0.2.1", "w2"], ""],
    [["w1", "192.0.2.2"], ""],
  ] as const) {
    it(`are framed between ${hosts.join(" and ")}: ${framed || "none"} (V7)`, () => {
      const served = serve(member({ "framed/t1": "1", "framed/t2": "1" }, [...hosts]));
      const all = [...(served?.backends ?? []), ...(served?.expected ?? [])];
      const found = all.filter((backend) => backend.framed).map((backend) => backend.taskId);
      expect(found.join(" ")).to.equal(framed);
    });
  }
});

describe("suspects in the serving table", () => {
  const down = route("t1", "t2", "t3").backends.map((backend) => {
    return { ...backend, suspect: "node" as const };
  });

  it("include busy and unhealthy tasks, whether the leader lists or only expects them", () => {
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([expecting("t1", "t2")], 5);
    const gossip = member({ "task/t1": "[2,0]", "task/t2": "[3,0]", "closed/t2": "[443]" });
    const served = table.next(gossip, true);
    expect(listTasks(served)).to.deep.equal(["t1 unhealthy", "t2 busy"]);
    expect(served?.routes[0]?.backends[1]?.closedPorts).to.deep.equal([443]);
    expect(served?.suspectNodes).to.equal(undefined);
  });

  it("include the tasks of a node that is marked down, unless they drain", () => {
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([{ ...route(), suspects: down }], 5);
    const gossip = member({ "task/t2": "[3,0]", "task/t3": "[1,1]" });
    expect(listTasks(table.next(gossip, true))).to.deep.equal(["t1 node", "t2 busy"]);
    expect(table.listedTasks(gossip, true, OTHER)?.size).to.equal(3);
  });

  it("include this node's own tasks and host ports when it is marked down (V5)", () => {
    const gossip = member();
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([{ ...route("t9"), serviceId: serviceId("s2.1"), hostMode: true }], 5);
    learn(gossip, 8, [
      { ...route(), suspects: down.map((backend) => ({ ...backend, nodeId: SELF })) },
    ]);
    const served = table.next(gossip, false);
    expect(listTasks(served)).to.deep.equal(["t1 node", "t2 node", "t3 node", "t9"]);
    expect(served?.suspectNodes).to.equal(undefined);
  });

  it("keep a host port open while its task is busy, but not while it refuses", () => {
    const table = new ServingTable(SELF);
    table.setLeaderRoutes([{ ...route(), expected: route("t1").backends, hostMode: true }], 5);
    expect(listTasks(table.next(member({ "task/t1": "[3,0]" }), true))).to.deep.equal(["t1 busy"]);
    expect(table.next(member({ "task/t1": "[0,0]" }), true)?.routes).to.deep.equal([]);
  });
});

describe("the endpoints of a node", () => {
  const t1 = taskId("t1");
  const task = { taskId: t1, name: "web.1", hostAddress: "127.65.0.5", targetPorts: [80], pid: 1 };
  const OUT = [{ key: "task/t1", value: "[0,0]" }];

  it("are written once a task was in rotation, and deleted with it", () => {
    const own = new EndpointPublisher();
    own.setListedTasks(new Set());
    const announce = (draining: boolean) =>
      own.onAgentMessage({ kind: "task", task: { ...task, draining } });
    expect(announce(false)).to.deep.equal([]);
    const rotation = own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 });
    expect(rotation).to.deep.equal([{ key: "task/t1", value: "[1,0]" }]);
    expect(announce(true)).to.deep.equal([{ key: "task/t1", value: "[1,1]" }]);
    expect(announce(false), "after a drain, until the next probe").to.deep.equal(OUT);
    expect(own.onAgentMessage({ kind: "task-gone", taskId: t1 })).to.deep.equal([
      { key: "task/t1" },
    ]);
    expect(own.onAgentMessage({ kind: "task-gone", taskId: t1 })).to.deep.equal([]);
  });

  it("mark a task that serves after its stop signal, for every node's table", () => {
    const own = new EndpointPublisher();
    own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 });
    own.onAgentMessage({ kind: "task", task: { ...task, draining: true } });
    own.onAgentMessage({ kind: "task", task: { ...task, draining: false, stopping: true } });
    const writes = own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 });
    // Earlier releases take only 1 for draining.
    expect(writes).to.deep.equal([{ key: "task/t1", value: "[1,2]" }]);

    const table = new ServingTable(SELF);
    table.setLeaderRoutes([expecting("t0", "t1")], 5);
    const [served] = table.next(member({ "task/t1": "[1,2]" }), true)?.routes ?? [];
    expect(served?.backends.map(({ stopping }) => stopping)).to.deep.equal([undefined, true]);
  });

  it("mark an ended task as out of rotation while the table lists it (W1)", () => {
    const own = new EndpointPublisher();
    own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 });
    expect(own.setListedTasks(new Set([t1]))).to.deep.equal([]);
    expect(own.onAgentMessage({ kind: "task-gone", taskId: t1 })).to.deep.equal(OUT);
    expect(own.setListedTasks(new Set([t1]))).to.deep.equal([]);
    expect(own.setListedTasks(new Set())).to.deep.equal([{ key: "task/t1" }]);
    expect(own.setListedTasks(new Set())).to.deep.equal([]);
  });

  it("mark a task that ended under the previous agent before any table is known", () => {
    const own = new EndpointPublisher();
    expect(own.onAgentMessage({ kind: "task-gone", taskId: t1 })).to.deep.equal(OUT);
  });

  it("of a task without ports are written at once: there is nothing to wait for", () => {
    const own = new EndpointPublisher();
    const networks = [{ networkId: networkId("n1"), address: "10.0.9.2" }];
    const unserved = { ...task, targetPorts: [], networks, draining: false };
    const written = [{ key: "task/t1", value: "[1,0]" }];
    expect(own.onAgentMessage({ kind: "task", task: unserved })).to.deep.equal(written);
  });

  it("say nothing of a task without ports or networks: nobody connects to it", () => {
    const own = new EndpointPublisher();
    const unreached = { ...task, targetPorts: [], draining: false };
    expect(own.onAgentMessage({ kind: "task", task: unreached })).to.deep.equal([]);
    expect(own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 })).to.deep.equal([]);
    expect(own.onAgentMessage({ kind: "task-gone", taskId: t1 })).to.deep.equal([]);
  });

  it("mark an unhealthy or busy task with a state that earlier releases read as out", () => {
    const own = new EndpointPublisher();
    const running = { ...task, draining: false };
    const values = [
      own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 }),
      own.onAgentMessage({ kind: "task", task: { ...running, unhealthy: true } }),
      own.onDataPlaneReport({ kind: "out-of-rotation", taskId: t1, reason: "", busy: true }),
      own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 }),
      own.onAgentMessage({ kind: "task", task: running }),
    ].flatMap((writes) => writes.map(({ value }) => value));
    expect(values).to.deep.equal(["[1,0]", "[2,0]", "[3,0]", "[2,0]", "[1,0]"]);
  });

  it("list a task's closed ports, and delete the list with the task", () => {
    const own = new EndpointPublisher();
    own.setListedTasks(new Set());
    expect(
      own.onDataPlaneReport({ kind: "in-rotation", taskId: t1, closedPorts: [443] }),
    ).to.deep.equal([
      { key: "closed/t1", value: "[443]" },
      { key: "task/t1", value: "[1,0]" },
    ]);
    const deleted = [{ key: "task/t1" }, { key: "closed/t1" }];
    expect(own.onAgentMessage({ kind: "task-gone", taskId: t1 })).to.deep.equal(deleted);
  });

  it("tell any number of ports, and no more in the task's key than earlier releases accept", () => {
    const own = new EndpointPublisher();
    own.setListedTasks(new Set());
    const ports = Array.from({ length: 200 }, (_, at) => 4000 + at);
    const writes = [
      ...own.onDataPlaneReport({ kind: "listens", taskId: t1, ports }),
      ...own.onDataPlaneReport({ kind: "in-rotation", taskId: t1, closedPorts: ports }),
    ];
    const keys = new Map(writes.map(({ key, value }) => [key, value]));
    expect(keys.get("task/t1")).to.equal(JSON.stringify([1, 0, ports.slice(0, 64)]));
    const endpoint = decodeTaskEndpoint((key) => keys.get(key), t1);
    expect(endpoint).to.deep.include({ listens: ports, closedPorts: ports });
    const deleted = own.onAgentMessage({ kind: "task-gone", taskId: t1 });
    expect(deleted).to.have.deep.members([...keys.keys()].map((key) => ({ key })));
  });

  it("tell the ports a task was found listening on", () => {
    const own = new EndpointPublisher();
    own.onDataPlaneReport({ kind: "listens", taskId: t1, ports: [3000] });
    const written = [{ key: "task/t1", value: "[1,0,[3000]]" }];
    expect(own.onDataPlaneReport({ kind: "in-rotation", taskId: t1 })).to.deep.equal(written);
  });
});
