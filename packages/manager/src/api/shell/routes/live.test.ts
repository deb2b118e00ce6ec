import { once } from "node:events";
import { PassThrough } from "node:stream";
import { expect } from "chai";
import { liveStreamHandler } from "./live.ts";

describe("the live stream", () => {
  it("sends heartbeats while Raft takes steps that change nothing", async () => {
    // A leader does that while it dials a dead follower.
    const watch = (changed: () => void) => {
      const timer = setInterval(changed, 20).unref();
      return { cancel: () => clearInterval(timer) };
    };
    const raft = { count: 0, eventsAfter: () => [], watch };
    const backend = { wall: () => 7, storeNow: () => 7, raft };
    const request = {
      query: new URLSearchParams("only=raft"),
      budget: { writable: async () => true },
    };
    const reply = await liveStreamHandler(backend as never, request as never);
    if (reply.kind !== "stream") throw new Error(`expected a stream, not ${reply.kind}`);
    const response = new PassThrough({ objectMode: true });
    const readLine = async (): Promise<unknown> => {
      const [line] = await once(response, "data", { signal: AbortSignal.timeout(10_000) });
      return JSON.parse(line);
    };
    try {
      const first = readLine();
      void reply.run(response as never);
      expect(await first).to.deep.equal({ at: 7, whole: true });
      expect(await readLine()).to.deep.equal({ at: 7 });
    } finally {
      response.destroy();
    }
  });
});
