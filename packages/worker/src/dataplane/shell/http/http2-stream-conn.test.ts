import { once } from "node:events";
import * as http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { translateRequest } from "../../http/http2-headers.ts";
import { IGNORE_EVENTS } from "../sockets/conn.ts";
import { Http2StreamConn } from "./http2-stream-conn.ts";

const RESPONSE = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";

describe("an HTTP/2 stream as a connection", () => {
  let server: http2.Http2Server;
  let client: http2.ClientHttp2Session;

  afterEach(() => {
    client.destroy();
    server.close();
  });

  /** Returns once the connection has delivered the request's body. */
  async function request(body: string | undefined, settings: http2.Settings = {}) {
    server = http2.createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    client = http2.connect(`http://127.0.0.1:${port}`, { settings });
    const post = { ":method": "POST", "content-length": body?.length };
    const sent = client.request(body === undefined ? {} : post).on("error", () => undefined);
    if (body !== undefined) sent.end(body);
    const [stream, , , raw] = await once(server, "stream");
    const translated = must(translateRequest(raw, !stream.endAfterHeaders), "a request");
    const conn = new Http2StreamConn(stream, translated, {
      peer: { address: "", port: 0 },
      queueBytesMax: 0,
    });
    const seen = { body: "" };
    await new Promise<void>((resolve) => {
      const data = (bytes: Buffer) => {
        seen.body += bytes;
        if (seen.body.length >= (body?.length ?? 0)) resolve();
      };
      conn.listen({ ...IGNORE_EVENTS, data });
      conn.resume();
      if (!body) resolve();
    });
    return { sent, stream: stream as http2.ServerHttp2Stream, conn, seen };
  }

  for (const [what, body] of [
    ["no body", undefined],
    ["a short body", "abc"],
    ["a long body", "x".repeat(200_000)],
  ]) {
    it(`completes the last write before the stream is destroyed, after ${what}`, async () => {
      const { sent, stream, conn, seen } = await request(body);
      await new Promise((resolve) => client.ping(resolve));
      const closed = once(stream, "close");
      conn.writeText(RESPONSE);
      conn.end();
      expect(Buffer.concat(await sent.toArray()).toString()).to.equal("hello");
      await closed;
      expect([seen.body, stream.writableFinished]).to.deep.equal([body ?? "", true]);
    });

    it(`destroys the stream after a response without a body, and ${what}`, async () => {
      const { sent, stream, conn } = await request(body);
      const closed = once(stream, "close");
      conn.writeText("HTTP/1.1 204 No Content\r\n\r\n");
      conn.end();
      await Promise.all([sent.toArray(), closed]);
      expect([sent.rstCode, stream.rstCode]).to.deep.equal([0, 0]);
    });

    for (const isComplete of [true, false]) {
      const when = isComplete ? "a complete response" : "a part of a response";
      it(`destroys a stream that is reset with code 0 behind ${when}, and ${what}`, async () => {
        const { sent, stream, conn } = await request(body, { initialWindowSize: 1 });
        const closed = once(stream, "close");
        conn.writeText(RESPONSE.replace("5", "50000") + "x".repeat(isComplete ? 49_995 : 40_000));
        if (isComplete) conn.end();
        await once(sent, "response");
        sent.close(http2.constants.NGHTTP2_NO_ERROR);
        while (!stream.closed) await new Promise(setImmediate);
        if (isComplete) conn.closeIfBroken();
        await closed;
        expect(stream.destroyed).to.equal(true);
      });
    }
  }
});
