import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import type { Conn } from "../../dataplane/shell/sockets/conn.ts";
import { OUTBOUND_TIMEOUT_MS } from "./limits.ts";
import { OutboundTimeout } from "./outbound-timeout.ts";

/** Runs one connection for ten minutes. `countAt` gives the kernel's retransmissions in a row. */
async function run(bytesWritten: number, countAt: (ms: number) => number) {
  const seen = { resetAt: undefined as number | undefined, reads: 0, keepAliveSeconds: 0 };
  const timers: { readonly at: number; readonly run: () => void }[] = [];
  let now = 0;
  const after = (ms: number, callback: () => void) => {
    timers.push({ at: now + ms, run: callback });
    return { cancel: () => undefined };
  };
  const timeout = new OutboundTimeout({ now: () => now, after }, async () => {
    seen.reads += 1;
    const count = countAt(now).toString(16).toUpperCase().padStart(8, "0");
    return `  0: 010200C0:9C40 090200C0:1538 01 00000001:00000000 01:00000190 ${count} 0 0 77 2\n`;
  });
  const conn = {
    bytesWritten,
    peer: () => ({ address: "192.0.2.9", port: 5432 }),
    reset: () => {
      seen.resetAt = now;
      timeout.forget(conn);
    },
  } as Conn;
  timeout.watch(conn, {
    setKeepAlive: (_on, seconds) => {
      seen.keepAliveSeconds = seconds;
      return 0;
    },
    getsockname: (into) => Object.assign(into, { address: "192.0.2.1", port: 40_000 }) && 0,
  });
  for (let next = timers.shift(); next !== undefined && now < 600_000; next = timers.shift()) {
    now = next.at;
    next.run();
    await nextTurn();
  }
  return seen;
}

/** The kernel doubles its timeout, from 200 ms. */
const countAfter = (ms: number): number => Math.floor(Math.log2(Math.max(ms, 0) / 200 + 1));

describe("the timeout of an outbound connection", () => {
  it("leaves an idle connection to keep-alive, and reads no table for it", async () => {
    const seen = await run(0, () => 0);
    expect(seen).to.deep.equal({ resetAt: undefined, reads: 0, keepAliveSeconds: 55 });
  });

  it("resets one whose bytes get no acknowledgment, within the stated time", async () => {
    for (const from of [0, 1000, 3799, 3900]) {
      const { resetAt = Infinity } = await run(1, (ms) => countAfter(ms - from));
      expect(resetAt - from).to.be.within(60_000, OUTBOUND_TIMEOUT_MS);
    }
  });

  it("spares one on a lossy path, or with outages of less than a minute", async () => {
    expect((await run(1, () => 2)).resetAt).to.equal(undefined);
    expect((await run(1, (ms) => countAfter(ms % 55_000))).resetAt).to.equal(undefined);
  });
});
