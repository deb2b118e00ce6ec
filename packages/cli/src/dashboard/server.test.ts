/** The server's defences: one test for each threat. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import type { DashboardServerMessage } from "@skein/dashboard/calls";
import { DASHBOARD_CLOSE_CODES } from "@skein/dashboard/calls";
import { expect } from "chai";
import { WebSocket } from "ws";
import { parseAllowHostFlag, parseListenFlag } from "./address.ts";
import type { DashboardAsset } from "./assets.ts";
import { DASHBOARD_MESSAGE_BYTES_MAX } from "./limits.ts";
import { serveDashboard } from "./serve.ts";

const file = (type: string, text: string): DashboardAsset => ({ type, content: Buffer.from(text) });
const FILES = new Map([
  ["/index.html", file("text/html; charset=utf-8", "the page")],
  ["/app.js", file("text/javascript; charset=utf-8", "the script")],
]);

describe("the dashboard's server", () => {
  let port = 0;
  const links = { url: "", lookUrl: "" };
  let close = (): void => undefined;

  before(async () => {
    // A cluster that nobody can reach: what is refused here never gets there.
    const cluster = { name: "one", endpoints: () => [] };
    const served = await serveDashboard(cluster, {
      port: 0,
      allowHost: ["localhost:9000", "proxy.example"],
      index: 0,
      files: FILES,
    });
    if (!served.ok) throw new Error(served.error);
    ({ port, close } = served.value);
    Object.assign(links, served.value);
  });
  after(() => close());

  function get(path: string, headers: Record<string, string> = {}, method = "GET") {
    return new Promise<{ response: IncomingMessage; body: string }>((resolve, reject) => {
      const call = request({ host: "127.0.0.1", port, path, method, headers }, (response) => {
        let body = "";
        response.setEncoding("utf8").on("data", (chunk: string) => {
          body += chunk;
        });
        response.on("end", () => resolve({ response, body }));
      });
      call.on("error", reject).end();
    });
  }

  function open(headers: Record<string, string> = {}): WebSocket {
    const own = { origin: `http://127.0.0.1:${port}`, ...headers };
    return new WebSocket(`ws://127.0.0.1:${port}/`, { headers: own });
  }

  /** Returns the server's replies and its close code, or 0 if the socket stays open. */
  async function exchange(...messages: readonly (object | string)[]): Promise<[string[], number]> {
    const socket = open();
    const received: string[] = [];
    const code = new Promise<number>((resolve) => {
      socket.on("close", resolve);
      socket.on("message", (data) => {
        const message: DashboardServerMessage = JSON.parse(String(data));
        received.push(message.kind === "answer" && !message.ok ? message.message : message.kind);
        if (received.length === messages.length) resolve(0);
      });
    });
    await new Promise((resolve) => socket.once("open", resolve));
    for (const message of messages) {
      socket.send(typeof message === "string" ? message : JSON.stringify(message));
    }
    const closed = await code;
    socket.terminate();
    return [received, closed];
  }

  const getToken = (url: string): string => new URL(url).hash.replace("#t=", "");

  it("serves the page for each of its addresses, and nothing else", async () => {
    for (const path of ["/", "/raft", "/service/web", "/task/web.3", "/app.js?x=1"]) {
      const { response, body } = await get(path);
      expect(response.statusCode, path).to.equal(200);
      expect(body, path).to.equal(path.startsWith("/app") ? "the script" : "the page");
    }
    for (const path of ["/app.css", "/package.json", "/..%2f..%2fpackage.json"]) {
      expect((await get(path)).response.statusCode, path).to.equal(404);
    }
    expect((await get("/../../package.json")).body).to.equal("the page");
    expect((await get("/", {}, "POST")).response.statusCode).to.equal(405);
  });

  it("sets no cookie, and forbids cross-origin reads, framing and inline scripts", async () => {
    const { headers } = (await get("/")).response;
    expect(headers).to.not.have.any.keys("set-cookie", "access-control-allow-origin");
    expect(headers).to.include({
      "x-content-type-options": "nosniff",
      "referrer-policy": "no-referrer",
      "cross-origin-resource-policy": "same-origin",
      "cache-control": "no-store",
    });
    const policy = headers["content-security-policy"];
    expect(policy).to.contain("default-src 'none'").and.contain("frame-ancestors 'none'");
    expect(policy).to.contain("require-trusted-types-for 'script'").and.not.contain("unsafe");
  });

  it("puts a different token into the fragment of each link", () => {
    expect(new URL(links.url)).to.include({ pathname: "/", search: "", hostname: "127.0.0.1" });
    expect(getToken(links.url))
      .to.match(/^[\w-]{32}$/)
      .and.not.equal(getToken(links.lookUrl));
  });

  it("refuses any Host header but its own", async () => {
    for (const host of ["skein.example", `skein.example:${port}`, "127.0.0.1", `[::1]:${port}`]) {
      expect((await get("/", { host })).response.statusCode, host).to.equal(421);
    }
    expect((await get("/", { host: `localhost:${port}` })).response.statusCode).to.equal(200);
  });

  it("says how to allow a refused host, unless the header is more than a host", async () => {
    expect((await get("/", { host: "localhost:9001" })).body)
      .to.contain("localhost:9001 is not one of this dashboard's addresses")
      .and.contain("Run: skein dashboard --allow-host localhost:9001\n");
    expect((await get("/", { host: "a; b" })).body).to.equal("invalid Host header\n");
  });

  it("opens a socket through an allowed host, also if a proxy rewrites one header", async () => {
    for (const headers of [
      { host: "localhost:9000", origin: "http://localhost:9000" },
      { host: "127.0.0.1:9000", origin: "http://127.0.0.1:9000" },
      { host: "proxy.example", origin: "https://proxy.example" },
      { host: "proxy.example" },
      { origin: "https://proxy.example" },
    ]) {
      const socket = open(headers);
      await once(socket, "open");
      socket.send(JSON.stringify({ token: "wrong" }));
      expect((await once(socket, "close"))[0]).to.equal(DASHBOARD_CLOSE_CODES.token);
    }
  });

  it("takes no pattern or URL for a host, and no port in the listen address", () => {
    for (const host of ["", "*", "*.example", "https://a.example", "a:0", "a:70000", "a@b"])
      expect(() => parseAllowHostFlag(host), host).to.throw("such as localhost:9000");
    expect(parseAllowHostFlag("B.example", ["a:1"])).to.deep.equal(["a:1", "b.example"]);
    expect(() => parseListenFlag("0.0.0.0:7070")).to.throw("without a port");
  });

  const strangers: readonly (readonly [string, Record<string, string>, number])[] = [
    ["another site", { origin: "http://skein.example" }, 403],
    ["a service that is published beside it", { origin: "http://127.0.0.1:8080" }, 403],
    [
      "another port of an allowed host",
      { host: "proxy.example", origin: "https://proxy.example:8443" },
      403,
    ],
    ["a page without an origin", { origin: "null" }, 403],
    ["a program that sends an empty origin", { origin: "" }, 403],
    [
      "another site's name that resolves to this machine",
      { host: "skein.example", origin: "http://skein.example" },
      421,
    ],
  ];
  for (const [client, headers, status] of strangers) {
    it(`opens no socket for ${client}`, async () => {
      const socket = open(headers);
      const rejected = await new Promise<IncomingMessage>((resolve) => {
        socket.on("unexpected-response", (_request, response) => resolve(response));
      });
      expect(rejected.statusCode).to.equal(status);
    });
  }

  const wrong: readonly (readonly [string, object | string, number])[] = [
    ["a wrong token", { token: "A".repeat(32) }, DASHBOARD_CLOSE_CODES.token],
    ["an empty token", { token: "" }, DASHBOARD_CLOSE_CODES.token],
    ["a request without a token", { id: 1, do: "heal" }, DASHBOARD_CLOSE_CODES.message],
    ["invalid JSON", "{", DASHBOARD_CLOSE_CODES.message],
    ["an oversized message", "x".repeat(DASHBOARD_MESSAGE_BYTES_MAX + 1), 1009],
  ];
  for (const [what, message, code] of wrong) {
    it(`closes the socket without a reply after ${what}`, async () => {
      expect(await exchange(message)).to.deep.equal([[], code]);
    });
  }

  it("closes a socket that sends no token in time", async () => {
    const [code] = await once(open(), "close", { signal: AbortSignal.timeout(5000) });
    expect(code).to.equal(DASHBOARD_CLOSE_CODES.slow);
  });

  it("rejects every change for the read-only link", async () => {
    const node = {
      node: "n",
      service: "s",
      task: "s.1",
      replicas: 1,
      columns: 80,
      rows: 24,
      stack: "s",
      revision: 1,
      name: "majority",
      at: 0,
      choice: 0,
    };
    const names = (
      "scale rollback rollbackStack variables renew spread load unload drain pause activate " +
      "promote demote kill start freeze thaw cut heal terminal " +
      "startExperiment continueExperiment endExperiment"
    ).split(" ");
    const requests = names.map((name, at) => ({ id: at, do: name, ...node }));
    const [received] = await exchange({ token: getToken(links.lookUrl) }, ...requests);
    const rejected = received.filter((text) =>
      text.startsWith("Cannot do that: this link is read-only"),
    );
    expect(rejected).to.have.length(names.length);
  });

  it("accepts the full link, and explains why a request fails", async () => {
    const [received] = await exchange({ token: getToken(links.url) }, { id: 1, do: "heal" });
    expect(received.toSorted()).to.deep.equal([
      "Cannot heal the network: the nodes run on other hosts\nDo this on the node's host.",
      "experiment",
      "welcome",
    ]);
    expect(await exchange({ token: getToken(links.url) }, { id: 1, do: "eval" })).to.deep.equal([
      [],
      DASHBOARD_CLOSE_CODES.message,
    ]);
  });
});
