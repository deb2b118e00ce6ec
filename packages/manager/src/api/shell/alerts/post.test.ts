import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { postWebhook } from "./post.ts";

describe("a request to a webhook", () => {
  const received: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    received.push(request);
    const status = Number(request.url?.split("/")[1]);
    if (status === 0) request.socket.destroy();
    else if (status > 0)
      response.writeHead(status, { Location: "/200", "Retry-After": "30" }).end(request.url);
  });
  const send = (path: string, timeoutMs = 30_000) => {
    const { port } = server.address() as AddressInfo;
    const url = `http://me:p%40ss@127.0.0.1:${port}${path}`;
    return postWebhook(url, { headers: { Title: "t" }, body: "é" }, timeoutMs);
  };
  const post = async (path: string, timeoutMs?: number) => (await send(path, timeoutMs)).error;
  before(() => once(server.listen(0, "127.0.0.1"), "listening"));
  after(() => {
    server.close();
    server.closeAllConnections();
  });

  it("is accepted with any 2xx status, and logs in with the URL's user", async () => {
    expect(await post("/204/token")).to.equal(undefined);
    const authorization = `Basic ${Buffer.from("me:p@ss").toString("base64")}`;
    const headers = { authorization, title: "t", "content-length": "2" };
    expect(received.at(-1)?.headers).to.include(headers);
  });

  it("returns the pause that the receiver asks for", async () => {
    expect(await send("/429/token")).to.include({ retryAfterMs: 30_000 });
    expect(await send("/503/token")).to.include({ retryAfterMs: 30_000 });
  });

  it("fails with a reason that has no part of the URL, and follows no redirect", async () => {
    expect(await post("/404/token")).to.equal("the receiver responded with status 404");
    expect(await post("/302/token")).to.equal("the receiver responded with status 302");
    expect(await post("/0/token")).to.equal("the request failed (ECONNRESET)");
    expect(await post("/hang/token", 50)).to.equal("the receiver did not respond within 0.05 s");
  });
});
