import { type TaskId, taskId } from "@skein/common/ids";
import { expect } from "chai";
import { buildFinalStatus } from "../agent/task-status.ts";
import type { EngineEvent } from "../engine/engine.ts";
import { connectToNetworkPlane } from "./networked-engine.ts";

describe("a task that is stopped because its network is gone", () => {
  it("has that as its error, unlike one that the agent stops", () => {
    let emit: (event: EngineEvent) => void = () => undefined;
    let lose: (task: TaskId) => void = () => undefined;
    const backends = {
      engine: {
        onEvent: (listener: typeof emit) => void (emit = listener),
        stop: (task: TaskId) => emit({ kind: "exited", taskId: task, exitCode: 0, stopped: true }),
      },
      plane: { onLost: (listener: typeof lose) => void (lose = listener), detach: () => undefined },
      dataPlane: { post: () => undefined, onMessage: () => undefined },
    };
    const { engine } = connectToNetworkPlane(backends as never, expect.fail);
    const errors: (string | undefined)[] = [];
    engine.onEvent((event) => {
      if (event.kind === "exited") errors.push(buildFinalStatus(event, event as never).error);
    });
    lose(taskId("a"));
    engine.stop(taskId("a"));
    expect(errors).to.deep.equal([
      "its network was lost: the node's namespace for tasks no longer exists",
      undefined,
    ]);
  });
});

describe("a task that ran when its machine lost power", () => {
  it("has that in its error", () => {
    const context = { stopped: false, unhealthy: undefined, assignment: undefined, message: "" };
    expect(buildFinalStatus({ isLost: true }, context).error).to.equal(
      "task: non-zero exit (137): its machine went off",
    );
  });
});
