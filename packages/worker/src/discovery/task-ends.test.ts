import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import fc from "fast-check";
import type { TaskRun } from "../dataplane/protocol.ts";
import { ENDED_ADDRESS_MS, KERNEL_LINGER_MS, REPLACED_TASK_RESET_MS } from "./limits.ts";
import { decodeTaskRuns, NamespacePublisher } from "./namespace-keys.ts";
import { type ClusterEvidence, TaskEnds } from "./task-ends.ts";

const NODE = nodeId("node");
const ADDRESS = "10.65.128.3";
const VIP = "10.65.128.2";
const DB: TaskRun = { taskId: taskId("db"), run: "first", addresses: [ADDRESS] };
const TARGET = { addresses: [ADDRESS], vips: [VIP], isPublished: false };
const NOTHING = { udp: [], tcp: [], ended: [], restarted: [] };
const RESET = { udp: [ADDRESS], tcp: [ADDRESS], ended: [TARGET], restarted: [] };

function toRoute(task: string, node = NODE): ServiceRoute {
  const on = { networkId: networkId("back"), network: "back", subnet: "10.65.128.0/23" };
  const networks = [{ networkId: on.networkId, address: ADDRESS }];
  const where = { nodeId: node, dataAddress: "192.0.2.2:4789", address: "10.65.0.3", networks };
  return {
    serviceId: serviceId("db"),
    name: "db",
    ports: [],
    names: { dnsrr: false, attachments: [{ ...on, aliases: [], vip: VIP }], namedPorts: [] },
    backends: [{ taskId: taskId(task), ...where }],
  };
}

function given(
  state: ReturnType<ClusterEvidence["getNodeState"]>,
  ...routes: readonly ServiceRoute[]
): ClusterEvidence {
  return { routes, getNodeState: () => state };
}

function toList(...runs: readonly TaskRun[]) {
  return new Map(runs.map((run) => [run.taskId, run]));
}

describe("the end of a task's flows", () => {
  const listed = given("responds", toRoute("db"));
  let ends: TaskEnds;
  beforeEach(() => {
    ends = new TaskEnds();
    ends.observe(0, NODE, 1, toList(DB));
    expect(ends.decide(0, listed)).to.equal(undefined);
  });

  it("does not come with a drain, or with the silence of its node (F1)", () => {
    for (const evidence of [given("responds"), given("silent", toRoute("db"))]) {
      expect(ends.decide(1, evidence)).to.equal(undefined);
      expect(ends.decide(86_400_000, evidence)).to.equal(undefined);
      expect(ends.wakeAt()).to.equal(undefined);
    }
  });

  it("moves UDP at once, and resets TCP when the task's namespace has sent its last bytes", () => {
    ends.observe(10, NODE, 1, toList());
    expect(ends.decide(10, listed)).to.deep.equal({ ...NOTHING, udp: [ADDRESS] });
    expect(ends.wakeAt()).to.equal(10 + KERNEL_LINGER_MS);
    expect(ends.decide(10 + KERNEL_LINGER_MS, given("responds"))).to.deep.equal(RESET);
    expect(ends.decide(20 + KERNEL_LINGER_MS, given("responds"))).to.equal(undefined);
    const later = 10 + KERNEL_LINGER_MS + ENDED_ADDRESS_MS;
    expect(ends.wakeAt()).to.equal(later);
    expect(ends.decide(later, given("responds"))).to.deep.equal(NOTHING);
  });

  it("comes at once when a new agent lacks the task, although the leader still lists it", () => {
    ends.observe(10, NODE, 2, toList());
    expect(ends.decide(10, listed)).to.deep.equal(RESET);
  });

  it("comes at once when the node is removed", () => {
    expect(ends.decide(10, given("removed"))).to.deep.equal(RESET);
  });

  it("only probes a task that a new agent has adopted", () => {
    ends.observe(10, NODE, 2, toList({ ...DB, run: "second", addresses: [] }));
    expect(ends.decide(10, listed)).to.deep.equal({ ...NOTHING, restarted: [TARGET] });
  });

  it("frees the address when the same task starts again (F3)", () => {
    ends.observe(10, NODE, 2, toList());
    ends.decide(10, listed);
    ends.observe(20, NODE, 2, toList({ ...DB, run: "second" }));
    expect(ends.decide(20, listed)).to.deep.equal({ ...NOTHING, restarted: [TARGET] });
  });

  it("spares an address that another task has by now (F3)", () => {
    ends.observe(10, NODE, 2, toList());
    const flows = ends.decide(10, given("responds", toRoute("other", nodeId("old"))));
    expect(flows).to.deep.equal({ ...NOTHING, ended: [TARGET] });
  });

  it("does not let a node end the task of another", () => {
    ends.observe(10, nodeId("other"), 1, toList(DB));
    ends.observe(20, nodeId("other"), 2, toList());
    expect(ends.decide(20, listed)).to.deep.include({ udp: [], tcp: [] });
  });

  it("comes after a stated time for a replaced task on a silent node (F2)", () => {
    expect(ends.decide(10, given("silent"))).to.deep.equal({ ...NOTHING, udp: [ADDRESS] });
    expect(ends.decide(9 + REPLACED_TASK_RESET_MS, given("silent"))).to.equal(undefined);
    expect(ends.decide(10 + REPLACED_TASK_RESET_MS, given("silent"))).to.deep.equal(RESET);
  });

  it("does not come for a task that is newer than this node's routes", () => {
    const newer = { taskId: taskId("newer"), run: "first", addresses: ["10.65.128.4"] };
    ends.observe(10, NODE, 1, toList(DB, newer));
    expect(ends.decide(10, given("silent", toRoute("db")))).to.equal(undefined);
  });

  it("does not come if that node returns in time with the task", () => {
    ends.decide(10, given("silent"));
    expect(ends.decide(20, given("responds"))).to.deep.equal(NOTHING);
    expect(ends.wakeAt()).to.equal(undefined);
  });
});

describe("the gossiped list of a node's tasks", () => {
  const runs = fc.uniqueArray(
    fc.record({
      taskId: fc.constantFrom("a", "b", "c").map(taskId),
      run: fc.constantFrom("first", "second"),
      addresses: fc.subarray([ADDRESS, "fd00::3"]),
    }),
    { selector: (run) => run.taskId },
  );

  it("never lacks a running task, however few of its writes have arrived", () => {
    fc.assert(
      fc.property(fc.array(runs), (lists) => {
        const publisher = new NamespacePublisher();
        const keys = new Map<string, string>();
        for (const list of lists) {
          const before = decodeTaskRuns([...keys]);
          for (const { key, value } of publisher.publish(list)) {
            if (value === undefined) keys.delete(key);
            else keys.set(key, value);
            const now = decodeTaskRuns([...keys]);
            const staying = list.filter((run) => before?.has(run.taskId) ?? true);
            for (const run of staying) expect(now?.has(run.taskId)).not.to.equal(false);
          }
          expect(decodeTaskRuns([...keys])).to.deep.equal(
            toList(...list.map((run) => ({ ...run }))),
          );
        }
      }),
    );
  });

  it("is unknown for a node that is starting, or with anything but addresses", () => {
    expect(decodeTaskRuns([["task/db", "[1,0]"]])).to.equal(undefined);
    for (const address of ["", "10.0.0.1 }", "10.0.0.0/8", "10.0.0.1\n", "fd00::0:3", "db"]) {
      const keys = [
        ["net/db", JSON.stringify(["a", [address]])],
        ["nets", "1"],
      ] as const;
      expect(decodeTaskRuns(keys), address).to.equal(undefined);
    }
  });
});
