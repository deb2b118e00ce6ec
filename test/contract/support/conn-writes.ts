/** How every kind of `Conn` orders its writes, its end and a reset. */
import { once } from "node:events";
import type { Socket } from "node:net";
import type { Conn } from "@skein/worker/dataplane/shell/sockets/conn";
import { expect } from "chai";
import { until } from "../../support/wait.ts";

const DEADLINE_MS = 20_000;

export function itWritesAndCloses(pair: () => Promise<{ conn: Conn; client: Socket }>): void {
  it("sends text and bytes in order until the queue is full, and then the end", async () => {
    const { conn, client } = await pair();
    let sent = "";
    for (let at = 0, hasRoom = true; hasRoom; at += 1) {
      const part = `${at}\xe9`.repeat((at % 40) * 150);
      sent += part;
      hasRoom = at % 5 === 4 ? conn.write(Buffer.from(part, "latin1")) : conn.writeText(part);
    }
    conn.end();
    expect((await readToEnd(client)) === sent).to.equal(true);
    conn.destroy();
  });

  it("does not read the bytes of a write later, if it says that it copies them", async () => {
    const { conn, client } = await pair();
    const reused = Buffer.alloc(60_000);
    let sent = "";
    for (let at = 0, hasRoom = true; hasRoom; at += 1) {
      const part = (conn.copiesWrites ? reused : Buffer.alloc(reused.length)).fill(`${at} `);
      sent += part.toString();
      hasRoom = conn.write(part);
    }
    reused.fill(0);
    conn.end();
    expect((await readToEnd(client)) === sent).to.equal(true);
    conn.destroy();
  });

  for (const close of ["end", "destroy"] as const) {
    it(`sends text that was written just before ${close}()`, async () => {
      const { conn, client } = await pair();
      // A first response shows that the handshake's writes are complete.
      conn.writeText("first");
      await once(client, "data");
      await new Promise(setImmediate);
      conn.writeText("last");
      conn[close]();
      expect(await readToEnd(client)).to.equal("last");
      conn.destroy();
    });
  }

  for (const isQueued of [false, true]) {
    it(`closes on end and reset, ${isQueued ? "with" : "without"} queued bytes`, async () => {
      const { conn, client } = await pair();
      for (let hasRoom = isQueued; hasRoom; ) hasRoom = conn.write(Buffer.alloc(16 * 1024 * 1024));
      conn.end();
      await new Promise((resolve) => process.nextTick(resolve));
      conn.reset();
      // An open descriptor would accept these writes.
      await until(DEADLINE_MS, "the client is disconnected", () => {
        client.write("x");
        return client.destroyed;
      });
    });
  }
}

async function readToEnd(client: Socket): Promise<string> {
  const chunks: Buffer[] = [];
  client.on("data", (chunk: Buffer) => chunks.push(chunk));
  await once(client, "end");
  client.destroy();
  return Buffer.concat(chunks).toString("latin1");
}
