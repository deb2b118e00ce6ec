/** The ingress while two versions serve, over real sockets. */
import {
  createServer,
  type IncomingHttpHeaders,
  type RequestListener,
  type ServerResponse,
} from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { parseTrafficMetrics } from "@skein/common/model/traffic";
import { expect } from "chai";
import { SITE_PROBES_MAX } from "../../packages/worker/src/dataplane/http/limits.ts";
import { until } from "../support/wait.ts";
import { BASE_PORT, dial, routeTo, TestTask, useNodes } from "./support/dataplane.ts";
import { raw } from "./support/http.ts";

describe("ingress during an update", function () {
  this.timeout(30_000);
  const node = useNodes(86, 87, 88);
  const tasks: TestTask[] = [];
  let port = BASE_PORT + 3600;
  /** The requests that reached a task. */
  let seen: string[] = [];

  afterEach(() => {
    for (const task of tasks.splice(0)) task.close();
    seen = [];
  });

  async function start(at: number, listener: RequestListener): Promise<TestTask> {
    const server = createServer(listener).on("request", ({ url = "" }) => seen.push(url));
    const task = new TestTask(node(at), BASE_PORT + 986);
    tasks.push(task);
    await task.start((socket) => server.emit("connection", socket));
    return task;
  }

  async function publish(change: Partial<ServiceRoute> = {}): Promise<void> {
    port += 1;
    const ingress = { ...DEFAULT_INGRESS, protocol: "http" } as const;
    node(0).send({ kind: "routes", routes: [{ ...routeTo(port, tasks), ingress, ...change }] });
    await node(0).waitFor("listening", (message) => message.publishedPort === port);
  }

  const format = (line: string) => `${line} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`;
  const send = async (line: string) =>
    (await raw({ host: node(0).address, port }, format(line))).text;

  /** Sends a request, and waits until a task has it. */
  async function hold(path: string) {
    const socket = await dial(node(0).address, port);
    socket.on("error", () => undefined).write(format(`GET ${path}`));
    await until(10_000, "the task has the request", () => seen.includes(path));
    return socket;
  }

  const read = async ({ id }: TestTask) =>
    parseTrafficMetrics(await node(0).scrape()).tasks.find(({ task }) => task === id);

  const readEntry = async () => (await node(0).readEntries()).find((it) => it.port === port);

  it("holds requests for a successor, which then has its whole time to respond", async () => {
    const old = await start(0, (_, response) => response.end());
    const responses: ServerResponse[] = [];
    const next = await start(1, (_, response) => responses.push(response));
    const ingress = { ...DEFAULT_INGRESS, protocol: "http", answerWithinMs: 20_000 } as const;
    await publish({ ingress, backends: [old.backend()] });
    const route = (change: Partial<ServiceRoute>) =>
      node(0).send({ kind: "routes", routes: [{ ...routeTo(port, tasks), ingress, ...change }] });
    route({ backends: [], hasSuccessor: true });
    await node(0).scrape();

    const waiting = Promise.all(["GET /a", "POST /b"].map(send));
    await until(10_000, "both wait", async () => {
      node(0).skip(200);
      return (await readEntry())?.stalled === 2;
    });
    node(0).skip(25_000);
    route({ backends: [next.backend()] });
    await until(10_000, "the successor has both", () => responses.length === 2);
    await pause(1500);
    for (const response of responses) response.end("successor");
    for (const text of await waiting) expect(text).to.match(/200 OK.*successor/s);
    expect(await readEntry()).to.include({ requests: 2, errors: 0, failed: 0 });
  });

  it("counts every failed request for the total, also repeats and broken responses", async () => {
    await start(0, ({ url }, response) => {
      if (url === "/cut") response.write("a", () => response.socket?.destroy());
      else response.writeHead(Number(url?.slice(1))).end();
    });
    await publish();
    for (const path of [200, 404, 500, 500, 500]) await send(`GET /${path}`);
    await send("GET /cut").catch(() => undefined);
    expect(await readEntry()).to.include({ requests: 6, errors: 4, failed: 1 });
  });

  for (const [at, where] of ["local", "remote"].entries()) {
    it(`counts the responses, stalls and abandoned requests of a ${where} task`, async () => {
      const task = await start(at, ({ url = "" }, response) => {
        if (url !== "/hang") response.writeHead(Number(url.slice(1))).end();
      });
      await publish();
      for (const status of [200, 404, 500, 500]) await send(`GET /${status}`);
      const client = await hold("/hang");
      node(0).skip(5000);
      expect(await read(task)).to.include({ errors: 2, answered: 1, failed: 1, stalled: 1 });
      expect(await readEntry()).to.include({ answered: 1, failed: 1, stalled: 1 });

      client.destroy();
      await until(10_000, "the client counts", async () => (await read(task))?.failed === 2);
      expect(await read(task)).to.include({ stalled: 0 });
      expect(await readEntry()).to.include({ failed: 2, stalled: 0 });
    });

    it(`sends nothing more to a stopping ${where} task after its first 5xx`, async () => {
      const answer: RequestListener = ({ url = "" }, response) =>
        response.writeHead(Number(url.slice(1))).end();
      const old = await start(at, answer);
      await publish();
      const isReported = () => node(at).messages.some(({ kind }) => kind === "server-error");
      for (const status of [500, 200]) expect(await send(`GET /${status}`)).to.include(status);

      old.send({ stopping: true });
      const stopping = { ...old.backend(), stopping: true } as const;
      const route = (...backends: RouteBackend[]) =>
        node(0).send({ kind: "routes", routes: [{ ...routeTo(port, tasks), backends }] });
      route(stopping);
      // These leave several idle connections to the task.
      await Promise.all([200, 200, 404].map((status) => send(`GET /${status}`)));
      expect(isReported()).to.equal(false);
      expect(await send("GET /503")).to.include("503");

      seen = [];
      const waiting = Promise.all(["GET /200", "POST /200"].map(send));
      await node(at).waitFor("server-error", ({ taskId }) => taskId === old.id);
      route(stopping);
      const next = await start(0, (_, response) => response.end("successor"));
      expect(seen).to.deep.equal([]);
      route(stopping, next.backend());
      for (const text of await waiting) expect(text).to.include("successor");
    });

    it(`counts what a ${where} task dropped, although a retry succeeded`, async () => {
      const old = await start(0, (_, response) => response.end());
      const next = await start(at, ({ socket }) => socket.destroy());
      await publish({ backends: [old.backend(), { ...next.backend(), trial: true }] });
      await until(10_000, "three drops count", async () => {
        expect(await send("GET /")).to.include("200 OK");
        return (await read(next))?.failed === 3;
      });
      expect(await read(old)).to.include({ answered: seen.length - 3, failed: 0 });
      expect(await readEntry()).to.include({ answered: seen.length - 3, failed: 0 });
    });
  }

  it("counts a request that finds no task, but none that the ingress answers", async () => {
    const ingress = { ...DEFAULT_INGRESS, protocol: "http", host: "a" } as const;
    await publish({ ingress: { ...ingress, redirects: [{ from: "b.example", to: "a" }] } });
    const redirected = format("GET /").replace("Host: a", "Host: b.example");
    expect((await raw({ host: node(0).address, port }, redirected)).text).to.include("308");
    expect(await node(0).readEntries()).to.deep.equal([]);

    const waiting = send("GET /first");
    await until(10_000, "the request waits", async () => (await readEntry()) !== undefined);
    node(0).skip(5000);
    expect(await waiting).to.include("503");
    for (const path of ["/first", "/second"]) await send(`GET ${path}`);
    expect(await readEntry()).to.include({ host: "a", answered: 0, failed: 2, stalled: 0 });
  });

  describe("a probe", () => {
    let task: TestTask;
    let answer: RequestListener;
    let headers: IncomingHttpHeaders;

    beforeEach(async () => {
      answer = (_, response) => response.end();
      task = await start(0, (request, response) => {
        headers = request.headers;
        answer(request, response);
      });
      task.send({ serviceId: serviceId("probed") });
    });

    const offer = (options: Partial<IngressOptions> = {}, change: Partial<ServiceRoute> = {}) =>
      publish({
        serviceId: serviceId("probed"),
        ingress: { ...DEFAULT_INGRESS, ...options },
        ...change,
      });
    const ask = (change: object = {}) => node(0).probe({ taskId: task.id, port, ...change });
    const probe = async (change?: object) => (await ask(change))?.outcome;

    it("is judged by the head of its response, and counted nowhere", async () => {
      await offer();
      const outcomes = { 200: "answered", 302: "answered", 400: "unknown", 503: "failed" };
      for (const [status, outcome] of Object.entries(outcomes)) {
        answer = (_, response) => {
          response.writeProcessing();
          response.writeHead(Number(status), { location: "//other.example/" }).write("no end");
        };
        expect(await probe()).to.equal(outcome);
      }
      expect(seen).to.deep.equal(["/", "/", "/", "/"]);

      answer = ({ socket }) => socket.destroy();
      expect(await probe()).to.equal("failed");
      task.server?.close();
      expect(await probe()).to.equal("failed");
      expect(await node(0).readEntries()).to.deep.equal([]);
      expect(await read(task)).to.equal(undefined);
    });

    it("follows redirects within its host", async () => {
      await offer();
      for (const [status, page] of [
        [200, "answered"],
        [500, "failed"],
        [404, "missing"],
      ] as const) {
        answer = ({ url }, response) =>
          response.writeHead(url === "/" ? 302 : status, { location: "/next" }).end();
        expect(await ask()).to.deep.equal({ outcome: "answered", page });
      }
      expect(seen.join(" ")).to.equal("/ /next / /next / /next");
    });

    it("shares the pages that have succeeded with the visitors, whose refusals count", async () => {
      await offer();
      answer = (_, response) => response.end();
      await send("GET /");
      answer = (_, response) => response.writeHead(403).end();
      for (const request of ["GET /", "GET /scanned"]) await send(request);
      expect(await ask()).to.deep.equal({ outcome: "unknown", page: "denied" });

      // The ingress itself refuses this request.
      await offer({ protocol: "http", path: "/api" });
      await send("GET /");
      expect(await read(task)).to.include({ answered: 1, denied: 1, missing: 0 });
    });

    it("has the host of the last successful visitor, or else the node's address", async () => {
      await offer();
      await probe();
      expect(headers).to.include({ host: `${node(0).address}:${port}`, connection: "close" });
      expect(headers["user-agent"]).to.match(/^Skein-Probe\//);

      await send("GET /");
      await probe();
      expect(headers).to.include({ host: "a", "x-forwarded-proto": "http" });
    });

    it("begins with a PROXY header if the service wants one", async () => {
      await offer({ proxyProtocol: true });
      let first = "";
      task.server?.on("connection", (socket) => {
        socket.on("data", (bytes) => (first ||= bytes.toString("latin1")));
      });
      await probe();
      expect(first).to.match(/^\r\n\r\n\0\r\nQUIT\n/);
    });

    it("is not sent where the ingress would not pass `GET /` to the task", async () => {
      const ports = [{ publishedPort: port + 1, targetPort: task.port + 1 }];
      const cases: [Partial<IngressOptions>, Partial<ServiceRoute>?][] = [
        [{}, { ports }],
        [{}, { serviceId: serviceId("other") }],
        [{ protocol: "tcp" }],
        [{ protocol: "http", path: "/api" }],
        [{ protocol: "http", http: { basicAuth: "users" } }],
      ];
      for (const [options, change] of cases) {
        await offer(options, change);
        expect(await probe(), JSON.stringify([options, change])).to.equal("unknown");
      }

      await offer();
      for (const change of [{ host: "a\r\nX: y" }, { taskId: "gone" }, { port: task.port }]) {
        expect(await probe(change), JSON.stringify(change)).to.equal("unknown");
      }
      expect(seen).to.deep.equal([]);
    });

    it("fails after a timeout, and is not sent while too many wait", async () => {
      await offer();
      answer = () => undefined;
      const waiting = Array.from({ length: SITE_PROBES_MAX }, () => probe());
      expect(await probe()).to.equal("unknown");
      expect(new Set(await Promise.all(waiting))).to.deep.equal(new Set(["failed"]));

      answer = (_, response) => response.end();
      expect(await probe()).to.equal("answered");
    });
  });

  /** Each version has the files with its name. A long response takes the parser's other path. */
  async function publishVersions(
    mark: Partial<RouteBackend>,
    options: Partial<IngressOptions> = {},
  ) {
    for (const [at, version] of ["old", "old", "new"].entries()) {
      await start(at % 2, ({ url = "" }, response) => {
        if (url.includes(version)) response.end(`from ${version}`);
        else if (url.startsWith("/spa")) response.setHeader("content-type", "text/html").end();
        else response.writeHead(404).end("missing".repeat(url.startsWith("/long") ? 50_000 : 1));
      });
    }
    const backends = tasks.map((task, at) => ({
      ...task.backend(),
      ...(at < 2 ? mark : { trial: true as const }),
    }));
    await publish({ backends, ingress: { ...DEFAULT_INGRESS, protocol: "http", ...options } });
  }

  it("finds an asset that only one version has, and moves no sticky client for it", async () => {
    await publishVersions({ outdated: true }, { stickyCookie: "s" });
    for (const version of ["old", "new"]) {
      for (const path of ["/a", "/long", "/spa"].flatMap((each) => Array(6).fill(each))) {
        seen = [];
        const text = await send(`GET ${path}/${version}-1f3a.js?v=1`);
        expect(text).to.include("200 OK").and.include(`from ${version}`);
        expect(seen).to.have.length(/set-cookie/i.test(text) ? 1 : 2);
      }
    }
  });

  it("repeats only a safe request for a file, and only once", async () => {
    await publishVersions({ outdated: true });
    for (const line of ["GET /a.js", "POST /b.js", "DELETE /c.js", "GET /d?e.js"]) {
      expect(await send(line))
        .to.include("404")
        .and.include("missing");
    }
    expect(seen).to.deep.equal(["/a.js", "/a.js", "/b.js", "/c.js", "/d?e.js"]);
  });

  it("repeats nothing while one version serves", async () => {
    await publishVersions({});
    expect(await send("GET /a.js")).to.include("404");
    expect(seen).to.have.length(1);
  });

  it("does not repeat a request whose path has gained a password", async () => {
    const protect: RequestListener = (_, response) => {
      const ingress = { ...DEFAULT_INGRESS, http: { basicAuth: "users" } };
      node(0).send({ kind: "routes", routes: [{ ...routeTo(port, tasks), backends, ingress }] });
      response.writeHead(404).end();
    };
    const [old, next] = [await start(0, protect), await start(0, protect)];
    const backends: RouteBackend[] = [{ ...old.backend(), outdated: true }, next.backend()];
    await publish({ backends });
    expect(await send("GET /a.js")).to.include("503");
    expect(seen).to.have.length(1);
  });

  it("does not blame a task for its lost node", async () => {
    const task = await start(2, () => undefined);
    await publish();
    const [early, late] = [await hold("/early"), await hold("/late")];
    node(0).cut([node(2).address]);
    node(0).skip(5000);
    early.destroy();
    await until(10_000, "the stalls are discounted", async () => (await read(task))?.stalled === 0);
    late.destroy();
    node(0).skip(5000);
    node(0).cut([]);

    const post = send("POST /post");
    await until(20_000, "the task has the request", () => seen.includes("/post"));
    node(2).close();
    expect(await post).to.include("502");
    expect(await read(task)).to.include({ failed: 0, stalled: 0 });
    expect(await readEntry()).to.include({ failed: 0, stalled: 0 });
  });
});
