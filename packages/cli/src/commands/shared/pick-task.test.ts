import type { ApiNode, ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import { pickRunningTasks } from "./pick-task.ts";

const NODES = [
  { ID: "up", Status: { State: "ready" } },
  { ID: "lost", Status: { State: "down" } },
] as unknown as readonly ApiNode[];

function task(Slot: number, status: object = {}, more: object = {}): ApiTask {
  const Status = { State: "running", Message: "healthy", ContainerStatus: { PID: 7 }, ...status };
  return { Slot, NodeID: "up", DesiredState: "running", Status, ...more } as never;
}

const LOST = { NodeID: "lost" };
const STARTING = { State: "starting" };
const pick = (...tasks: ApiTask[]) => pickRunningTasks(tasks, NODES).map(({ Slot }) => Slot);

describe("the tasks that can run a command", () => {
  it("are the healthy ones by slot, and then those that are starting or unhealthy", () => {
    const tasks = [task(10), task(1, STARTING), task(2, { Message: "unhealthy" }), task(3)];
    expect(pick(...tasks)).to.deep.equal([3, 10, 1, 2]);
  });

  it("are on a lost node only if there is no other", () => {
    expect(pick(task(1, {}, LOST), task(2, STARTING))).to.deep.equal([2]);
    expect(pick(task(1, {}, LOST))).to.deep.equal([1]);
  });

  it("have a process, and are not being stopped", () => {
    const tasks = [
      task(1, { ...STARTING, ContainerStatus: undefined }),
      task(2, { State: "failed" }),
      task(3, {}, { DesiredState: "shutdown" }),
      task(4, {}, { DesiredState: "remove" }),
      task(5, {}, { DesiredState: "complete" }),
    ];
    expect(pick(...tasks)).to.deep.equal([5]);
  });
});
