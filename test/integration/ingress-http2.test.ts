/** HTTP/2 and gRPC on a TLS port over real sockets, with one local and one remote task. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import * as http2 from "node:http2";
import type { Socket } from "node:net";
import { connect } from "node:tls";
import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { parseTrafficMetrics } from "@skein/common/model/traffic";
import { expect } from "chai";
import {
  HTTP_QUEUE_WAIT_MS_MAX,
  HTTP2_HEAD_BYTES_MAX,
} from "../../packages/worker/src/dataplane/http/limits.ts";
import { createSelfSigned } from "../support/tls.ts";
import { pause, until } from "../support/wait.ts";
import { BASE_PORT, routeTo, TestTask, useNodes } from "./support/dataplane.ts";

const GRPC = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
const LARGE = "x".repeat(3 * 1024 * 1024);
/** In hex: length, type, flags, stream and payload (RFC 9113, section 4.1). */
const FRAMES = {
  settings: "000000040000000000",
  get: "000006010500000001828784010161",
  emptyPing: "000000060000000000",
  goawayAfterLength: "07000000000000000001",
};

interface Outcome {
  headers: http2.IncomingHttpHeaders;
  trailers: http2.IncomingHttpHeaders;
  text: string;
  rstCode: number;
}

function collect(stream: http2.ClientHttp2Stream): Promise<Outcome> {
  const outcome: Outcome = { headers: {}, trailers: {}, text: "", rstCode: 0 };
  stream.on("response", (headers) => (outcome.headers = headers));
  stream.on("trailers", (trailers) => (outcome.trailers = trailers));
  stream.on("data", (bytes: Buffer) => (outcome.text += bytes.toString()));
  stream.on("error", () => undefined);
  return new Promise((resolve) => {
    stream.once("close", () => resolve({ ...outcome, rstCode: stream.rstCode }));
  });
}

function httpTask(listener: RequestListener): (socket: Socket) => void {
  const server = createServer(listener);
  return (socket) => server.emit("connection", socket);
}

type StreamListener = (stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders) => void;

function grpcTask(listener: StreamListener): (socket: Socket) => void {
  const server = http2.createServer();
  server.on("stream", (stream, headers) => {
    stream.on("error", () => undefined);
    listener(stream, headers);
  });
  return (socket) => server.emit("connection", socket);
}

/** Echoes the messages as they arrive, and names itself in the trailers. */
function echo(name: string): StreamListener {
  return (stream, headers) => {
    const seen = `${headers["te"]} ${headers["x-forwarded-proto"]} ${headers["x-real-ip"]}`;
    stream.respond({ "content-type": "application/grpc", seen }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0", name }));
    stream.pipe(stream);
  };
}

describe("ingress with HTTP/2", function () {
  this.timeout(60_000);
  const node = useNodes(62, 63);
  let port = BASE_PORT + 3100;
  let tasks: TestTask[] = [];
  let client: http2.ClientHttp2Session | undefined;

  afterEach(() => {
    client?.destroy();
    for (const task of tasks) task.close();
  });

  function route(to: readonly TestTask[], options: Partial<IngressOptions> = {}): void {
    const ingress = { ...DEFAULT_INGRESS, certificates: ["site"], ...options };
    node(0).send({ kind: "routes", routes: [{ ...routeTo(port, to), ingress }] });
  }

  /** The first task is on the other node. */
  async function publish(
    handlers: readonly ((socket: Socket) => void)[],
    options: Partial<IngressOptions> = {},
  ): Promise<void> {
    port += 1;
    tasks = handlers.map((_, at) => new TestTask(node(1 - at), BASE_PORT + 975));
    await Promise.all(handlers.map((handler, at) => tasks[at]?.start(handler)));
    const { pem } = await createSelfSigned("shop.example");
    node(0).send({ kind: "certificate", name: "site", data: Buffer.from(pem) });
    route(tasks, options);
    await node(0).waitFor("listening", (message) => message.publishedPort === port);
    client = undefined;
  }

  function open(headers: http2.OutgoingHttpHeaders): http2.ClientHttp2Stream {
    client ??= http2.connect(`https://${node(0).address}:${port}`, { rejectUnauthorized: false });
    return client.request(headers);
  }

  function send(headers: http2.OutgoingHttpHeaders, body?: string): Promise<Outcome> {
    const stream = open(headers);
    if (body !== undefined) stream.end(body);
    return collect(stream);
  }

  const readTraffic = async () => parseTrafficMetrics(await node(0).scrape()).tasks[0];

  it("keeps large responses apart, whether their clients read, pause or leave", async () => {
    const bodyOf = (path: string) => Buffer.alloc(700_000, `${path} `);
    const task = httpTask(({ url = "" }, response) => {
      if (url.length % 2 === 0) response.setHeader("content-length", 700_000);
      response.write(bodyOf(url));
      response.end();
    });
    await publish([task, task]);

    const download = async (at: number): Promise<void> => {
      const stream = open({ ":path": `/${at}` }).on("error", () => undefined);
      const chunks: Buffer[] = [];
      for await (const chunk of stream) {
        if (chunks.push(chunk) > 3 && at % 5 === 0) return;
        if (at % 3 === 0) await pause(1);
      }
      expect(Buffer.concat(chunks).equals(bodyOf(`/${at}`)), `response ${at}`).to.equal(true);
    };
    await Promise.all(Array.from({ length: 24 }, (_, at) => download(at)));
  });

  it("allocates no buffer for each read of a large response, on either node", async () => {
    const body = Buffer.alloc(32 * 1024 * 1024);
    const task = httpTask((_request, response) => response.end(body));
    await publish([task, task]);

    const { allocUnsafe, allocUnsafeSlow, concat } = Buffer;
    let allocated = 0;
    const count =
      <Args extends unknown[]>(allocate: (...args: Args) => Buffer) =>
      (...args: Args) => {
        const bytes = allocate(...args);
        allocated += bytes.length;
        return bytes;
      };
    Object.assign(Buffer, {
      allocUnsafe: count(allocUnsafe),
      allocUnsafeSlow: count(allocUnsafeSlow),
      concat: count(concat),
    });
    try {
      for (const _ of tasks) await once(open({ ":path": "/" }).resume(), "end");
    } finally {
      Object.assign(Buffer, { allocUnsafe, allocUnsafeSlow, concat });
    }
    expect(allocated).to.be.below(body.length / 2);
  });

  it("sheds overdue requests, and serves the rest and another service on the port", async () => {
    await publish([httpTask((_request, response) => response.end("ok"))]);
    const routes = ["/", "/shop"].map((path, at) => ({
      ...routeTo(port, tasks),
      serviceId: serviceId(`service${at}`),
      name: `service-${at}`,
      ingress: { ...DEFAULT_INGRESS, protocol: "http" as const, certificates: ["site"], path },
    }));
    node(0).send({ kind: "routes", routes });
    const url = `https://${node(0).address}:${port}`;
    const sessions = Array.from({ length: 8 }, () =>
      http2.connect(url, { rejectUnauthorized: false }),
    );
    await Promise.all(sessions.map((session) => once(session, "remoteSettings")));
    await send({ ":path": "/" });

    const flood = sessions.flatMap((session) =>
      Array.from({ length: 100 }, () => collect(session.request({ ":path": "/" }))),
    );
    const others = sessions.map((session) => collect(session.request({ ":path": "/shop" })));
    await Promise.all(sessions.map((session) => new Promise((done) => session.ping(done))));
    node(0).skip(HTTP_QUEUE_WAIT_MS_MAX);
    const outcomes = await Promise.all(flood);
    const otherTexts = (await Promise.all(others)).map(({ text }) => text);
    for (const session of sessions) session.close();

    expect(otherTexts).to.deep.equal(sessions.map(() => "ok"));
    const shed = outcomes.filter(({ text }) => text !== "ok");
    // The first turn starts 64 requests at once. Some of those that waited are served too.
    expect(outcomes.length - shed.length, "served").to.be.above(64);
    expect(shed).not.to.have.length(0);
    for (const { headers } of shed) {
      expect(headers).to.include({ ":status": 503, "retry-after": "1" });
      expect(headers["skein-error"]).to.include("this node is overloaded");
    }
    expect(await node(0).scrape()).to.match(new RegExp(`shed_requests_total\\S* ${shed.length}\n`));
    expect((await send({ ":path": "/" })).text).to.equal("ok");
  });

  it("counts responses and cancelled streams as evidence about the task", async () => {
    let isHeld = false;
    await publish([
      httpTask(({ url = "" }, response) => {
        if (url === "/hang") isHeld = true;
        else response.writeHead(Number(url.slice(1))).end();
      }),
    ]);
    for (const status of [200, 404, 500]) await send({ ":path": `/${status}` });
    const stream = open({ ":path": "/hang" });
    await until(10_000, "the task has the request", () => isHeld);
    node(0).skip(5000);
    expect(await readTraffic()).to.include({ answered: 1, failed: 1, stalled: 1 });
    stream.close(http2.constants.NGHTTP2_CANCEL);
    await until(10_000, "the stream counts", async () => (await readTraffic())?.failed === 2);
  });

  it("counts a gRPC call as evidence by its status", async () => {
    await publish([
      grpcTask((stream, headers) => {
        const code = headers[":path"]?.slice(1);
        if (code === "0") echo("a")(stream, headers);
        else stream.respond({ "grpc-status": code }, { endStream: true });
      }),
    ]);
    for (const code of [0, 5, 13]) await send({ ...GRPC, ":path": `/${code}` }, "x");
    expect(await readTraffic()).to.include({ answered: 1, failed: 1 });
    expect((await node(0).readEntries())[0]).to.include({ port, answered: 1, failed: 1 });
  });

  it("passes requests to a task as HTTP/1.1", async () => {
    await publish([
      httpTask((request, response) => {
        const { cookie, "x-forwarded-proto": proto } = request.headers;
        response.setHeader("seen", `${request.httpVersion} ${request.url} ${proto} ${cookie}`);
        response.setHeader("set-cookie", ["a=1", "b=2"]).setHeader("etag", ["1", "2"]);
        if (request.url === "/empty") response.writeHead(204).end();
        else request.pipe(response);
      }),
    ]);
    const { headers } = await send({ ":path": "/x?y", cookie: ["a=1", "b=2"] });
    expect(headers).to.deep.include({
      ":status": 200,
      seen: "1.1 /x?y https a=1; b=2",
      "set-cookie": ["a=1", "b=2"],
    });
    const outcomes = await Promise.all([
      send({ ":method": "POST" }, LARGE),
      send({ ":method": "PUT", "content-length": LARGE.length }, LARGE),
      send({ ":method": "HEAD" }),
      send({ ":path": "/empty" }),
    ]);
    expect(outcomes.map((it) => [it.headers[":status"], it.text.length, it.rstCode])).to.deep.equal(
      [
        [200, LARGE.length, 0],
        [200, LARGE.length, 0],
        [200, 0, 0],
        [204, 0, 0],
      ],
    );
  });

  it("resets a request whose headers exceed the limit, and serves the next", async () => {
    const server = createServer({ maxHeaderSize: LARGE.length }, (_request, it) => it.end());
    await publish([(socket) => server.emit("connection", socket)]);
    const options = { rejectUnauthorized: false, maxSendHeaderBlockLength: LARGE.length };
    client = http2.connect(`https://${node(0).address}:${port}`, options);
    const half = "x".repeat(HTTP2_HEAD_BYTES_MAX / 2);
    expect((await send({ a: half, b: half.slice(1024) })).headers[":status"]).to.equal(200);
    const { rstCode } = await send({ a: half, b: half });
    expect(rstCode).to.equal(http2.constants.NGHTTP2_ENHANCE_YOUR_CALM);
    expect((await send({})).headers[":status"]).to.equal(200);
  });

  it("retries a request whose task fails, and resets a truncated response", async () => {
    const half = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n";
    await publish([
      (socket) => socket.once("data", () => socket.destroy()),
      (socket) =>
        socket.once("data", (bytes) =>
          socket.end(bytes.includes("/half") ? half : "HTTP/1.0 200 OK\r\n\r\nwhole"),
        ),
    ]);
    for (let at = 0; at < 3; at += 1) {
      expect(await send({})).to.include({ text: "whole", rstCode: 0 });
    }
    expect((await send({ ":path": "/half" })).rstCode).to.not.equal(0);
  });

  it("does not complete the body of a cancelled request", async () => {
    let state = "";
    await publish([
      httpTask((request) => {
        request.once("data", () => (state = "begun")).on("error", () => undefined);
        request.once("close", () => (state = request.complete ? "complete" : "truncated"));
      }),
    ]);
    const stream = open({ ":method": "POST" });
    stream.on("error", () => undefined).write("half");
    await until(30_000, "the task has the request", () => state === "begun");
    stream.destroy(new Error("cancelled"));
    await until(30_000, "the request ends", () => state !== "begun");
    expect(state).to.equal("truncated");
  });

  it("ends the request of a client that sends an invalid frame, and then closes", async () => {
    let openRequests = 0;
    await publish([
      httpTask((_request, response) => {
        openRequests += 1;
        response.once("close", () => (openRequests -= 1));
      }),
    ]);
    const options = { rejectUnauthorized: false, ALPNProtocols: ["h2"] };
    const socket = connect(port, node(0).address, options).on("error", () => undefined);
    let received = "";
    socket.setEncoding("hex").on("data", (hex: string) => (received += hex));
    socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    socket.write(FRAMES.settings + FRAMES.get, "hex");
    await until(10_000, "the request is at the task", () => openRequests === 1);
    socket.write(FRAMES.emptyPing, "hex");
    await until(10_000, "GOAWAY", () => received.includes(FRAMES.goawayAfterLength));
    socket.destroy();
    await until(10_000, "the request has ended at the task", () => openRequests === 0);
  });

  it("streams a gRPC call both ways, with its trailers", async () => {
    await publish([grpcTask(echo("a"))]);
    const stream = open({ ...GRPC, "x-real-ip": "192.0.2.1" });
    const outcome = collect(stream);
    for (const message of ["one", "two"]) {
      stream.write(message);
      expect(String((await once(stream, "data"))[0])).to.equal(message);
    }
    stream.end(LARGE);
    const { headers, trailers, text } = await outcome;
    expect(headers["seen"]).to.equal("trailers https 127.0.0.1");
    expect(text.length).to.equal(LARGE.length + 6);
    expect(trailers).to.include({ "grpc-status": "0" });
  });

  it("asks for the proxy address for a gRPC call, and for a request in HTTP/2", async () => {
    const frames: string[] = [];
    node(0).onSend = ({ kind }) => void frames.push(kind);
    const web = (socket: Socket): void => {
      socket.once("data", () => socket.end("HTTP/1.1 204 No Content\r\n\r\n"));
    };
    for (const [handler, headers] of [
      [grpcTask(echo("a")), GRPC],
      [web, { ":method": "PUT" }],
    ] as const) {
      await publish([handler], { usesProxyAddress: true });
      await send(headers, "one");
      client?.destroy();
      for (const task of tasks) task.close();
      expect(frames.splice(0).join()).to.include("accepted,open");
    }
    node(0).onSend = undefined;
  });

  it("passes on a gRPC response whose headers and message arrive together", async () => {
    await publish([
      grpcTask((stream) => {
        stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.resume().once("end", () => {
          stream.respond({}, { waitForTrailers: true });
          stream.end("message");
        });
      }),
    ]);
    const { text, trailers } = await send(GRPC, "x");
    expect([text, trailers["grpc-status"]]).to.deep.equal(["message", "0"]);
  });

  it("moves gRPC calls to new tasks on one connection, and lets open calls finish", async () => {
    await publish([grpcTask(echo("old")), grpcTask(echo("new"))]);
    const call = async () => (await send(GRPC, "x")).trailers["name"];
    route(tasks.slice(0, 1));
    await until(30_000, "the old task serves", async () => (await call()) === "old");
    await node(0).scrape();
    const long = open(GRPC);
    const outcome = collect(long);
    await once(long, "response");
    route(tasks.slice(1));
    await node(0).scrape();
    const names = await Promise.all(Array.from({ length: 20 }, call));
    expect([...new Set(names)]).to.deep.equal(["new"]);
    long.end("last");
    expect((await outcome).trailers).to.include({ "grpc-status": "0", name: "old" });
  });

  it("retries a gRPC call that a task refused", async () => {
    let count = 0;
    const refuseFirst: StreamListener = (stream, headers) => {
      count += 1;
      if (count === 1) stream.close(http2.constants.NGHTTP2_REFUSED_STREAM);
      else echo("a")(stream, headers);
    };
    await publish([grpcTask(refuseFirst), grpcTask(refuseFirst)]);
    expect(await send(GRPC, "message")).to.include({ text: "message" });
    expect(count).to.equal(2);
  });

  it("passes on a gRPC error and a cancellation, and reports a lost task once", async () => {
    const paths: string[] = [];
    await publish([
      grpcTask((stream, { ":path": path = "" }) => {
        paths.push(path);
        if (path === "/error") return stream.respond({ "grpc-status": "5" }, { endStream: true });
        if (path === "/crash") return stream.session?.destroy();
        stream.once("close", () => paths.push("closed")).respond();
        if (path === "/midway") stream.write("half", () => stream.session?.destroy());
      }),
    ]);
    const call = (path: string) => send({ ...GRPC, ":path": path }, "x");
    expect((await call("/error")).headers).to.include({ "grpc-status": "5" });
    expect((await call("/crash")).headers).to.include({ "grpc-status": "14" });
    const stream = open({ ...GRPC, ":path": "/watch" });
    await once(stream, "response");
    stream.close(http2.constants.NGHTTP2_CANCEL);
    await until(30_000, "the task sees the cancellation", () => paths.includes("closed"));
    expect(paths).to.deep.equal(["/error", "/crash", "/watch", "closed"]);
    const { headers, trailers } = await call("/midway");
    expect({ ...headers, ...trailers }).to.include({ "grpc-status": "14" });
  });

  for (const kind of ["request", "gRPC call"]) {
    it(`sends no further ${kind} to a stopping task that has failed one`, async () => {
      let failures = 0;
      const fail = (answer: () => void): void => {
        failures += 1;
        answer();
      };
      const unavailable = { "content-type": "application/grpc", "grpc-status": "14" };
      const isCall = kind === "gRPC call";
      await publish(
        isCall
          ? [
              grpcTask((stream) => fail(() => stream.respond(unavailable, { endStream: true }))),
              grpcTask(echo("new")),
            ]
          : [
              httpTask((_, response) => fail(() => response.writeHead(500).end())),
              httpTask((_, response) => response.end()),
            ],
      );
      tasks[0]?.send({ stopping: true });
      const { backends, ...rest } = routeTo(port, tasks);
      const marked = backends.map((it, at) => (at === 0 ? { ...it, stopping: true as const } : it));
      const ingress = { ...DEFAULT_INGRESS, certificates: ["site"] };
      node(0).send({ kind: "routes", routes: [{ ...rest, backends: marked, ingress }] });

      const ask = () => (isCall ? send(GRPC, "x") : send({ ":path": "/" }));
      while (failures === 0) await ask();
      for (let more = 0; more < 6; more += 1) await ask();
      expect(failures).to.equal(1);
      await node(1).waitFor("server-error", ({ taskId }) => taskId === tasks[0]?.id);
    });
  }

  it("answers a gRPC call for a task that speaks only HTTP/1.1", async () => {
    await publish([httpTask((_, response) => response.end())]);
    const { headers } = await send(GRPC, "x");
    expect(headers["grpc-message"]).to.include("does not speak cleartext HTTP/2");
  });

  for (const [protocol, offered, chosen] of [
    ["auto", ["http/1.1"], "http/1.1"],
    ["auto", ["mqtt"], "mqtt"],
    ["tcp", ["h2"], false],
  ] as const) {
    it(`forwards the bytes of a client that offers ${offered}, with ${protocol}`, async () => {
      await publish([(socket) => socket.pipe(socket)], { protocol });
      const options = { rejectUnauthorized: false, ALPNProtocols: [...offered] };
      const socket = connect({ host: node(0).address, port, ...options });
      await once(socket, "secureConnect");
      expect(socket.alpnProtocol).to.equal(chosen);
      socket.write("hello");
      expect(String((await once(socket, "data"))[0])).to.equal("hello");
      socket.destroy();
    });
  }
});
