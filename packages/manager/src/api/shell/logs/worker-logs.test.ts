import { clusterId, nodeId, taskId } from "@skein/common/ids";
import type { Link, LinkReceiver } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import { logCreditSchema, logMessageCost } from "@skein/common/wire/log-messages";
import { expect } from "chai";
import { LOG_INBOX_BYTES_MAX, WorkerLogStream } from "./worker-logs.ts";

const REQUEST = { taskIds: [], follow: true, stdout: true, stderr: true, window: 40_000 };
const metrics = { count: () => undefined, gauge: () => undefined, observeMs: () => undefined };
const LINE = encode({
  kind: "line",
  taskId: taskId("t1"),
  stream: "stdout",
  atNs: "1",
  line: Buffer.alloc(10_000),
});

/** A node whose link records what the manager does with it. */
class Node {
  credit = 0;
  isPaused = false;
  receiver: LinkReceiver | undefined;
  readonly logs: WorkerLogStream;

  constructor() {
    const dialLogs = (_node: string, receiver: LinkReceiver) => {
      this.receiver = receiver;
      return { cancel: () => undefined };
    };
    this.logs = new WorkerLogStream({ dialLogs, metrics }, "node", REQUEST);
    this.receiver?.opened(this.#link());
  }

  send(lines: number): void {
    for (let count = 0; count < lines; count += 1) this.receiver?.message(LINE);
  }

  #link(): Link {
    return {
      peer: { nodeId: nodeId("node"), role: "worker", clusterId: clusterId("test") },
      remote: "127.0.0.1:1",
      send: (bytes) => {
        const message = decode(logCreditSchema, bytes);
        if (message.ok) this.credit += message.value.credit;
        return true;
      },
      queuedBytes: () => 0,
      pause: () => void Object.assign(this, { isPaused: true }),
      resume: () => void Object.assign(this, { isPaused: false }),
      close: () => undefined,
    };
  }
}

describe("worker-logs", () => {
  it("reports a removed node", async () => {
    const logs = new WorkerLogStream({ dialLogs: () => undefined, metrics }, "gone", REQUEST);
    await logs.filled();
    expect(logs.take().end).to.deep.equal({ failure: "it was removed from the cluster" });
  });

  it("gives credit only for lines that were taken (W1)", () => {
    const node = new Node();
    node.send(4);
    expect(node.credit).to.equal(0);
    expect(node.logs.take().lines).to.have.length(4);
    expect([node.credit, node.isPaused]).to.deep.equal([4 * logMessageCost(LINE), false]);
  });

  it("adds a request to an open link, and ends after the last one", () => {
    const { logs, receiver } = new Node();
    const endAfter = (message: object) => {
      receiver?.message(encode(message));
      return logs.take().end;
    };
    expect(logs.add(REQUEST)).to.equal(true);
    expect(endAfter({ kind: "end" })).to.equal(undefined);
    expect(endAfter({ kind: "end" })).to.deep.equal({ failure: undefined });
    expect(logs.add(REQUEST)).to.equal(false);
  });

  it("pauses a node that ignores its window, and loses no line (W1, W2)", () => {
    const node = new Node();
    const sent = Math.ceil(LOG_INBOX_BYTES_MAX / LINE.length);
    node.send(sent);
    expect(node.isPaused).to.equal(true);
    node.receiver?.closed({ kind: "closed", reason: "the worker ends" });
    const batches = [node.logs.take()];
    while (batches.at(-1)?.end === undefined) batches.push(node.logs.take());
    expect(batches.flatMap(({ lines }) => lines)).to.have.length(sent);
    expect(batches.at(-1)?.end).to.deep.equal({ failure: "the worker ends" });
    expect(node.isPaused).to.equal(false);
  });
});
