/** Tests an accepted TLS connection as a `Conn`, over a bare handle and over a socket. */
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { connect, createSecureContext, TLSSocket as ServerSide, type TLSSocket } from "node:tls";
import { clusterId, nodeId } from "@skein/common/ids";
import { systemClock } from "@skein/common/system/system-clock";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import type { Conn } from "@skein/worker/dataplane/shell/sockets/conn";
import { loadTcpBinding } from "@skein/worker/dataplane/shell/sockets/raw-tcp";
import { createTlsConn, TLS_EARLY_BYTES_MAX } from "@skein/worker/dataplane/shell/tls/tls-conn";
import { expect } from "chai";
import { ConnRecorder } from "./support/conn-recorder.ts";
import { itWritesAndCloses } from "./support/conn-writes.ts";

interface Pair {
  readonly conn: Conn;
  readonly client: TLSSocket;
  readonly recorder: ConnRecorder;
  /** The text that the client has received. */
  readonly text: () => string;
}

const MEBIBYTE = 1024 * 1024;
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe("TLS clients", () => {
  let context: ReturnType<typeof createSecureContext>;
  let server: Server | undefined;

  before(async () => {
    const about = { clusterId: clusterId("c"), now: systemClock().wall() };
    const request = { ...about, nodeId: nodeId("-"), role: "worker", addresses: [] } as const;
    const issued = await issueNodeCertificate(await createRootCa(about), request);
    context = createSecureContext({ cert: issued.certificatePem, key: issued.privateKeyPem });
  });
  afterEach(() => server?.close());

  for (const [name, binding] of [
    ["bare handles", loadTcpBinding()],
    ["net.Socket", undefined],
  ] as const) {
    describe(name, () => {
      /** Returns both ends. The client sends `first` together with the end of its handshake. */
      async function pair(first = ""): Promise<Pair> {
        const recorder = new ConnRecorder();
        let onConn: (conn: Conn) => void;
        const accepted = new Promise<Conn>((resolve) => (onConn = resolve));
        server = createServer({ pauseOnConnect: true, allowHalfOpen: true }, (transport) => {
          const secured = new ServerSide(transport, { isServer: true, secureContext: context });
          secured.on("error", () => secured.destroy());
          secured.once("secure", () => {
            const conn = createTlsConn(binding, secured, transport);
            setImmediate(() => {
              conn.listen(recorder.events);
              onConn(conn);
            });
          });
        }).listen(0, "127.0.0.1");
        await once(server, "listening");
        const { port } = server.address() as { port: number };
        const options = { rejectUnauthorized: false, allowHalfOpen: true };
        const client = connect(port, "127.0.0.1", options);
        client.on("error", () => undefined);
        let text = "";
        client.on("data", (chunk: Buffer) => (text += chunk.toString("latin1")));
        if (first !== "") client.write(first);
        return { conn: await accepted, client, recorder, text: () => text };
      }

      it("emits nothing before resume, then the data, then the end", async () => {
        const { conn, client, recorder } = await pair("early");
        client.end(" bytes");
        await pause(50);
        expect(recorder.text).to.equal("");
        expect(recorder.ended).to.equal(false);
        conn.resume();
        await recorder.until(() => recorder.ended);
        expect(recorder.text).to.equal("early bytes");
        conn.end();
        await recorder.until(() => recorder.closed !== undefined);
        expect(recorder.closed).to.deep.equal({ error: undefined });
      });

      it("buffers little while paused, and loses nothing", async () => {
        const sent = Array.from({ length: MEBIBYTE / 8 }, (_, at) => `${at}`.padStart(8)).join("");
        const { conn, client, recorder } = await pair(sent);
        await pause(50);
        expect(conn.bytesRead).to.be.below(TLS_EARLY_BYTES_MAX);
        // Pause after every chunk, even in the middle of the data decrypted from one read.
        const stops = { ...recorder.events };
        conn.listen({
          ...stops,
          data: (bytes) => {
            stops.data(bytes);
            conn.pause();
            setImmediate(() => conn.resume());
          },
        });
        conn.resume();
        client.end();
        await recorder.until(() => recorder.ended);
        expect(recorder.text === sent).to.equal(true);
        client.destroy();
      });

      it("sends all that was written, then an end of TLS", async () => {
        const { conn, client, text } = await pair();
        conn.resume();
        const ended = once(client, "end");
        let sent = "";
        for (let at = 0; at < 200; at += 1) {
          const part = `${at}\xe9`.repeat(at * 10);
          sent += part;
          if (at % 2 === 0) conn.writeText(part);
          else conn.write(Buffer.from(part, "latin1"));
        }
        conn.end();
        await ended;
        expect(text() === sent).to.equal(true);
        client.destroy();
      });

      itWritesAndCloses(pair);

      it("signals backpressure, and then drain", async () => {
        const { conn, client, recorder } = await pair("x");
        client.pause();
        let written = 0;
        while (conn.write(Buffer.alloc(MEBIBYTE))) written += MEBIBYTE;
        expect(written).to.be.below(64 * MEBIBYTE);
        client.resume();
        await recorder.until(() => recorder.drained);
        conn.destroy();
        await recorder.until(() => recorder.closed !== undefined);
      });

      it("sends a reset, which the client sees as an error", async () => {
        const { conn, client, recorder } = await pair("x");
        // Node's client mistakes a reset directly after the handshake for a normal end.
        await pause(50);
        const [[error]] = await Promise.all([once(client, "error"), conn.reset()]);
        expect(error).to.include({ code: "ECONNRESET" });
        await recorder.until(() => recorder.closed !== undefined);
      });

      it("may be reset or closed from its first data callback", async () => {
        for (let time = 0; time < 20; time += 1) {
          const { conn, client, recorder } = await pair("x");
          const data = () => (time % 2 === 0 ? conn.reset() : conn.destroy());
          conn.listen({ ...recorder.events, data });
          conn.resume();
          await recorder.until(() => recorder.closed !== undefined);
          client.destroy();
          server?.close();
        }
      });

      it("reports an error when a client disappears without closing", async () => {
        const { conn, client, recorder } = await pair("x");
        conn.resume();
        await recorder.until(() => recorder.text === "x");
        // The client never reads this, so the kernel resets the connection when the client closes.
        client.pause();
        conn.writeText("y".repeat(MEBIBYTE));
        await pause(50);
        client.destroy();
        await recorder.until(() => recorder.closed !== undefined);
        expect(recorder.closed?.error).to.be.a("string");
      });
    });
  }
});
