import type { TaskState } from "@skein/common/model/task-state";
import { wallTime } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import { decideLayerUse, type LayerUse } from "./layer-use.ts";

describe("a task's writable layer", () => {
  const spec = { process: { labels: {} } };
  const once = { spec: { ...spec, restart: { condition: "none" } } };

  // The last column says how long after the end the node still has a leader.
  const rows: [LayerUse, string, TaskState, object, number?][] = [
    ["needed", "while it stops", "running", { desired: "shutdown" }, 60_000],
    ["needed", "without a leader", "failed", {}],
    ["needed", "after a reboot without a leader", "shutdown", {}],
    ["undecided", "just after its end", "failed", {}, 9999],
    ["unneeded", "if its leader cannot record the end", "failed", {}, 10_000],
    ["unneeded", "once it is withdrawn", "failed", { desired: "shutdown" }],
    ["unneeded", "after a job", "complete", { restartable: false }],
    ["unneeded", "if it never restarts", "failed", once],
  ];
  for (const [use, when, state, change, ledMs] of rows) {
    it(`is ${use} ${when}`, () => {
      const task = { desired: "running", restartable: true, spec, ...change } as Assignment;
      const node = { hasLeader: ledMs !== undefined, wall: ledMs ?? 60_000 };
      expect(decideLayerUse(task, { state, at: wallTime(0) }, node)).to.equal(use);
    });
  }
});
