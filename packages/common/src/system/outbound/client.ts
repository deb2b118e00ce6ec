/**
 * The HTTP client for every server outside the cluster: registries, certificate authorities,
 * webhooks and downloads. It follows no redirect and repeats no request.
 *
 * Invariants:
 *   O1. Every wait has a deadline.
 *   O2. No error has a login, a path or a query. A proxy's login goes only to the proxy.
 */
import http, {
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from "node:http";
import https from "node:https";
import { isIP, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { SKEIN_VERSION } from "../../api/api-version.ts";
import {
  awaitHandshake,
  connectToHost,
  connectToProxy,
  openTunnel,
  toProxyRefusal,
} from "./connect.ts";
import { getUrlEndpoint, type HttpProxy, selectProxy, toBasicAuthorization } from "./proxy.ts";
import { parseRetryAfter } from "./retry-after.ts";

/** Default bound of a response that is read as text. A certificate chain has a few kilobytes. */
const TEXT_BYTES_MAX = 64 * 1024;
/** An unused connection is closed after this time, as by the default agents of Node.js. */
const KEEP_ALIVE_MS = 5000;

export interface OutboundRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string | number>>;
  readonly body?: string | AsyncIterable<Uint8Array> | Iterable<Uint8Array> | undefined;
  /** Bounds each of: connecting, a pause in either body, and the wait for the response's head. */
  readonly timeoutMs: number;
  /** Replaces `timeoutMs` for connecting: the lookup, a tunnel and the TLS handshake. */
  readonly connectTimeoutMs?: number;
  /** Replaces `timeoutMs` for the head, which is awaited from the end of the request. */
  readonly headTimeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** CA certificates in PEM, trusted beside the usual ones. */
  readonly authorities?: readonly string[] | undefined;
  /** Accepts any certificate from the server. */
  readonly insecure?: boolean;
  /** Connects to this IP address, and never through a proxy. The URL still names the host. */
  readonly address?: string | undefined;
  /** Reuses connections. The server may just have closed one, so the caller must retry. */
  readonly keepAlive?: boolean;
}

export interface TextRequest extends OutboundRequest {
  readonly bytesMax?: number;
}

export interface TextResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly retryAfterMs: number | undefined;
  /** Cut off at `bytesMax`. */
  readonly text: string;
  readonly isTruncated: boolean;
}

interface DialOptions extends https.RequestOptions {
  /** Opens the connection below TLS. */
  readonly dial: () => Promise<Socket>;
  readonly dialSignal: AbortSignal;
  /** Connections are reused only along the same route. */
  readonly route: string;
}

/** Makes an agent connect by the request's `dial`. It keeps its pool and its TLS sessions. */
function withDial(agent: http.Agent): http.Agent {
  const base = Object.getPrototypeOf(agent);
  const connect = async (options: DialOptions): Promise<Socket> => {
    const socket = await options.dial();
    if (!(agent instanceof https.Agent)) return socket;
    const secure = base.createConnection.call(agent, { ...options, socket });
    return awaitHandshake(secure, options.dialSignal);
  };
  return Object.assign(agent, {
    getName: (options: DialOptions) => `${options.route} ${base.getName.call(agent, options)}`,
    createConnection(options: DialOptions, done: (error: unknown, socket?: Socket) => void) {
      connect(options).then((socket) => done(null, socket), done);
    },
  });
}

const createAgents = (options: http.AgentOptions) => ({
  plain: withDial(new http.Agent(options)),
  secure: withDial(new https.Agent(options)),
});
const POOLED_AGENTS = createAgents({ keepAlive: true, timeout: KEEP_ALIVE_MS });
const SINGLE_USE_AGENTS = createAgents({});

/**
 * Resolves at the head of the response, whatever its status. The caller must read or destroy the
 * body. A missed deadline has the code `ETIMEDOUT`, and a proxy's failure is a `ProxyError`.
 */
export function sendOutbound(url: URL, options: OutboundRequest): Promise<IncomingMessage> {
  const { body, signal, timeoutMs, headTimeoutMs = timeoutMs } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const proxy = options.address === undefined ? selectProxy(url, process.env) : undefined;
    const dialing = new AbortController();
    const request = createRequest(url, options, proxy, dialing.signal);
    let response: IncomingMessage | undefined;
    let timer: NodeJS.Timeout | undefined;
    const fail = (error: Error): void => {
      // While connecting, the dial reports the error: it knows whether the proxy is the cause.
      if (request.socket === null) dialing.abort(error);
      else (response ?? request).destroy(error);
    };
    const abort = (): void => fail(signal?.reason);
    const setDeadline = (ms: number): void => {
      clearTimeout(timer);
      timer = setTimeout(() => fail(createTimeoutError(ms)), ms);
    };
    setDeadline(options.connectTimeoutMs ?? timeoutMs);
    signal?.addEventListener("abort", abort);
    request.on("socket", (socket) => {
      clearTimeout(timer);
      socket.setTimeout(timeoutMs);
      if (dialing.signal.aborted) request.destroy(dialing.signal.reason);
    });
    request.on("timeout", () => fail(createTimeoutError(timeoutMs)));
    request.on("finish", () => {
      if (response !== undefined || request.destroyed) return;
      request.socket?.setTimeout(0);
      setDeadline(headTimeoutMs);
    });
    request.on("response", (incoming) => {
      clearTimeout(timer);
      response = incoming;
      incoming.socket.setTimeout(timeoutMs);
      const isRefused = incoming.statusCode === 407 && url.protocol === "http:";
      if (proxy === undefined || !isRefused) return resolve(incoming);
      incoming.destroy();
      reject(toProxyRefusal(proxy, 407));
    });
    request.on("error", reject).on("close", () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      // A response with status 101 closes the request without any other event.
      reject(Object.assign(new Error("connection closed"), { code: "ECONNRESET" }));
    });
    if (body === undefined || typeof body === "string") request.end(body);
    else pipeline(body, request).catch(reject);
  });
}

/** Parsing all root certificates blocks the process for long, so the last result is kept. */
let lastTrust: { readonly ca: readonly string[]; readonly context: SecureContext } | undefined;

function getSecureContext(ca: string[]): SecureContext {
  if (lastTrust?.ca.length !== ca.length || lastTrust.ca.some((pem, at) => pem !== ca[at])) {
    lastTrust = { ca, context: createSecureContext({ ca }) };
  }
  return lastTrust.context;
}

function createRequest(
  url: URL,
  options: OutboundRequest,
  proxy: HttpProxy | undefined,
  dialSignal: AbortSignal,
): ClientRequest {
  const { method = "GET", address, authorities = [] } = options;
  const { host, port } = getUrlEndpoint(url);
  const isPlain = url.protocol === "http:";
  const isForwarded = isPlain && proxy !== undefined;
  const ca = authorities.length === 0 ? undefined : [...rootCertificates, ...authorities];
  const authorization = toBasicAuthorization(url);
  const agents = options.keepAlive ? POOLED_AGENTS : SINGLE_USE_AGENTS;
  const dialOptions: DialOptions = {
    protocol: url.protocol,
    host,
    port,
    method,
    path: `${isForwarded ? url.origin : ""}${url.pathname}${url.search}`,
    headers: {
      host: url.host,
      "user-agent": `skein/${SKEIN_VERSION}`,
      ...(authorization === undefined ? {} : { authorization }),
      ...options.headers,
      ...(isForwarded ? proxy.headers : {}), // O2
    },
    agent: isPlain ? agents.plain : agents.secure,
    timeout: options.timeoutMs,
    ca,
    ...(ca === undefined || isPlain ? {} : { secureContext: getSecureContext(ca) }),
    servername: isIP(host) === 0 ? host.replace(/\.$/, "") : "",
    ...(options.insecure ? { rejectUnauthorized: false } : {}),
    route: address ?? proxy?.url.origin ?? "",
    dialSignal,
    async dial() {
      if (proxy === undefined) return connectToHost({ host: address ?? host, port }, dialSignal);
      const socket = await connectToProxy(proxy, ca, dialSignal);
      return isPlain ? socket : openTunnel(socket, proxy, url, dialSignal);
    },
  };
  return (isPlain ? http : https).request(dialOptions);
}

/** Like `sendOutbound`, and reads the body. Here `timeoutMs` bounds the whole exchange. */
export async function fetchText(url: URL, options: TextRequest): Promise<TextResponse> {
  const { timeoutMs, signal, bytesMax = TEXT_BYTES_MAX } = options;
  signal?.throwIfAborted();
  const whole = new AbortController();
  const abort = (): void => whole.abort(signal?.reason);
  const timer = setTimeout(() => whole.abort(createTimeoutError(timeoutMs)), timeoutMs);
  signal?.addEventListener("abort", abort);
  try {
    const response = await sendOutbound(url, { ...options, signal: whole.signal });
    const { statusCode: status = 0, headers } = response;
    const chunks: Buffer[] = [];
    let size = 0;
    for await (const chunk of response) {
      chunks.push(chunk);
      size += chunk.length;
      if (size > bytesMax) break;
    }
    const text = Buffer.concat(chunks).toString("utf8", 0, bytesMax);
    const retryAfterMs = parseRetryAfter(headers, Date.now());
    return { status, headers, retryAfterMs, text, isTruncated: size > bytesMax };
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
}

function createTimeoutError(ms: number): Error {
  return Object.assign(new Error(`timed out after ${ms} ms`), { code: "ETIMEDOUT" });
}
