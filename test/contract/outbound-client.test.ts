import dns from "node:dns";
import { once } from "node:events";
import http, { type RequestListener } from "node:http";
import https from "node:https";
import net, { type AddressInfo, type Socket } from "node:net";
import { constants } from "node:os";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { clusterId, nodeId } from "@skein/common/ids";
import { fetchText, sendOutbound } from "@skein/common/system/outbound/client";
import { ProxyError } from "@skein/common/system/outbound/proxy";
import { systemClock } from "@skein/common/system/system-clock";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { expect } from "chai";
import { setProxyVariables, startTestProxy, type TestProxyOptions } from "../support/http-proxy.ts";
import { until } from "../support/wait.ts";

const PATIENT = { timeoutMs: 60_000 };
const HASTY = { timeoutMs: 100 };

type ErrorCode = keyof typeof constants.errno;

interface Attempt {
  /** Lets the attempt reach this local port. */
  connectTo(port: number): void;
  isOpen(): boolean;
}

describe("the outbound client", () => {
  const cleanups: (() => unknown)[] = [];
  let pem = "";
  let authorities: string[] = [];
  let sockets: Socket[] = [];

  before(async () => {
    const about = { clusterId: clusterId("outside"), now: systemClock().wall() };
    const root = await createRootCa(about);
    const addresses = ["far.test", "127.0.0.1"];
    const node = { ...about, nodeId: nodeId("-"), role: "worker", addresses } as const;
    const issued = await issueNodeCertificate(root, node);
    pem = issued.certificatePem + issued.privateKeyPem;
    authorities = [root.certificatePem];
  });
  beforeEach(() => {
    sockets = [];
    cleanups.push(setProxyVariables({}));
  });
  afterEach(() => {
    for (const socket of sockets) socket.destroy();
    for (const cleanup of cleanups.splice(0).reverse()) cleanup();
  });

  async function listen(server: net.Server): Promise<number> {
    server.on("connection", (socket) => sockets.push(socket.on("error", () => undefined)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanups.push(() => server.close());
    return (server.address() as AddressInfo).port;
  }
  const echo: RequestListener = async (request, response) => {
    const { url, headers, socket } = request;
    const name = Reflect.get(socket, "servername");
    response.end(JSON.stringify({ url, name, body: await text(request), ...headers }));
  };
  const serve = (listener = echo) => listen(http.createServer(listener));
  const serveTls = () => listen(https.createServer({ cert: pem, key: pem }, echo));
  const local = (port: number) => new URL(`http://127.0.0.1:${port}/`);
  const failureOf = (work: Promise<unknown>): Promise<NodeJS.ErrnoException> =>
    work.then(
      () => expect.fail("it succeeded"),
      (error) => error,
    );

  function replace(owner: object, name: string, value: unknown): void {
    const before = Reflect.get(owner, name);
    Reflect.set(owner, name, value);
    cleanups.push(() => Reflect.set(owner, name, before));
  }

  /** Gives every name these addresses. An attempt fails with `codes`, or waits for the test. */
  async function holdAttempts(addresses: string[], codes: Record<string, ErrorCode> = {}) {
    const found = addresses.map((address) => ({ address, family: net.isIP(address) }));
    const probe = net.createServer();
    await listen(probe);
    const tcp = Object.getPrototypeOf(Reflect.get(probe, "_handle"));
    const { connect } = tcp;
    const attempts = new Map<string, Attempt>();
    function hold(this: { hasRef(): unknown }, request: unknown, address: string): number {
      attempts.set(address, {
        connectTo: (port) => connect.call(this, request, "127.0.0.1", port),
        isOpen: () => this.hasRef() === true,
      });
      const code = codes[address];
      return code === undefined ? 0 : -constants.errno[code];
    }
    replace(tcp, "connect", hold);
    replace(tcp, "connect6", hold);
    replace(dns, "lookup", (_: string, __: unknown, done: (...args: unknown[]) => void) =>
      setImmediate(done, null, found),
    );
    return attempts;
  }

  async function useProxy(options: TestProxyOptions = {}, login = "") {
    const proxy = await startTestProxy(options);
    const url = `${options.pem ? "https" : "http"}://${login}127.0.0.1:${proxy.port}`;
    cleanups.push(proxy.close, setProxyVariables({ HTTPS_PROXY: url, http_proxy: url }));
    return proxy;
  }

  it("returns status, headers, the pause and a bounded text", async () => {
    const port = await serve((_, response) =>
      response.writeHead(429, { "Retry-After": "30" }).write("x".repeat(100)),
    );
    const response = await fetchText(local(port), { ...PATIENT, bytesMax: 3 });
    expect(response).to.include({ status: 429, retryAfterMs: 30_000 });
    expect(response).to.include({ text: "xxx", isTruncated: true });
    expect(response.headers).to.include({ "retry-after": "30" });
  });

  it("sends a body with its length, and the URL's login as a header", async () => {
    const url = new URL(`http://a:b%40@127.0.0.1:${await serve()}/p?q`);
    const response = await fetchText(url, { ...PATIENT, method: "POST", body: "é" });
    const seen = { url: "/p?q", body: "é", "content-length": "2", authorization: "Basic YTpiQA==" };
    expect(JSON.parse(response.text)).to.include(seen);
  });

  it("validates certificates, unless asked not to", async () => {
    const port = await serveTls();
    const options = { ...PATIENT, address: "127.0.0.1" };
    const [url, other] = [new URL(`https://far.test:${port}`), new URL(`https://b.test:${port}`)];
    expect((await fetchText(url, { ...options, authorities })).status).to.equal(200);
    expect((await failureOf(fetchText(url, options))).code).to.match(/UNABLE_TO/);
    const mismatch = await failureOf(fetchText(other, { ...options, authorities }));
    expect(mismatch.code).to.equal("ERR_TLS_CERT_ALTNAME_INVALID");
    const proxy = await useProxy();
    const response = await fetchText(other, { ...options, insecure: true });
    expect(JSON.parse(response.text)).to.include({ name: "b.test", host: `b.test:${port}` });
    expect(proxy.requests).to.deep.equal([]);
  });

  it("reuses a connection only on request", async () => {
    const url = local(await serve());
    for (const keepAlive of [false, false, true, true, true]) {
      await fetchText(url, { ...PATIENT, keepAlive });
    }
    expect(sockets).to.have.length(3);
  });

  describe("with several addresses", () => {
    it("waits long enough for a far address, and then tries the next", async () => {
      const port = await serve();
      const attempts = await holdAttempts(["2001:db8::1", "192.0.2.1"]);
      const startedAt = performance.now();
      const response = fetchText(new URL(`http://far.test:${port}`), PATIENT);
      const second = await until(60_000, "a second attempt", () => attempts.get("192.0.2.1"));
      expect(performance.now() - startedAt).to.be.above(1500);
      second.connectTo(port);
      expect((await response).status).to.equal(200);
      expect(attempts.get("2001:db8::1")?.isOpen()).to.equal(false);
    });

    it("tries no further address after the deadline", async () => {
      const attempts = await holdAttempts(["192.0.2.1", "192.0.2.2"]);
      const failure = await failureOf(fetchText(new URL("http://far.test"), HASTY));
      expect(failure.code).to.equal("ETIMEDOUT");
      await sleep(2200);
      expect(attempts.has("192.0.2.2")).to.equal(false);
    });

    it("reports every failure, with the code of the address that has a route", async () => {
      const codes = { "2001:db8::1": "ENETUNREACH", "192.0.2.1": "ECONNREFUSED" } as const;
      await holdAttempts(Object.keys(codes), codes);
      const { code, message } = await failureOf(fetchText(new URL("http://far.test"), PATIENT));
      expect(code).to.equal("ECONNREFUSED");
      expect(message).to.match(/ENETUNREACH 2001:db8::1.*, connect ECONNREFUSED 192.0.2.1/);
    });
  });

  describe("has a deadline (O1)", () => {
    const expectTimeout = async (work: Promise<unknown>) =>
      expect((await failureOf(work)).code).to.equal("ETIMEDOUT");
    const drip = (head: string) =>
      net.createServer((socket) => {
        const timer = setInterval(() => socket.write("x"), 10);
        socket.on("close", () => clearInterval(timer)).write(head);
      });

    it("for the lookup and for connecting", async () => {
      const attempts = await holdAttempts(["192.0.2.1"]);
      await expectTimeout(sendOutbound(new URL("http://far.test"), HASTY));
      await until(60_000, "it is closed", () => attempts.get("192.0.2.1")?.isOpen() === false);
      replace(dns, "lookup", () => undefined);
      await expectTimeout(sendOutbound(new URL("http://far.test"), HASTY));
    });

    it("for the TLS handshake and for a proxy's tunnel", async () => {
      const port = await listen(net.createServer());
      await expectTimeout(sendOutbound(new URL(`https://127.0.0.1:${port}`), HASTY));
      cleanups.push(setProxyVariables({ https_proxy: `127.0.0.1:${port}` }));
      const error = await failureOf(sendOutbound(new URL("https://far.test"), HASTY));
      expect(error).to.be.instanceOf(ProxyError).and.include({ code: "ETIMEDOUT" });
    });

    it("for a head that never ends", async () => {
      await expectTimeout(sendOutbound(local(await listen(drip("HTTP/1.1 200 OK\r\nA: "))), HASTY));
    });

    it("for an upload that is not read", async () => {
      function* body() {
        for (;;) yield Buffer.alloc(1 << 20);
      }
      const url = local(await listen(net.createServer({ pauseOnConnect: true })));
      await expectTimeout(sendOutbound(url, { ...HASTY, method: "PUT", body: body() }));
    });

    it("for a pause in the body, and for all of a text", async () => {
      const stalled = local(await serve((_, response) => response.write("x")));
      await expectTimeout(sendOutbound(stalled, HASTY).then(text));
      await expectTimeout(fetchText(local(await listen(drip("HTTP/1.1 200 OK\r\n\r\n"))), HASTY));
    });

    it("and ends at an abort, or an upgrade", async () => {
      const stop = new AbortController();
      const url = local(await serve(() => stop.abort(new Error("enough"))));
      const error = await failureOf(fetchText(url, { ...PATIENT, signal: stop.signal }));
      expect(error.message).to.equal("enough");
      const upgrade = drip("HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n");
      await failureOf(fetchText(local(await listen(upgrade)), PATIENT));
    });
  });

  describe("behind a proxy", () => {
    for (const isTls of [false, true]) {
      it(`tunnels HTTPS and forwards HTTP, with a login (TLS to it: ${isTls})`, async () => {
        const proxy = await useProxy({ login: "me:p@ss", ...(isTls && { pem }) }, "me:p%40ss@");
        const [secure, plain] = [await serveTls(), await serve()];
        for (const origin of [`https://far.test:${secure}`, `http://far.test:${plain}`]) {
          const response = await fetchText(new URL(`${origin}/a?b`), { ...PATIENT, authorities });
          const seen = JSON.parse(response.text);
          expect(seen).to.include({ url: "/a?b", host: new URL(origin).host });
          expect(seen).not.to.have.property("proxy-authorization");
        }
        expect(proxy.requests).to.deep.equal([
          `CONNECT far.test:${secure}`,
          `GET http://far.test:${plain}/a?b`,
        ]);
      });
    }

    it("validates the server's certificate in the tunnel", async () => {
      await useProxy();
      const url = new URL(`https://192.0.2.1:${await serveTls()}`);
      const error = await failureOf(fetchText(url, { ...PATIENT, authorities }));
      expect(error.code).to.equal("ERR_TLS_CERT_ALTNAME_INVALID");
    });

    it("names the proxy and the remedy, but no login and no URL (O2)", async () => {
      const expectFailure = async (scheme: string, pattern: RegExp) => {
        const error = await failureOf(fetchText(new URL(`${scheme}://far.test/hook`), PATIENT));
        expect(error).to.be.instanceOf(ProxyError);
        expect(error.message).to.match(pattern);
        expect(inspect(error)).not.to.match(/secret|far\.test|\/hook/);
      };
      await useProxy({ login: "me:other" }, "me:secret@");
      await expectFailure("https", /^the proxy 127.* status 407: check the login in HTTPS_PROXY$/);
      await expectFailure("http", /status 407: check the login in http_proxy$/);
      const proxy = await useProxy({ login: "me:secret", refusal: 403 }, "me:secret@");
      await expectFailure("https", /status 403: .*NO_PROXY$/);
      proxy.close();
      await expectFailure("https", /of HTTPS_PROXY cannot be reached \(ECONNREFUSED\)$/);
    });
  });
});
