/** The HTTP server on a unix socket that carries the Engine API. The caller does the routing. */

import { chmodSync, chownSync, renameSync, rmSync, statSync } from "node:fs";
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import type { Duplex, Readable } from "node:stream";
import { errorMessage } from "../../error-message.ts";
import { API_BACKLOG_MAX, API_CONNECTIONS_MAX, EXEC_BODY_BYTES_MAX } from "../../limits.ts";
import { fail, ok, type Result } from "../../result.ts";
import { releaseBallast } from "../fs/ballast.ts";

/** Longest path of a unix socket on Linux, without its final zero. */
const SOCKET_PATH_BYTES_MAX = 107;
/** A client must send its request line and headers within this time. */
const API_HEADERS_TIMEOUT_MS = 10_000;
/** An idle connection of a client is kept this long for its next request. */
const API_KEEP_ALIVE_MS = 30_000;

/** `head` holds the first bytes after the headers. The body is in `head` or follows on `socket`. */
type OnUpgrade = (request: IncomingMessage, socket: Duplex, head: Buffer) => void;

export interface UnixServerOptions {
  /** Absolute path of the socket. Taken over atomically when another process serves it. */
  readonly path: string;
  readonly handler: RequestListener;
  /** Without it, an upgrade request is answered by `handler` like any other. */
  readonly onUpgrade?: OnUpgrade;
  /** The mode of the socket file. Defaults to 0600, or to 0660 with `group`. */
  readonly mode?: number;
  /** The id of a group that may also connect. */
  readonly group?: number | undefined;
}

export interface UnixServer {
  /** Serves a connection that did not come through the socket, such as a forwarded one. */
  accept(stream: Duplex): void;
  /**
   * Stops listening, ends every connection, removes the file unless another process has taken it.
   */
  close(): Promise<void>;
}

export interface ListenError {
  readonly code: "path-too-long" | "listen-failed";
  readonly reason: string;
}

export interface RequestBodyError {
  readonly code: "body-too-large" | "body-aborted";
  readonly status: 413 | 400;
  readonly message: string;
}

/**
 * Listens on a temporary path and renames it over the target, so clients find a listening socket
 * throughout a handover.
 */
export async function serveUnixSocket(
  options: UnixServerOptions,
): Promise<Result<UnixServer, ListenError>> {
  const temporary = temporaryPath(options.path);
  const bytes = Math.max(Buffer.byteLength(options.path), Buffer.byteLength(temporary));
  if (bytes > SOCKET_PATH_BYTES_MAX) {
    const limit = `${bytes} bytes, at most ${SOCKET_PATH_BYTES_MAX} are possible`;
    return fail({ code: "path-too-long", reason: `Cannot listen on ${options.path}: ${limit}` });
  }
  const server = createHttpServer(options);
  let inode: number;
  try {
    await listen(server, temporary);
    const { group, mode = group === undefined ? 0o600 : 0o660 } = options;
    chmodSync(temporary, mode);
    if (group !== undefined) chownSync(temporary, -1, group);
    inode = statSync(temporary).ino;
    renameSync(temporary, options.path);
  } catch (error) {
    server.close();
    rmSync(temporary, { force: true });
    const reason = errorMessage(error);
    return fail({ code: "listen-failed", reason: `Cannot listen on ${options.path}: ${reason}` });
  }
  return ok(unixServer(server, { path: options.path, inode }));
}

export interface HttpStreamServer {
  /** Serves a connection that was accepted elsewhere. */
  accept(stream: Duplex): void;
  close(): void;
}

/** Serves HTTP on streams that the caller supplies, such as links from other nodes. */
export function serveHttpStreams(
  options: Pick<UnixServerOptions, "handler" | "onUpgrade">,
): HttpStreamServer {
  const server = createHttpServer(options);
  const streams = new Set<Duplex>();
  return {
    accept: (stream) => {
      streams.add(stream);
      stream.once("close", () => streams.delete(stream));
      server.emit("connection", stream);
    },
    close: () => {
      for (const stream of streams) stream.destroy();
    },
  };
}

/** Reads a whole request body. After an error nothing more is read. */
export function readBody(
  request: IncomingMessage,
  maxBytes: number,
): Promise<Result<Buffer, RequestBodyError>> {
  const declared = Number(request.headers["content-length"] ?? 0);
  if (declared > maxBytes) return Promise.resolve(tooLarge(maxBytes));
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= maxBytes) chunks.push(chunk);
      else {
        chunks.length = 0;
        request.pause();
        resolve(tooLarge(maxBytes));
      }
    });
    request.on("end", () => {
      const [first] = chunks;
      resolve(ok(chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks)));
    });
    const aborted = () => {
      const message = "the request ended before its body did";
      resolve(fail({ code: "body-aborted", status: 400, message }));
    };
    request.on("error", aborted);
    request.on("close", aborted);
    if (request.destroyed) aborted();
  });
}

/** Sends no charset, because Docker's clients compare the media type exactly. */
export function sendJson(response: ServerResponse, status: number, value: unknown): void {
  const body = Buffer.from(`${JSON.stringify(value)}\n`);
  response.writeHead(status, { "Content-Type": "application/json", "Content-Length": body.length });
  response.end(body);
}

/** Statuses for requests that Node.js rejects before they reach the handler. */
const CLIENT_ERROR_STATUS: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: "408 Request Timeout",
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
};

function createHttpServer(options: Pick<UnixServerOptions, "handler" | "onUpgrade">): Server {
  const server = createServer(
    {
      headersTimeout: API_HEADERS_TIMEOUT_MS,
      // No timeout, because an archive or bundle may take long on a slow connection.
      requestTimeout: 0,
      keepAliveTimeout: API_KEEP_ALIVE_MS,
      connectionsCheckingInterval: 1000,
    },
    options.handler,
  );
  server.maxConnections = API_CONNECTIONS_MAX;
  if (options.onUpgrade !== undefined) server.on("upgrade", restoreUpgradeBody(options.onUpgrade));
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    const status = CLIENT_ERROR_STATUS[error.code ?? ""] ?? "400 Bad Request";
    if (socket.writable) socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
    else socket.destroy();
  });
  return server;
}

/** Puts an upgrade's body back into `head`. Node.js 26 and later move it to the request. */
function restoreUpgradeBody(onUpgrade: OnUpgrade): OnUpgrade {
  return (request, socket, head) => {
    const isBodyInHead = request.complete && request.readableLength === 0;
    const declared = Number(request.headers["content-length"]);
    // A body with no declared length, or too large a length, is rejected from its headers.
    if (isBodyInHead || !(declared <= EXEC_BODY_BYTES_MAX)) return onUpgrade(request, socket, head);
    socket.on("error", () => socket.destroy());
    void readBody(request, EXEC_BODY_BYTES_MAX).then((body) => {
      if (body.ok) onUpgrade(request, socket, Buffer.concat([body.value, head]));
      else socket.destroy();
    });
  };
}

function unixServer(
  server: Server,
  own: { readonly path: string; readonly inode: number },
): UnixServer {
  // `server.close` does not close upgraded or adopted streams, so they are tracked here.
  const streams = new Set<Duplex>();
  const track = (stream: Duplex) => {
    streams.add(stream);
    stream.once("close", () => streams.delete(stream));
  };
  server.on("connection", track);
  return {
    accept: (stream) => {
      server.emit("connection", stream);
    },
    close: () =>
      new Promise((resolve) => {
        if (readInode(own.path) === own.inode) rmSync(own.path, { force: true });
        server.close(() => resolve());
        for (const stream of streams) stream.destroy();
      }),
  };
}

let temporaryCount = 0;

/** Returns a temporary path with a very short name, so it fits wherever the real path fits. */
function temporaryPath(path: string): string {
  temporaryCount += 1;
  return join(dirname(path), `.${process.pid.toString(36)}${temporaryCount.toString(36)}`);
}

function listen(server: Server, path: string): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ path, backlog: API_BACKLOG_MAX }, () => {
      server.removeListener("error", reject);
      resolve();
    });
  }).catch((error: unknown) => {
    releaseBallast(error);
    return listen(server, path);
  });
}

function readInode(path: string): number | undefined {
  try {
    return statSync(path).ino;
  } catch {
    return undefined;
  }
}

function tooLarge(maxBytes: number): { readonly ok: false; readonly error: RequestBodyError } {
  const message = `the request body is longer than ${maxBytes} bytes`;
  return fail({ code: "body-too-large", status: 413, message });
}

/** Resolves with undefined if the stream ends too early. Later bytes stay in the stream. */
export function takeBytes(stream: Readable, count: number): Promise<Buffer | undefined> {
  if (count === 0) return Promise.resolve(Buffer.alloc(0));
  if (!stream.readable) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const parts: Buffer[] = [];
    let bytes = 0;
    const finish = (value: Buffer | undefined): void => {
      stream.off("readable", onReadable).off("end", ended).off("close", ended);
      resolve(value);
    };
    const ended = (): void => finish(undefined);
    const onReadable = (): void => {
      for (;;) {
        const chunk: Buffer | null = stream.read();
        if (chunk === null) return;
        const rest = count - bytes;
        parts.push(chunk.subarray(0, rest));
        bytes += chunk.length;
        if (bytes < count) continue;
        finish(Buffer.concat(parts));
        if (chunk.length > rest) stream.unshift(chunk.subarray(rest));
        return;
      }
    };
    stream.on("readable", onReadable).on("end", ended).on("close", ended);
    onReadable();
  });
}
