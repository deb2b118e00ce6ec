/** The HTTP client of all commands. It uses the API's unix socket, or TLS with a certificate. */

import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { ERROR_CODE_HEADER, WARNINGS_HEADER } from "@skein/common/api/api-error";
import { withExactForceUpdate } from "@skein/common/api/force-update";
import { formatGoJson } from "@skein/common/api/go-json";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { fail, ok, type Result } from "@skein/common/result";
import { pollUntil } from "@skein/common/system/poll";
import { REQUEST_RETRY_PAUSE_MS, REQUEST_TIMEOUT_MS, RESPONSE_BYTES_MAX } from "../limits.ts";
import type { TcpEndpoint } from "./contexts.ts";
import { REQUEST_RETRY_MS } from "./limits.ts";
import { retryWhileOverloaded } from "./retry-after.ts";

/** How long a request is repeated while managers reject it with 503 and `Retry-After`. */
const OVERLOAD_RETRY_MS = 30_000;
/** How long an upload is repeated after its connection broke: time for a manager to restart. */
const UPLOAD_RETRY_MS = 30_000;
/** If a manager has not begun to respond in this time, the request also goes to the next one. */
const REQUEST_HEDGE_MS = 1500;
/** A frozen manager delays a command by this much, and the command then goes on unchecked. */
const RELEASE_PING_MS = 200;

export interface ApiCallError {
  /** The HTTP status, or 0 if the API could not be reached. */
  readonly status: number;
  readonly message: string;
  /** Absent without a response, and in those of Docker. */
  readonly code?: string;
  readonly isTimeout?: boolean;
  readonly broken?: boolean;
}

export interface ApiRequest {
  readonly method: "GET" | "POST" | "DELETE";
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
  /** The response is a service. A `ForceUpdate` above 2^53 is returned as a bigint. */
  readonly isExact?: boolean;
  /** A value of 0 disables the timeout. */
  readonly timeoutMs?: number;
  /** Disables retries after a refused or broken connection, and after `Retry-After`. */
  readonly once?: boolean;
  /** Aborts the request, and also a response that is still being read. */
  readonly signal?: AbortSignal;
  /** Takes the warnings in the headers of the response. */
  readonly warn?: (warning: string) => void;
}

/** The path of a unix socket, or a TCP address with its client certificate. */
export type ApiAddress = string | TcpEndpoint;

/** A request that got no response. */
interface ConnectionFailure extends ApiCallError {
  /** The connection was never made, so the request can safely go to another endpoint. */
  readonly refused: boolean;
  /** The connection broke. The request may or may not have been applied. */
  readonly broken: boolean;
}

export class ApiClient {
  readonly #endpoints: readonly ApiAddress[];
  #serverHeader: string | undefined;

  /** All endpoints serve the same cluster. The preferred one comes first. */
  constructor(endpoints: readonly ApiAddress[]) {
    this.#endpoints = endpoints;
  }

  get endpoints(): readonly ApiAddress[] {
    return this.#endpoints;
  }

  /** The release that the last response named. Pings if there was none. Empty if unknown. */
  async readServerRelease(): Promise<string> {
    if (this.#serverHeader === undefined) {
      await this.call({ method: "GET", path: "/_ping", timeoutMs: RELEASE_PING_MS, once: true });
    }
    return /^Skein\/(\S+)/.exec(this.#serverHeader ?? "")?.[1] ?? "";
  }

  /** Returns the parsed JSON body, or undefined if the body is empty. */
  async call(request: ApiRequest): Promise<Result<unknown, ApiCallError>> {
    const key = createIdempotencyKey(request);
    const response = await this.stream(request, key);
    if (response.ok) this.#serverHeader = String(response.value.headers["server"]);
    for (const warning of (response.ok && response.value.headersDistinct[WARNINGS_HEADER]) || []) {
      request.warn?.(decodeURIComponent(warning));
    }
    const result = await readJson(response, request.isExact);
    if (!isNoLeaderError(result) || this.#endpoints.length === 1) return result;
    // A partitioned manager reports no leader, but the other managers may have one.
    const others = this.#endpoints.map((endpoint) => new ApiClient([endpoint]));
    const results = await Promise.all(
      others.map(async (other) =>
        readJson(await other.stream({ ...request, once: true }, key), request.isExact),
      ),
    );
    return (
      results.find((other) => other.ok) ?? results.find((other) => isRejected(other)) ?? result
    );
  }

  /**
   * Returns the unread response, whatever its status, for logs and other streams. Retries if a
   * manager dies during the request or is overloaded. The idempotency key keeps a retry from
   * repeating a change.
   */
  stream(
    request: ApiRequest,
    key: string = createIdempotencyKey(request),
  ): Promise<Result<IncomingMessage, ApiCallError>> {
    const { once, timeoutMs, signal } = request;
    // Many requests may share a signal, and Node.js would warn the user of a leak.
    if (signal !== undefined) setMaxListeners(0, signal);
    const withinMs =
      once === true ? 0 : Math.min(timeoutMs || REQUEST_TIMEOUT_MS, OVERLOAD_RETRY_MS);
    return retryWhileOverloaded(() => this.#sendWithRetry(request, key), { withinMs, signal });
  }

  #sendWithRetry(request: ApiRequest, key: string): Promise<Result<IncomingMessage, ApiCallError>> {
    return pollUntil(() => this.#sendHedged(request, key), {
      timeoutMs: Math.min(request.timeoutMs || REQUEST_TIMEOUT_MS, REQUEST_RETRY_MS),
      intervalMs: REQUEST_RETRY_PAUSE_MS,
      isDone: (sent) =>
        sent.ok || request.once === true || !(sent.error.refused || sent.error.broken),
    });
  }

  /**
   * Streams a large body and waits for the response without a timeout. Tries the next manager if
   * the connection is refused.
   */
  async upload(path: string, body: UploadBody): Promise<Result<unknown, ApiCallError>> {
    return readJson(await this.uploadStream(path, body));
  }

  /** Like `upload`, but returns the unread response, whatever its status. */
  uploadStream(path: string, body: UploadBody): Promise<Result<IncomingMessage, ApiCallError>> {
    const withinMs = body.isRepeatable === true ? OVERLOAD_RETRY_MS : 0;
    return retryWhileOverloaded(() => this.#sendUntilReceived(path, body), { withinMs });
  }

  /** After the loss of a manager, a repeatable body starts over, at the next manager. */
  async #sendUntilReceived(
    path: string,
    body: UploadBody,
  ): Promise<Result<IncomingMessage, ApiCallError>> {
    let attempts = 0;
    const first = await this.#sendToAny(path, body, attempts);
    if (first.ok || !first.error.broken || body.isRepeatable !== true) return first;

    const resend = (): Promise<Result<IncomingMessage, ConnectionFailure>> => {
      attempts += 1;
      return this.#sendToAny(path, body, attempts);
    };
    return pollUntil(resend, {
      timeoutMs: UPLOAD_RETRY_MS,
      intervalMs: REQUEST_RETRY_PAUSE_MS,
      isDone: (sent) => sent.ok || !(sent.error.refused || sent.error.broken),
    });
  }

  /** Begins with the endpoint at `offset`. */
  async #sendToAny(
    path: string,
    body: UploadBody,
    offset: number,
  ): Promise<Result<IncomingMessage, ConnectionFailure>> {
    let result: Result<IncomingMessage, ConnectionFailure> = fail(
      toFailure(new Error("no API endpoint is configured")),
    );
    const at = offset % this.#endpoints.length;
    for (const endpoint of [...this.#endpoints.slice(at), ...this.#endpoints.slice(0, at)]) {
      result = await send(endpoint, path, body);
      if (result.ok || !result.error.refused) break;
    }
    return result;
  }

  /** Upgrades a request to a two-way connection, for an interactive program. */
  async connect(path: string, body: unknown): Promise<Result<Socket, ApiCallError>> {
    let result: Result<Socket, ApiCallError> = fail({
      status: 0,
      message: "no API endpoint is configured",
    });
    for (const endpoint of this.#endpoints) {
      const opened = await upgrade(endpoint, path, JSON.stringify(body));
      if (opened.ok || !opened.error.refused) return opened;
      result = opened;
    }
    return result;
  }

  /**
   * Hedges the request: if a manager is slow to respond, it also goes to the next. A frozen
   * manager does not refuse connections, it only stays silent. The first response wins. The
   * idempotency key keeps a change from being made twice.
   */
  #sendHedged(
    request: ApiRequest,
    key: string,
  ): Promise<Result<IncomingMessage, ConnectionFailure>> {
    const attempts: Attempt[] = [];
    let failed = 0;
    let first: ConnectionFailure | undefined;
    return new Promise((resolve) => {
      let hedgeTimer: NodeJS.Timeout | undefined;
      const settle = (
        result: Result<IncomingMessage, ConnectionFailure>,
        winner?: Attempt,
      ): void => {
        clearTimeout(hedgeTimer);
        for (const attempt of attempts) if (attempt !== winner) attempt.cancel();
        resolve(result);
      };
      const sendNext = (): void => {
        clearTimeout(hedgeTimer);
        const endpoint = this.#endpoints[attempts.length];
        if (endpoint === undefined) return;
        const attempt = startAttempt(endpoint, request, key, () => hedgeTimer?.refresh());
        attempts.push(attempt);
        hedgeTimer = setTimeout(sendNext, REQUEST_HEDGE_MS);
        void attempt.result.then((result) => {
          if (result.ok) return settle(result, attempt);
          failed += 1;
          first ??= result.error;
          if (attempts.length < this.#endpoints.length) sendNext();
          else if (failed === attempts.length) settle(fail(first));
        });
      };
      sendNext();
    });
  }
}

/** A read has no key, so it does not load `node:crypto`. */
function createIdempotencyKey({ method }: ApiRequest): string {
  return method === "GET" ? "" : randomUUID();
}

async function readJson(
  response: Result<IncomingMessage, ApiCallError>,
  isExact = false,
): Promise<Result<unknown, ApiCallError>> {
  if (!response.ok) return response;
  const body = await readAll(response.value);
  if (!body.ok) return body;
  if ((response.value.statusCode ?? 0) >= 400)
    return fail(readApiError(response.value, body.value));
  const value = parse(body.value);
  const isJson = typeof value === "object";
  return ok(isExact && isJson ? withExactForceUpdate(value, body.value) : value);
}

function isNoLeaderError(result: Result<unknown, ApiCallError>): boolean {
  return !result.ok && hasMessageCode(result.error, "no-leader");
}

/** True if the request itself was rejected, which shows that there is a leader. */
function isRejected(result: Result<unknown, ApiCallError>): boolean {
  return !result.ok && result.error.status !== 0 && !isNoLeaderError(result);
}

export interface UploadBody {
  readonly type: string;
  /** Absent if the length is not known in advance. */
  readonly bytes?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** Called again for each attempt. */
  readonly content: () => AsyncIterable<Uint8Array>;
  /** `content` starts over even after it was read, and sending it twice does no harm. */
  readonly isRepeatable?: boolean;
}

function send(
  endpoint: ApiAddress,
  path: string,
  { type, bytes, content, headers: more, isRepeatable }: UploadBody,
): Promise<Result<IncomingMessage, ConnectionFailure>> {
  const length = bytes === undefined ? {} : { "content-length": bytes };
  const headers = { "content-type": type, ...length, ...more };
  const call = open(endpoint, { method: "POST", path, headers, timeout: REQUEST_TIMEOUT_MS });
  return new Promise((resolve) => {
    call.on("response", (response) => resolve(ok(response)));
    call.on("error", (error) => resolve(fail(toFailure(error))));
    call.on("timeout", () => {
      // A frozen manager or a lost machine only stops reading.
      if (!isRepeatable || call.writableFinished) return;
      resolve(fail({ ...toFailure(new RequestTimeout("request timed out")), broken: true }));
      call.destroy();
    });
    // Start producing the body only once the connection is open.
    call.on("socket", (socket) =>
      socket.once("connect", () => {
        pipeline(content(), call).catch((error: Error) => resolve(fail(toFailure(error))));
      }),
    );
  });
}

function upgrade(
  endpoint: ApiAddress,
  path: string,
  body: string,
): Promise<Result<Socket, ConnectionFailure>> {
  const headers = {
    connection: "Upgrade",
    upgrade: "tcp",
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
  };
  const call = open(endpoint, { method: "POST", path, headers, timeout: REQUEST_TIMEOUT_MS });
  return new Promise((resolve) => {
    call.on("timeout", () => call.destroy(new RequestTimeout("request timed out")));
    call.on("upgrade", (_response, socket, head) => {
      socket.setTimeout(0);
      socket.unshift(head);
      resolve(ok(socket));
    });
    call.on("response", (response) => {
      void readAll(response).then((text) => {
        const error = readApiError(response, text.ok ? text.value : text.error.message);
        resolve(fail({ ...error, refused: false, broken: false }));
      });
    });
    call.on("error", (error) => resolve(fail(toFailure(error))));
    call.end(body);
  });
}

interface Attempt {
  readonly result: Promise<Result<IncomingMessage, ConnectionFailure>>;
  cancel(): void;
}

/**
 * Calls `onProcessing` whenever the manager reports that it is still busy, as during an image pull.
 */
function startAttempt(
  endpoint: ApiAddress,
  request: ApiRequest,
  key: string,
  onProcessing: () => void,
): Attempt {
  const query = new URLSearchParams(request.query ?? {}).toString();
  const body = request.body === undefined ? undefined : formatGoJson(request.body);
  const call = open(endpoint, {
    method: request.method,
    path: query === "" ? request.path : `${request.path}?${query}`,
    headers: {
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...(request.method === "GET" ? {} : { "idempotency-key": key, prefer: "processing" }),
      ...request.headers,
    },
    timeout: request.timeoutMs ?? REQUEST_TIMEOUT_MS,
    ...(request.signal && { signal: request.signal }),
  });
  const result = new Promise<Result<IncomingMessage, ConnectionFailure>>((resolve) => {
    call.on("response", (response) => resolve(ok(response)));
    call.on("timeout", () => call.destroy(new RequestTimeout("request timed out")));
    call.on("error", (error) => resolve(fail(toFailure(error))));
  });
  call.on("information", onProcessing);
  call.end(body);
  return { result, cancel: () => void call.destroy() };
}

function open(endpoint: ApiAddress, options: RequestOptions): ClientRequest {
  if (typeof endpoint === "string") {
    // Without `servername`, Node.js compiles a large regular expression to derive one.
    const socket = { socketPath: endpoint, servername: "", agent: false };
    return httpRequest({ ...options, ...socket });
  }
  return httpsRequest({ ...options, ...endpoint, minVersion: "TLSv1.3", agent: false });
}

class RequestTimeout extends Error {}

function toFailure(error: Error): ConnectionFailure {
  // An error with a path is about a file of the upload.
  const code = "path" in error ? "" : String(Reflect.get(error, "code"));
  return {
    status: 0,
    message: REASONS[code] ?? error.message,
    ...(error instanceof RequestTimeout && { isTimeout: true }),
    refused: code === "ECONNREFUSED" || code === "ENOENT",
    broken: code === "ECONNRESET" || code === "EPIPE",
  };
}

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ENOENT: "socket not found",
  EACCES: "the socket belongs to another user",
  ECONNRESET: "connection reset",
  EPIPE: "connection reset",
};

function readAll(response: IncomingMessage): Promise<Result<string, ApiCallError>> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    let length = 0;
    response.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      length += chunk.length;
      if (length > RESPONSE_BYTES_MAX) response.destroy(new Error(TOO_LONG));
    });
    response.on("error", (error) => resolve(fail({ status: 0, message: error.message })));
    response.on("end", () => resolve(ok(Buffer.concat(chunks).toString("utf8"))));
  });
}

function parse(body: string): unknown {
  if (body === "") return undefined;
  try {
    return JSON.parse(body);
  } catch {
    return body;
  }
}

/** Strips the prefix that Docker's managers put before a reason, and names `skein` in remedies. */
export function simplifyErrorMessage(error: ApiCallError): string {
  return hasMessageCode(error, "no-leader")
    ? "there is no leader because too few managers are reachable"
    : error.message
        .replace(/^rpc error: code = \w+ desc = /, "")
        .replaceAll('"docker swarm ', '"skein swarm ');
}

/** The error of a response that has an error status and this body. */
export function readApiError(response: IncomingMessage, body: string): ApiCallError {
  const { statusCode: status = 0, headers } = response;
  const code = headers[ERROR_CODE_HEADER];
  const message = parseErrorMessage(body, status);
  return typeof code === "string" ? { status, message, code } : { status, message };
}

/** Extracts the message from an error body, which is Docker's JSON or plain text. */
export function parseErrorMessage(body: string, status: number): string {
  const value = parse(body);
  if (typeof value === "object" && value !== null && "message" in value) {
    return String(value.message);
  }
  return typeof value === "string" && value !== "" ? value.trim() : `status ${status}`;
}

const TOO_LONG =
  `the response is larger than ${RESPONSE_BYTES_MAX / 2 ** 20} MiB; narrow it with --filter, ` +
  "or move long labels and variables into configs";
