/** The client's and the task's end of one request, with the same interface in every protocol. */
import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import { connect, type Socket } from "node:net";
import type { Duplex, Readable, Writable } from "node:stream";
import * as tls from "node:tls";
import { Wire } from "./wire.ts";

export const PROTOCOLS = ["HTTP/1.1", "TLS", "HTTP/2", "WebSocket", "gRPC", "TCP"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

export interface Exchange {
  /** Five characters. */
  readonly id: string;
  readonly protocol: Protocol;
  readonly upload: Buffer;
  readonly download: Buffer;
  readonly hasUploadLength: boolean;
  readonly framing: "length" | "chunked" | "until-close";
  readonly isKeepAlive: boolean;
  /** The client's HTTP/2 windows. Only large ones, as in curl and browsers, let the socket fill. */
  readonly windowBytes: number;
}

/** `short` ended without an error before its last byte. `broken` ended with a visible one. */
export type Outcome = "whole" | "short" | "broken" | "corrupt";

/** Compares a body with the expected bytes as it arrives. */
export class Body {
  receivedBytes = 0;
  readonly outcome: Promise<Outcome>;
  /** Resolves at the first byte, or at the outcome. */
  readonly begun: Promise<void>;
  readonly #expected: Buffer;
  #settle: (outcome: Outcome) => void = () => undefined;
  #begin: () => void = () => undefined;

  constructor(expected: Buffer) {
    this.#expected = expected;
    this.outcome = new Promise((resolve) => (this.#settle = resolve));
    this.begun = new Promise((resolve) => (this.#begin = resolve));
    void this.outcome.then(this.#begin);
  }

  readonly fail = (): void => this.#settle("broken");

  /** `isSound` is asked at the end. Without it the body has no framing, and is counted. */
  read(from: Readable, isSound?: () => boolean): void {
    from.on("data", (bytes: Buffer) => {
      const at = this.receivedBytes;
      this.receivedBytes += bytes.length;
      if (!bytes.equals(this.#expected.subarray(at, this.receivedBytes))) this.#settle("corrupt");
      this.#begin();
      if (isSound === undefined && this.#isComplete()) this.#settle("whole");
    });
    from.once("end", () => {
      if (isSound?.() === false) this.fail();
      else this.#settle(this.#isComplete() ? "whole" : "short");
    });
    from.on("error", this.fail).once("close", this.fail).resume();
  }

  #isComplete(): boolean {
    return this.receivedBytes === this.#expected.length;
  }
}

export interface ClientEnd {
  readonly wire: Wire;
  /** Undefined if the request failed before its body could be sent. */
  readonly request: Promise<Writable | undefined>;
  readonly response: Body;
}

export interface TaskEnd {
  readonly wire: Wire;
  readonly request: Body;
  /** Resolves when the task can tell that the request is over. */
  readonly over: Promise<unknown>;
  /** Accepts an upgrade. Does nothing in other protocols. */
  accept(): void;
  /** With `isLast`, the connection is not offered for another request. */
  respond(isLast: boolean): Writable;
}

export function isTunnel(protocol: Protocol): boolean {
  return protocol === "WebSocket" || protocol === "TCP";
}

export function usesTls(protocol: Protocol): boolean {
  return protocol === "TLS" || protocol === "HTTP/2" || protocol === "gRPC";
}

export async function openClient(
  exchange: Exchange,
  at: { readonly host: string; readonly port: number },
  prepare: (wire: Wire) => void,
): Promise<ClientEnd> {
  const { protocol, id } = exchange;
  const socket = connect({ ...at, allowHalfOpen: true });
  await once(socket, "connect");
  const wire = new Wire(socket);
  prepare(wire);
  const response = new Body(exchange.download);
  wire.once("error", response.fail);
  if (protocol === "TCP") {
    wire.write(id);
    response.read(wire, () => true);
    return { wire, response, request: Promise.resolve(wire) };
  }
  const isHttp2 = protocol === "HTTP/2" || protocol === "gRPC";
  const options = { rejectUnauthorized: false, ALPNProtocols: [isHttp2 ? "h2" : "http/1.1"] };
  const stream = usesTls(protocol) ? tls.connect({ socket: wire, ...options }) : wire;
  stream.on("error", response.fail);
  const request = (isHttp2 ? requestHttp2 : requestHttp1)(exchange, stream, response);
  const failed = response.outcome.then(() => undefined);
  return { wire, response, request: Promise.race([request, failed]) };
}

async function requestHttp1(exchange: Exchange, stream: Duplex, body: Body): Promise<Writable> {
  const isUpgrade = exchange.protocol === "WebSocket";
  const headers = isUpgrade
    ? { connection: "upgrade", upgrade: "websocket" }
    : { connection: exchange.isKeepAlive ? "keep-alive" : "close", ...lengthOf(exchange) };
  const method = isUpgrade ? "GET" : "POST";
  const createConnection = () => stream as Socket;
  const request = http.request({ method, path: `/${exchange.id}`, headers, createConnection });
  request.on("error", body.fail).once("response", (response) => {
    if (response.statusCode === 200) body.read(response, () => response.complete);
    else body.fail();
  });
  if (!isUpgrade) return request;
  return new Promise((resolve) => {
    request.end().once("upgrade", () => {
      body.read(stream, () => true);
      resolve(stream);
    });
  });
}

async function requestHttp2(exchange: Exchange, stream: Duplex, body: Body): Promise<Writable> {
  const isGrpc = exchange.protocol === "gRPC";
  const session = http2.connect("https://shop.example", {
    createConnection: () => stream,
    settings: { initialWindowSize: exchange.windowBytes },
  });
  session.once("remoteSettings", () => {
    if (!session.destroyed) session.setLocalWindowSize(exchange.windowBytes);
  });
  session.on("error", body.fail);
  stream.once("end", () => stream.destroy());
  const headers = isGrpc ? { "content-type": "application/grpc" } : lengthOf(exchange);
  const request = session.request({ ":method": "POST", ":path": `/${exchange.id}`, ...headers });
  let status: unknown;
  request.on("error", body.fail).once("close", body.fail);
  request.once("trailers", (trailers) => (status = trailers["grpc-status"]));
  request.once("response", (response) => {
    if (response[":status"] !== 200) return body.fail();
    body.read(request, () => (isGrpc ? status === "0" : !request.rstCode));
  });
  return request;
}

function lengthOf({ hasUploadLength, upload }: Exchange): http.OutgoingHttpHeaders {
  return hasUploadLength ? { "content-length": upload.length } : {};
}

/** Finds the exchange that a request belongs to, and takes the task's end of it. */
export type TaskListener = (id: string, open: (exchange: Exchange) => TaskEnd) => void;

export function serveHttp1(listener: TaskListener): (socket: Socket) => void {
  const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
    listener(request.url?.slice(1) ?? "", ({ upload, download, framing }) => {
      const wire = request.socket as Duplex as Wire;
      const body = new Body(upload);
      body.read(request, () => request.complete);
      const respond = (isLast: boolean): Writable => {
        if (isLast) response.setHeader("connection", "close");
        if (framing === "length") return response.setHeader("content-length", download.length);
        if (framing === "chunked") return response;
        wire.write("HTTP/1.1 200 OK\r\n\r\n");
        return wire;
      };
      return { wire, request: body, over: wire.peerLeft, accept: () => undefined, respond };
    });
  });
  server.on("upgrade", (request, wire: Wire) => {
    const head = "HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
    listener(request.url?.slice(1) ?? "", (exchange) => openTunnel(exchange, wire, head));
  });
  server.on("clientError", (_error, wire) => wire.destroy());
  return (socket) => server.emit("connection", new Wire(socket));
}

export function serveTcp(listener: TaskListener): (socket: Socket) => void {
  return (socket) => {
    const wire = new Wire(socket);
    const readId = (): void => {
      const id = String(wire.read(5) ?? "");
      if (id.length < 5) return;
      wire.off("readable", readId).off("end", close);
      listener(id, (exchange) => openTunnel(exchange, wire, ""));
    };
    const close = (): void => void wire.destroy();
    wire.on("readable", readId).once("end", close);
  };
}

function openTunnel({ upload }: Exchange, wire: Wire, head: string): TaskEnd {
  const request = new Body(upload);
  request.read(wire);
  const accept = (): void => void wire.write(head);
  return { wire, request, over: wire.peerLeft, accept, respond: () => wire };
}

export function serveGrpc(listener: TaskListener): (socket: Socket) => void {
  return (socket) => {
    const wire = new Wire(socket);
    wire.once("end", () => wire.destroy());
    const session = http2.performServerHandshake(wire).on("error", () => undefined);
    session.on("stream", (stream, headers) => {
      listener(headers[":path"]?.slice(1) ?? "", ({ upload }) => {
        const request = new Body(upload);
        request.read(stream, () => !stream.aborted);
        const respond = (isLast: boolean): Writable => {
          if (stream.closed) return stream;
          if (isLast) session.goaway();
          stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
          return stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        };
        const over = new Promise((resolve) => stream.once("close", resolve));
        return { wire, request, over, accept: () => undefined, respond };
      });
    });
  };
}
