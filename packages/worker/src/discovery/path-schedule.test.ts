import { type NodeId, networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import { PathSchedule, selectSharingNodes } from "./path-schedule.ts";

const [A, B, C] = [nodeId("a"), nodeId("b"), nodeId("c")];
const DEAD = { check: "path", problem: "dead", remedy: "" };
const BUSY = { ...DEAD, check: "unchecked" };

/** Polls every 5 s for an hour, and returns the nodes that were checked. */
function runHour(schedule: PathSchedule, count: number, deadCount: number): readonly NodeId[] {
  const peers = new Set(Array.from({ length: count }, (_, at) => nodeId(String(at))));
  const checked: NodeId[] = [];
  for (let now = 0; now < 3_600_000; now += 5000) {
    const id = schedule.next(now, peers);
    if (id === undefined) continue;
    checked.push(id);
    schedule.record(now, id, Number(id) < deadCount ? [DEAD] : []);
  }
  return checked;
}

describe("the schedule of path checks", () => {
  it("checks each new peer, and then one a minute in turn", () => {
    for (const count of [1, 10, 200]) {
      const checked = runHour(new PathSchedule(), count, 0);
      expect(checked.length - count).to.be.within(40, 60);
      expect(checked).to.deep.equal(checked.map((_, at) => String(at % count)));
    }
  });

  it("reports a few of many dead paths, and goes on checking all", () => {
    const schedule = new PathSchedule();
    expect(new Set(runHour(schedule, 21, 20).slice(-40)).size).to.equal(21);
    expect(schedule.faults()).to.have.length(4);
  });

  it("reports a path from its second failure in a row until it works", () => {
    const schedule = new PathSchedule();
    const counts = [[DEAD], [], [DEAD], [BUSY], [BUSY], [DEAD], [DEAD], [BUSY], []].map((found) => {
      schedule.record(0, B, found);
      return schedule.faults().length;
    });
    expect(counts).to.deep.equal([0, 0, 0, 0, 0, 0, 1, 1, 0]);
  });

  it("forgets a node that is down or shares no network", () => {
    const schedule = new PathSchedule();
    runHour(schedule, 1, 1);
    expect(schedule.next(4_000_000, new Set())).to.equal(undefined);
    expect(schedule.faults()).to.deep.equal([]);
  });
});

describe("nodes that share a network", () => {
  const route = (
    node: NodeId,
    network: string,
    ports: ServiceRoute["ports"] = [],
  ): ServiceRoute => {
    const networks = [{ networkId: networkId(network), address: "" }];
    const backend = { taskId: taskId(node), nodeId: node, address: "", dataAddress: "", networks };
    return { serviceId: serviceId(node), name: node, ports, backends: [backend] };
  };

  it("both have a task on it", () => {
    const routes = [route(A, "front"), route(B, "front"), route(C, "back")];
    expect([B, C].filter(selectSharingNodes(A, routes))).to.deep.equal([B]);
  });

  it("include both ends of the way from a published port to its task", () => {
    const routes = [route(C, "back", [{ publishedPort: 80, targetPort: 80 }])];
    expect([B, C].filter(selectSharingNodes(A, routes))).to.deep.equal([C]);
    expect([A, B].filter(selectSharingNodes(C, routes))).to.deep.equal([A, B]);
  });
});
