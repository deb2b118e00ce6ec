import { taskId } from "@skein/common/ids";
import { MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { instant } from "@skein/common/time";
import { decode, encode } from "@skein/common/wire/codec";
import { fromWorkerSchema } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import { TASKS_MAX } from "../limits.ts";
import { buildWorkerHello } from "./hello.ts";
import { StatusOutbox } from "./status-outbox.ts";
import { DESCRIPTION } from "./testing.ts";

describe("the hello of a full node whose tasks have long errors", () => {
  it("names every task, and each status arrives in a message that a leader reads", () => {
    const status = {
      state: "failed",
      at: 1,
      message: "",
      error: `${"x".repeat(2000)}: why`,
    } as const;
    const tasks = Array.from({ length: TASKS_MAX }, (_, at) => ({
      taskId: taskId(String(at).padStart(25, "t")),
      status,
    }));
    const outbox = new StatusOutbox();
    const node = { name: "w", availability: "active", describe: () => DESCRIPTION } as const;
    const hello = buildWorkerHello(node, tasks, outbox);
    const messages = [hello];
    const reports = hello.kind === "hello" ? [...hello.tasks] : [];
    expect(reports.length).to.equal(TASKS_MAX);
    for (let batch = outbox.next(instant(0)); batch; batch = outbox.next(instant(0))) {
      messages.push({ kind: "status", ...batch });
      reports.push(...batch.reports);
      outbox.stored(batch.sequence);
    }
    for (const bytes of messages.map((message) => encode(message))) {
      expect(bytes.length).to.be.below(MESSAGE_BYTES_MAX);
      expect(decode(fromWorkerSchema, bytes).ok).to.equal(true);
    }
    expect(reports.filter((one) => one.status.error?.endsWith(": why")).length).to.equal(TASKS_MAX);
  });
});
