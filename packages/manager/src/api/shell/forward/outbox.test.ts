import { setImmediate as nextTurn } from "node:timers/promises";
import { requestId } from "@skein/common/ids";
import type { Link, LinkReceiver } from "@skein/common/io/network";
import { LINK_QUEUE_BYTES_MAX, MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { expect } from "chai";
import type { ApiBackend } from "../backend.ts";
import { LeaderCallClient } from "./call-client.ts";
import { createLeaderCallReceiver } from "./call-server.ts";

const CALLS = 400;
const body = new Uint8Array(60_000);

/** Opens one direction of a link. Nothing arrives until the returned function is called. */
function openDirection(from: LinkReceiver, to: LinkReceiver): () => void {
  const queue: Uint8Array[] = [];
  const queuedBytes = () => queue.reduce((sum, { length }) => sum + length, 0);
  from.opened({ queuedBytes, send: (bytes) => queue.push(bytes) > 0 } as Link);
  return () => {
    expect(queuedBytes()).to.be.at.most(LINK_QUEUE_BYTES_MAX);
    for (const bytes of queue.splice(0)) {
      expect(bytes.length).to.be.at.most(MESSAGE_BYTES_MAX);
      to.message(bytes);
    }
    from.drained?.();
  };
}

async function repeat(deliver: () => void): Promise<void> {
  for (let turn = 0; turn < CALLS; turn += 1) await nextTurn().then(deliver);
}

describe("a burst of calls to the leader on a slow link", () => {
  let client: LeaderCallClient;
  afterEach(() => client.close());

  async function startBurst() {
    let near!: LinkReceiver;
    const dialCalls = (receiver: LinkReceiver) => {
      near = receiver;
      return { cancel: () => undefined };
    };
    client = new LeaderCallClient({ dialCalls, leaderId: () => "m1" } as unknown as ApiBackend);
    const call = { method: "POST", url: "/", headers: {}, request: requestId("r1"), body };
    const kinds = Promise.all(
      Array.from({ length: CALLS }, async () => (await client.call("m1", call)).kind),
    );

    const executed: number[] = [];
    const far = createLeaderCallReceiver(({ id }) => {
      executed.push(id);
      return Promise.resolve({ id, status: 200, headers: {}, body });
    });
    await nextTurn();
    return { kinds, executed, there: openDirection(near, far), back: openDirection(far, near) };
  }

  it("is answered within the link's limits in both directions", async () => {
    const { kinds, executed, there, back } = await startBurst();
    await repeat(there);
    await repeat(back);
    expect(executed).to.deep.equal(Array.from({ length: CALLS }, (_, at) => at + 1));
    expect(new Set(await kinds)).to.deep.equal(new Set(["answer"]));
  });

  it("executes no call that was reported as not delivered", async () => {
    const { kinds, executed, there } = await startBurst();
    client.close();
    await repeat(there);
    expect(executed.length).to.be.within(1, CALLS - 1);
    expect((await kinds).indexOf("not-delivered")).to.equal(executed.length);
  });
});
