import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { expect } from "chai";
import * as fc from "fast-check";
import {
  LOG_FRAME_BYTES_MAX,
  parseLogLine,
  readLogLineBatches,
  type TaskLogLine,
  withRequestTime,
} from "./log-frames.ts";

function frame(text: string, stream: 1 | 2 = 1): Buffer {
  const header = Buffer.alloc(8);
  header[0] = stream;
  header.writeUInt32BE(Buffer.byteLength(text), 4);
  return Buffer.concat([header, Buffer.from(text)]);
}

async function read(chunks: readonly Buffer[]): Promise<TaskLogLine[]> {
  const lines: TaskLogLine[] = [];
  // The reader only iterates over the chunks, so any stream will do.
  const response = Readable.from(chunks) as IncomingMessage;
  for await (const batch of readLogLineBatches(response)) lines.push(...batch);
  return lines;
}

const DETAILS =
  "com.docker.swarm.node.id=n1,com.docker.swarm.service.id=s1,com.docker.swarm.task.id=t1";

describe("frames of logs", () => {
  it("name task, node, time and stream", () => {
    const line = parseLogLine(`2026-01-01T00:00:00.000000001Z ${DETAILS} hello world\n`, true);
    expect(line).to.deep.equal({
      stream: "stderr",
      time: "2026-01-01T00:00:00.000000001Z",
      taskId: "t1",
      nodeId: "n1",
      text: "hello world",
    });
  });

  it("keep a line without a prefix", () => {
    expect(parseLogLine("plain\n", false)).to.include({ text: "plain", taskId: "", time: "" });
  });

  it("are reassembled however the stream is split", async () => {
    const texts = ["one\n", "", "zwei ä\n", "3\n"];
    const whole = Buffer.concat(texts.map((text) => frame(`${DETAILS} ${text}`)));
    await fc.assert(
      fc.asyncProperty(fc.array(fc.nat(whole.length), { maxLength: 6 }), async (cuts) => {
        const at = [0, ...[...cuts].sort((a, b) => a - b), whole.length];
        const chunks = at.slice(1).map((end, index) => whole.subarray(at[index], end));
        const lines = await read(chunks.filter((chunk) => chunk.length > 0));
        expect(lines.map((line) => line.text)).to.deep.equal(["one", "", "zwei ä", "3"]);
      }),
      { numRuns: 50 },
    );
  });

  it("end the stream when a header announces more than the limit", async () => {
    const longest = frame("x".repeat(LOG_FRAME_BYTES_MAX));
    const header = frame("x".repeat(LOG_FRAME_BYTES_MAX + 1)).subarray(0, 8);
    const response = Readable.from([longest, header, frame("unread\n")]);
    const lines = readLogLineBatches(response as IncomingMessage);
    expect((await lines.next()).value)
      .to.have.nested.property("0.text")
      .with.length(LOG_FRAME_BYTES_MAX);
    expect((await lines.next()).value)
      .to.have.property("error")
      .that.includes("1048577 bytes");
    expect(response.destroyed).to.equal(true);
  });

  it("are dropped if truncated", async () => {
    const cut = frame("half a line\n").subarray(0, 12);
    expect(await read([frame("whole\n"), cut])).to.have.length(1);
  });
});

describe("the time of an access log line", () => {
  const READ_AT = "2027-01-01T00:00:00.000000000Z";
  const timeOf = (text: string) => withRequestTime(parseLogLine(`${READ_AT} ${text}`, false)).time;

  it("is that of the request, in both formats", () => {
    const combined = '::1 - [a:b] [02/Nov/2026:23:30:01 +0000] "GET /[1:2] HTTP/1.1" 200 12';
    expect(timeOf(combined)).to.equal("2026-11-02T23:30:01.000000000Z");
    const json = '{"time":"2026-11-02T23:30:01.250Z","client":"::1"}';
    expect(timeOf(json)).to.equal("2026-11-02T23:30:01.250000000Z");
  });

  it("stays if the line has none", () => {
    for (const text of ["", "cut 200 12", '{"time":"x"}']) expect(timeOf(text)).to.equal(READ_AT);
  });
});
