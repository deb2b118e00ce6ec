import { containerId } from "@skein/common/api/container";
import { taskId } from "@skein/common/ids";
import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import type { ApiRequest } from "../../api/client.ts";
import { createInTasks } from "./exec.ts";

/** Tasks 1 and 2 share a node. */
const TASKS = ["a", "a", "b", "c"].map((NodeID, at) => ({ ID: `${at + 1}`.repeat(25), NodeID }));

/** `answers` has a status for each task. 0 stands for a timeout. */
async function create(answers: readonly number[], tasks = TASKS) {
  const asked: number[] = [];
  const call = async ({ path, signal }: ApiRequest) => {
    const at = TASKS.findIndex(({ ID }) => path.includes(containerId(taskId(ID))));
    const status = answers[at] ?? 201;
    asked.push(at + 1);
    // Only the last node may take as long as it needs.
    expect(signal !== undefined).to.equal(at < 3);
    return status === 201 ? ok({ Id: `exec-${at + 1}` }) : fail({ status, message: `${status}` });
  };
  const request = { name: "db", body: {}, what: "run true in db" };
  const result = await createInTasks({ call } as never, tasks as never, request).catch(String);
  return { asked, result };
}

describe("an exec in a service", () => {
  it("is created in the first task only", async () => {
    expect(await create([])).to.deep.equal({ asked: [1], result: "exec-1" });
  });

  it("passes over a node that is unreachable or silent, with all its tasks", async () => {
    expect(await create([503])).to.deep.equal({ asked: [1, 3], result: "exec-3" });
    expect(await create([0, 0, 0])).to.deep.equal({ asked: [1, 3, 4], result: "exec-4" });
  });

  it("passes over a task that has ended or is paused, but not over its node", async () => {
    expect(await create([409])).to.deep.equal({ asked: [1, 2], result: "exec-2" });
    expect(await create([404])).to.deep.equal({ asked: [1, 2], result: "exec-2" });
  });

  it("fails with the last task's error, or says that none runs", async () => {
    expect((await create([503, 503, 503, 409])).result).to.contain("Cannot run true in db: 409");
    expect((await create([], [])).result).to.contain("the service has no running task");
  });
});
