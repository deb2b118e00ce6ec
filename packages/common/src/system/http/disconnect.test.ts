import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { closeWhenClientLeaves, onceClosed } from "./disconnect.ts";
import { readBody, takeBytes } from "./http-server.ts";

describe("a client that leaves", () => {
  const server = createServer().on("upgrade", (_, socket) => socket.on("error", () => undefined));
  let directory = "";
  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-left-"));
    await once(server.listen(join(directory, "s")), "listening");
  });
  after(() => {
    server.close();
    rmSync(directory, { recursive: true });
  });

  function send(headers: string) {
    const client = connect(join(directory, "s"));
    client.write(`POST / HTTP/1.1\r\nHost: a\r\n${headers}\r\n\r\n`);
    return client;
  }

  it("is noticed by a handler that begins to listen afterwards", async () => {
    const client = send("Content-Length: 9");
    const [incoming, response] = (await once(server, "request")) as [
      IncomingMessage,
      ServerResponse,
    ];
    client.destroy();
    await new Promise((resolve) => incoming.once("close", resolve));

    await new Promise<void>((resolve) => onceClosed(response, resolve));
    expect(await readBody(incoming, 9)).to.have.nested.property("error.code", "body-aborted");
    expect(await takeBytes(incoming.socket, 9)).to.equal(undefined);
  });

  it("is noticed on a silent connection that stays half open", async () => {
    const client = send("Connection: Upgrade\r\nUpgrade: tcp");
    const [, socket] = await once(server, "upgrade");
    client.destroy();
    await once(socket.resume(), "end");
    expect(socket.destroyed).to.equal(false);

    closeWhenClientLeaves(socket);
    await new Promise<void>((resolve) => onceClosed(socket, resolve));
  });
});
