/** Domains for two ports of one service, and a redirect between hosts, on a real cluster. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request as requestHttp } from "node:http";
import { connect } from "node:http2";
import { request as requestHttps } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { LocalCluster } from "../support/local-cluster.ts";
import { createSelfSigned } from "../support/tls.ts";
import { pause, until } from "../support/wait.ts";

const WAIT_MS = 60_000;
/** Each port names itself. In an update, port 9000 opens long after the first. */
const PROGRAM = `
const { HOST, PORT, VERSION } = process.env;
const serve = (port) => require("http")
  .createServer((_, response) => response.end(port + " " + VERSION))
  .on("upgrade", (_, socket) => socket.end("HTTP/1.1 101 Switching Protocols\\r\\n" +
    "Connection: Upgrade\\r\\nUpgrade: websocket\\r\\nPort: " + port + "\\r\\n\\r\\n"))
  .listen(port, HOST);
serve(PORT);
setTimeout(serve, VERSION === "new" ? 2000 : 0, 9000);
require("http2").createServer((_, response) => response.end("9001")).listen(9001, HOST);
`;
const UPGRADE = { connection: "Upgrade", upgrade: "websocket" };

describe("a service with domains for several ports", function () {
  this.timeout(180_000);
  let cluster: LocalCluster | undefined;
  /** The task runs on one of them. */
  let addresses: readonly string[];
  let output: string;

  function skein(...args: readonly string[]): Promise<string> {
    return (cluster ?? expect.fail("no cluster")).skein(...args);
  }

  /** Sends the URL's request to `address`. Returns the status, and the location or the body. */
  function send(address: string, url: string, method = "GET", more = {}): Promise<string> {
    const { protocol, host, port, pathname, search } = new URL(url);
    const options = { host: address, port, path: pathname + search, method };
    const request = (protocol === "http:" ? requestHttp : requestHttps)({
      ...options,
      headers: { host, ...more },
      rejectUnauthorized: false,
    });
    return new Promise((resolve) => {
      request.on("error", (error) => resolve(error.message));
      request.on("upgrade", ({ headers }, socket) => {
        socket.destroy();
        resolve(`101 ${headers["port"]}`);
      });
      request.on("response", (response) => {
        const { statusCode, headers } = response;
        resolve(text(response).then((body) => `${statusCode} ${headers.location ?? body}`));
      });
      request.end();
    });
  }

  before(async function () {
    needRoot(this);
    cluster = new LocalCluster("domain-ports");
    await cluster.up(1, 1);
    addresses = cluster.nodes().map(({ address }) => address);
    const file = join(cluster.stateDir, "site.pem");
    writeFileSync(file, (await createSelfSigned("app.example")).pem);
    await skein("secret", "create", "site", file);
    output = await skein(
      ...["run", "--name", "web", "--env", "VERSION=old", "--label", "skein.tls=site"],
      ...["--domain", "app.example:3000,admin.example:9000", "--domain", "rpc.example:9001"],
      ...["--label", "skein.http.redirect=www.app.example=app.example"],
      ...["--", "node", "-e", PROGRAM],
    );
    for (const address of addresses) {
      const isServed = async () =>
        (await send(address, "https://admin.example/")) === "200 9000 old";
      await until(WAIT_MS, `${address} serves the second port`, isServed);
    }
  });
  after(() => cluster?.down());

  it("shows where each host leads", async () => {
    expect(output).to.include("https://app.example/, https://admin.example/, https://rpc.example/");
    expect(await skein("explain", "web"))
      .to.include("admin.example is served by port 9000 of its tasks")
      .and.include("www.app.example redirects to app.example");
  });

  it("sends each host to its port, also over pooled connections and for WebSockets", async () => {
    for (const address of [...addresses, ...addresses]) {
      expect(await send(address, "https://app.example/")).to.equal("200 3000 old");
      expect(await send(address, "https://admin.example./")).to.equal("200 9000 old");
      expect(await send(address, "https://app.example/", "GET", UPGRADE)).to.equal("101 3000");
      expect(await send(address, "https://admin.example/", "GET", UPGRADE)).to.equal("101 9000");
    }
  });

  it("routes each stream of an HTTP/2 connection by its own host", async () => {
    const grpc = { ":method": "POST", "content-type": "application/grpc" };
    for (const address of addresses) {
      const session = connect(`https://${address}`, { rejectUnauthorized: false });
      const call = async (host: string, headers = {}): Promise<string> => {
        const stream = session.request({ ":authority": host, ...headers }).end();
        const [{ location, "grpc-message": message }] = await once(stream, "response");
        return `${location ?? message ?? ""}${await text(stream)}`;
      };
      try {
        expect(await call("app.example")).to.equal("3000 old");
        expect(await call("admin.example")).to.equal("9000 old");
        expect(await call("rpc.example", grpc)).to.equal("9001");
        expect(await call("www.app.example")).to.equal("https://app.example/");
        expect(await call("www.app.example", grpc)).to.include("redirects to https://app.example/");
      } finally {
        session.destroy();
      }
    }
  });

  it("redirects to the other host and to HTTPS in one step", async () => {
    for (const address of addresses) {
      for (const scheme of ["http", "https"]) {
        const response = await send(address, `${scheme}://www.app.example/a%20b?c=d`, "POST");
        expect(response).to.equal("308 https://app.example/a%20b?c=d");
      }
    }
  });

  it("drops no request on either port during an update", async () => {
    const seen = new Set<string>();
    let isUpdated = false;
    const clients = addresses.flatMap((address) =>
      ["app", "admin"].map(async (name) => {
        // The ingress does not retry a POST. The last one is sent after the update.
        for (let isLast = false; !isLast; await pause(20)) {
          isLast = isUpdated;
          seen.add(`${name} ${await send(address, `https://${name}.example/`, "POST")}`);
        }
      }),
    );
    const update = skein("service", "update", "--env-add", "VERSION=new", "web");
    await Promise.all([update.finally(() => (isUpdated = true)), ...clients]);
    expect([...seen].toSorted()).to.deep.equal([
      "admin 200 9000 new",
      "admin 200 9000 old",
      "app 200 3000 new",
      "app 200 3000 old",
    ]);
  });
});
