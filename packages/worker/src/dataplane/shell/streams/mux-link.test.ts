import { setImmediate as nextTurn } from "node:timers/promises";
import { clusterId, nodeId, taskId } from "@skein/common/ids";
import type { Link } from "@skein/common/io/network";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import { decodeStreamMessage } from "../../stream-batch.ts";
import { encodeStreamFrame, type StreamFrame } from "../../stream-frame.ts";
import { type MuxEvents, MuxLink } from "./mux-link.ts";

const ignore = (): void => undefined;
const PONG = encodeStreamFrame(0, { kind: "pong" });

/** `sent` ends the turn, and returns its messages. */
async function open(events: Partial<MuxEvents> = {}) {
  const messages: Uint8Array[] = [];
  const link: Link = {
    peer: { nodeId: nodeId("n"), role: "worker", clusterId: clusterId("c") },
    remote: "",
    send: (bytes) => messages.push(bytes) > 0,
    queuedBytes: () => 0,
    pause: ignore,
    resume: ignore,
    close: (reason) => expect.fail(reason),
  };
  const mux = new MuxLink(
    link,
    { now: () => instant(0) },
    { open: ignore, idle: ignore, alive: ignore, ...events },
  );
  const sent = () => nextTurn().then(() => messages.splice(0));
  return { mux, sent, announcement: await sent() };
}

function listFrames(messages: readonly Uint8Array[]): readonly StreamFrame[] {
  return messages
    .map(decodeStreamMessage)
    .flatMap((decoded) => (decoded.ok ? decoded.value : expect.fail(decoded.error)))
    .map(({ frame }) => frame);
}

describe("MuxLink", () => {
  it("announces itself, and marks once the peer runs", async () => {
    const { mux, sent, announcement } = await open();
    expect(listFrames(announcement)).to.deep.equal([{ kind: "window", bytes: 0 }]);
    for (const bytes of announcement) mux.message(bytes);
    expect(listFrames(await sent())).to.deep.equal([{ kind: "mark" }]);
  });

  it("sends the frames of one turn in one message", async () => {
    const { mux, sent, announcement } = await open();
    for (const bytes of announcement) mux.message(bytes);
    await sent();
    for (const stream of [1, 2]) mux.send(stream, { kind: "data", payload: "hello" });
    const value = [1, 2].map((stream) => ({ stream, frame: { kind: "data", payload: "hello" } }));
    expect((await sent()).map(decodeStreamMessage)).to.deep.equal([{ ok: true, value }]);
  });

  it("asks for open requests, and gets the answer", async () => {
    const answers: unknown[] = [];
    const asker = await open({ requests: (...answer) => answers.push(answer) });
    const peer = await open({ countRequests: (task) => (task === "t1" ? 3 : 0) });
    asker.mux.askRequests(taskId("t1"));
    const question = await asker.sent();
    const refused = { kind: "refused", code: "draining", reason: "t1" } as const;
    expect(listFrames(question)).to.deep.equal([refused]);
    for (const bytes of question) peer.mux.message(bytes);
    for (const bytes of await peer.sent()) asker.mux.message(bytes);
    expect(answers).to.deep.equal([["t1", 3]]);
  });

  it("marks one stream as the proxy's", async () => {
    const opened: unknown[] = [];
    const dialler = await open();
    const peer = await open({ open: (stream, _open, asProxy) => opened.push([stream, asProxy]) });
    for (const stream of [1, 2, 3]) {
      if (stream === 2) dialler.mux.markAsProxy(stream);
      dialler.mux.send(stream, { kind: "open", taskId: taskId("t1"), port: 80, transport: "tcp" });
    }
    for (const bytes of [...dialler.announcement, ...(await dialler.sent())])
      peer.mux.message(bytes);
    expect(opened).to.deep.equal([
      [1, false],
      [2, true],
      [3, false],
    ]);
  });

  it("counts a frame as a sign of life only in the turn in which it arrived", async () => {
    const { mux, sent } = await open();
    const alive: string[] = [];
    mux.message(PONG);
    mux.checkAlive(() => alive.push("same turn"));
    expect(await sent()).to.deep.equal([]);
    mux.checkAlive(() => alive.push("next turn"));
    expect(listFrames(await sent())).to.deep.equal([{ kind: "ping" }]);
    expect(alive).to.deep.equal(["same turn"]);
    mux.message(PONG);
    await sent();
    expect(alive).to.deep.equal(["same turn", "next turn"]);
  });
});
