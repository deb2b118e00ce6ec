/** The contract of `Tcp`: bare handles and `net.Socket` must behave the same for a proxy. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import type { Conn, TcpBackend, TcpListener } from "@skein/worker/dataplane/shell/sockets/conn";
import { createRawTcp, loadTcpBinding } from "@skein/worker/dataplane/shell/sockets/raw-tcp";
import { socketTcp } from "@skein/worker/dataplane/shell/sockets/socket-tcp";
import { splice } from "@skein/worker/dataplane/shell/sockets/splice";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { ConnRecorder } from "./support/conn-recorder.ts";
import { itWritesAndCloses } from "./support/conn-writes.ts";

/** Only Linux has more than one loopback address. */
const HOST =
  process.platform !== "linux"
    ? "127.0.0.1"
    : `127.${100 + (process.pid % 20)}.${(process.pid >> 8) % 256}.9`;
const PORT = 19_000 + (process.pid % 900);
const MEBIBYTE = 1024 * 1024;
const binding = loadTcpBinding();

describe("tcp", () => {
  it("has bare handles in this version of Node", () => {
    expect(binding).to.not.equal(undefined);
  });

  const kinds: readonly (readonly [string, TcpBackend])[] = [
    ...(binding === undefined ? [] : ([["bare handles", createRawTcp(binding)]] as const)),
    ["net.Socket", socketTcp],
  ];
  for (const [name, tcp] of kinds) {
    describe(name, () => {
      let listening: TcpListener | undefined;
      afterEach(() => listening?.close());

      /** Listens, connects a plain client, and returns both ends. */
      async function pair(): Promise<{ conn: Conn; client: Socket; recorder: ConnRecorder }> {
        const accepted = new Promise<Conn>((resolve) => {
          const at = { host: HOST, port: PORT };
          listening = tcp.listen(at, {
            listening: () => undefined,
            failed: (error) => expect.fail(error),
            accepted: resolve,
          });
        });
        await new Promise((resolve) => setTimeout(resolve, 20));
        const client = connect({ host: HOST, port: PORT, allowHalfOpen: true });
        client.on("error", () => undefined);
        await once(client, "connect");
        const conn = await accepted;
        const recorder = new ConnRecorder();
        conn.listen(recorder.events);
        return { conn, client, recorder };
      }

      it("reads nothing before resume, and everything after it", async () => {
        const { conn, client, recorder } = await pair();
        client.write("hello");
        await new Promise((resolve) => setTimeout(resolve, 30));
        expect(recorder.text).to.equal("");
        conn.resume();
        await recorder.until(() => recorder.text === "hello");
        expect(conn.bytesRead).to.equal(5);
        expect(conn.peer()).to.deep.equal({ address: client.localAddress, port: client.localPort });
        client.destroy();
      });

      it("supports half-close, and closes when both sides have ended", async () => {
        const { conn, client, recorder } = await pair();
        conn.resume();
        client.end("bye");
        await recorder.until(() => recorder.ended);
        expect(recorder.closed).to.equal(undefined);
        conn.write(Buffer.from("later"));
        conn.end();
        expect(String((await once(client, "data"))[0])).to.equal("later");
        await recorder.until(() => recorder.closed !== undefined);
        expect(recorder.closed).to.deep.equal({ error: undefined });
      });

      it("reports a reset as an error, and can send a reset", async () => {
        const first = await pair();
        first.conn.resume();
        first.client.resetAndDestroy();
        await first.recorder.until(() => first.recorder.closed !== undefined);
        expect(first.recorder.closed?.error).to.be.a("string");
        listening?.close();
        const second = await pair();
        const [error] = await Promise.all([once(second.client, "error"), second.conn.reset()]);
        expect(error[0]).to.include({ code: "ECONNRESET" });
        await second.recorder.until(() => second.recorder.closed !== undefined);
      });

      it("notices a reset while it is not reading", async () => {
        const { conn, client, recorder } = await pair();
        conn.closeIfBroken?.();
        expect(recorder.closed).to.equal(undefined);
        client.resetAndDestroy();
        await until(5000, "the connection closes", () => {
          conn.closeIfBroken?.();
          return recorder.closed;
        });
        expect(recorder.closed?.error).to.be.a("string");
      });

      for (const hasEnded of [false, true]) {
        it(`reads on after a write has met a reset (ended: ${hasEnded})`, async () => {
          const { conn, client, recorder } = await pair();
          conn.resume();
          await new Promise(setImmediate);
          // All in one turn, so that the write is the first to see the reset.
          client.write("refused");
          if (hasEnded) client.destroy();
          else client.resetAndDestroy();
          for (let count = 0; count < 3; count += 1) conn.write(Buffer.from("more"));
          await recorder.until(() => recorder.closed !== undefined);
          expect(recorder).to.include({ text: "refused", ended: hasEnded });
          expect(recorder.closed?.error).to.be.a("string");
        });
      }

      itWritesAndCloses(pair);

      it("signals backpressure, and then drain", async () => {
        const { conn, client, recorder } = await pair();
        client.pause();
        let written = 0;
        while (conn.write(Buffer.alloc(MEBIBYTE))) written += MEBIBYTE;
        expect(written).to.be.below(64 * MEBIBYTE);
        client.resume();
        await recorder.until(() => recorder.drained);
        conn.destroy();
        await recorder.until(() => recorder.closed !== undefined);
      });

      it("reports the system error when it cannot connect or listen", async () => {
        const result = await new Promise<Conn | { error: string }>((resolve) =>
          tcp.connect(HOST, PORT, resolve),
        );
        expect("error" in result && result.error).to.include(`ECONNREFUSED ${HOST}:${PORT}`);
        const owner = createServer().listen(PORT, HOST);
        await once(owner, "listening");
        const error = await new Promise<string>((resolve) => {
          const at = { host: HOST, port: PORT };
          listening = tcp.listen(at, {
            listening: () => undefined,
            failed: resolve,
            accepted: () => undefined,
          });
        });
        expect(error).to.include("EADDRINUSE");
        owner.close();
      });

      it("does not call back after a dial was cancelled", async () => {
        const owner = createServer().listen(PORT, HOST);
        await once(owner, "listening");
        tcp.connect(HOST, PORT, () => expect.fail("cancelled")).cancel();
        await new Promise((resolve) => setTimeout(resolve, 30));
        owner.close();
      });

      it("splices data and half-closes between two connections", async () => {
        const backend = createServer({ allowHalfOpen: true }, (socket) => {
          socket.on("error", () => undefined);
          socket.on("data", (chunk) => socket.write(String(chunk).toUpperCase()));
          socket.on("end", () => socket.end("!"));
        }).listen(PORT + 1, HOST);
        await once(backend, "listening");
        const { conn, client } = await pair();
        const upstream = await new Promise<Conn>((resolve) =>
          tcp.connect(HOST, PORT + 1, (result) => !("error" in result) && resolve(result)),
        );
        let over = false;
        splice(conn, upstream, { onClosed: () => (over = true) });
        let text = "";
        client.on("data", (chunk: Buffer) => {
          text += chunk.toString();
        });
        client.end("shout");
        await once(client, "end");
        expect(text).to.equal("SHOUT!");
        client.destroy();
        await until(20_000, "the connection ends", () => over);
        backend.close();
      });
    });
  }
});
