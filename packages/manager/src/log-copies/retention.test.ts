import { expect } from "chai";
import { LOG_RETENTION_MS } from "./limits.ts";
import { type LogCopyFile, pickCopiesToEvict, pickCopiesToRemove } from "./retention.ts";

describe("the retention of task output", () => {
  const now = 2 * LOG_RETENTION_MS;
  const live = (taskId: string, at: number, nodeId = "n", bytes = 10): LogCopyFile => {
    return { nodeId, taskId, bytes, at };
  };
  const deleted = (taskId: string, deletedAt: number): LogCopyFile => ({
    ...live(taskId, deletedAt),
    deleted: { serviceId: "s", serviceName: "web", name: "web.1", nodeName: "n", deletedAt },
  });
  const removed = (files: readonly LogCopyFile[], missingBytes = 0) => {
    const isInStore = ({ taskId }: LogCopyFile) => taskId.startsWith("live");
    return pickCopiesToRemove(files, { now, isInStore, missingBytes }).map(({ taskId }) => taskId);
  };

  it("ends a week after the task was deleted, and soon for a task that was never known", () => {
    const files = [
      live("live", 0),
      live("unknown", now - 3_600_000),
      live("just uploaded", now),
      deleted("old", now - LOG_RETENTION_MS),
      deleted("recent", now - LOG_RETENTION_MS + 1),
    ];
    expect(removed(files)).to.deep.equal(["unknown", "old"]);
  });

  it("bounds the number of deleted tasks, and keeps those that run", () => {
    const crashes = Array.from({ length: 16_385 }, (_, at) => deleted(`${at}`, now - 20_000 + at));
    expect(removed([live("live", 0), ...crashes])).to.deep.equal(["0", "1"]);
  });

  it("drops the records of silent job runs before any output", () => {
    const silent = (id: string, at: number) => ({ ...deleted(id, at), bytes: 0, at: 0 });
    const files = [deleted("output", 1), silent("older", 2), silent("newer", 3)];
    const dropped = pickCopiesToEvict(files, 0).map(({ taskId }) => taskId);
    expect(dropped).to.deep.equal(["older", "newer", "output"]);
  });

  it("frees a nearly full disk from the oldest deleted tasks", () => {
    const files = [
      deleted("c", now),
      live("live", 0),
      deleted("a", now - 2),
      deleted("b", now - 1),
    ];
    expect(removed(files, 15)).to.deep.equal(["a", "b"]);
  });

  it("evicts over the size limit, oldest first from the node that has the most", () => {
    const files = [
      live("t", 1, "a"),
      live("t", 3, "b", 40),
      live("t", 2, "b", 40),
      live("t", 4, "c", 20),
    ];
    expect(pickCopiesToEvict(files, 110)).to.deep.equal([]);
    expect(pickCopiesToEvict(files, 80)).to.deep.equal([files[2]]);
    expect(pickCopiesToEvict(files, 40)).to.deep.equal([files[2], files[1]]);
  });
});
