import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { expect } from "chai";
import fc from "fast-check";
import { RELAY_GREETING, Relay, readUntil } from "./relay.ts";

function findGreeting(read: string): number | undefined {
  const at = read.indexOf(RELAY_GREETING);
  return at < 0 ? undefined : at + RELAY_GREETING.length;
}

describe("the relay over standard input and output", () => {
  let directory = "";
  let cut = (): void => undefined;
  const servers: Server[] = [];

  async function listen(name: string, accept: (socket: Socket) => void): Promise<string> {
    const server = createServer({ allowHalfOpen: true }, accept);
    servers.push(server);
    await once(server.listen(join(directory, name)), "listening");
    return join(directory, name);
  }

  /** Returns a function that connects to `api` through a relay. */
  async function start(api: (socket: Socket) => void): Promise<() => Socket> {
    const target = await listen("api", api);
    const stdio = connect(
      await listen("stdio", (pipe) => {
        const relay = new Relay(pipe, pipe, () => connect({ path: target, allowHalfOpen: true }));
        void relay.closed.then(() => pipe.destroy());
      }),
    );
    const relay = new Relay(stdio, stdio);
    cut = () => void stdio.destroy();
    const path = await listen("local", (client) => relay.accept(client));
    return () => connect({ path, allowHalfOpen: true });
  }

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-relay-"));
  });
  afterEach(() => {
    cut();
    for (const server of servers.splice(0)) server.close();
    rmSync(directory, { recursive: true, force: true });
  });

  it("carries many connections at once, each answered after its half-close", async () => {
    const dial = await start((socket) => {
      const chunks: Buffer[] = [];
      socket.on("data", (chunk: Buffer) => chunks.push(chunk));
      socket.on("end", () => socket.end(Buffer.concat(chunks)));
    });
    const sent = Array.from({ length: 150 }, (_, at) => randomBytes(at * 500));
    const received = await Promise.all(sent.map((bytes) => buffer(dial().end(bytes))));
    expect(sent.every((bytes, at) => received[at]?.equals(bytes))).to.equal(true);
  });

  it("serves other connections while one is not read", async () => {
    const size = 8 * 2 ** 20;
    const dial = await start((socket) => socket.resume().end(Buffer.alloc(size)));
    const stalled = dial();
    await once(stalled, "readable");
    expect(await buffer(dial())).to.have.length(size);
    expect(await buffer(stalled)).to.have.length(size);
  });

  it("closes the API's connection when the client has gone", async () => {
    let onClose = (): void => undefined;
    const dial = await start((socket) => {
      const timer = setInterval(() => socket.write("line\n"), 1);
      socket.on("error", () => undefined).on("close", () => [clearInterval(timer), onClose()]);
    });
    const client = dial();
    await once(client, "data");
    client.destroy();
    await new Promise<void>((resolve) => {
      onClose = resolve;
    });
  });

  it("ends a connection when the API is gone, and when the relay is", async () => {
    const dial = await start((socket) => socket.on("error", () => undefined).write("hello"));
    const open = dial();
    await once(open, "data");
    servers[0]?.close();
    expect(await text(dial())).to.equal("");
    cut();
    await once(open, "end");
    open.destroy();
  });

  it("closes on input that is not frames, and never throws", async () => {
    const property = fc.asyncProperty(fc.array(fc.nat(8), { maxLength: 60 }), async (bytes) => {
      const input = new PassThrough();
      const relay = new Relay(input, new PassThrough());
      input.end(Buffer.from(bytes));
      await relay.closed;
    });
    await fc.assert(property, { seed: 1, numRuns: 200 });
    const input = new PassThrough();
    input.write("Last login: yesterday");
    await new Relay(input, new PassThrough()).closed;
    expect(input.destroyed).to.equal(true);
  });

  it("finds the greeting after any output, however it is split, and keeps the rest", async () => {
    const bytes = fc.uint8Array({ maxLength: 300 });
    const property = fc.asyncProperty(bytes, bytes, fc.nat(40), async (noise, rest, size) => {
      const all = Buffer.concat([noise, Buffer.from(RELAY_GREETING), rest]);
      const stream = new PassThrough();
      for (let at = 0; at < all.length; at += size + 1)
        stream.write(all.subarray(at, at + size + 1));
      const found = await readUntil(stream.end(), findGreeting, 20);
      expect(found?.endsWith(RELAY_GREETING)).to.equal(true);
      expect(await buffer(stream)).to.deep.equal(Buffer.from(rest));
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  });
});
