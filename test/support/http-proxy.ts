/** A forward proxy for tests. It resolves every name to 127.0.0.1. */
import { once } from "node:events";
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { type AddressInfo, connect } from "node:net";
import type { Duplex } from "node:stream";
import { pickProxyVariables } from "@skein/common/system/outbound/proxy";

export interface TestProxy {
  readonly port: number;
  /** Method and target of each request. */
  readonly requests: string[];
  close(): void;
}

export interface TestProxyOptions {
  /** `USER:PASSWORD`. A request without it gets 407. */
  readonly login?: string;
  /** The status of every response to CONNECT. */
  readonly refusal?: number;
  /** Certificate and key of a proxy that speaks TLS. */
  readonly pem?: string;
}

export async function startTestProxy(options: TestProxyOptions = {}): Promise<TestProxy> {
  const { login, refusal, pem } = options;
  const requests: string[] = [];
  const sockets = new Set<Duplex>();
  const admit = ({ method, url, headers }: IncomingMessage): boolean => {
    requests.push(`${method} ${url}`);
    const expected = login && `Basic ${Buffer.from(login).toString("base64")}`;
    return headers["proxy-authorization"] === expected;
  };
  const server = pem ? https.createServer({ cert: pem, key: pem }) : http.createServer();
  server.on("connection", (socket) => sockets.add(socket));
  server.on("request", (request, response) => {
    if (!admit(request)) return void response.writeHead(407).end();
    const { port, pathname, search } = new URL(request.url ?? "");
    const { "proxy-authorization": _, ...headers } = request.headers;
    const target = { host: "127.0.0.1", port, path: pathname + search, agent: false };
    const onward = http.request({ ...target, method: request.method, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    request.pipe(onward.on("error", () => response.destroy()));
  });
  server.on("connect", (request: IncomingMessage, socket: Duplex) => {
    socket.on("error", () => undefined);
    const status = admit(request) ? refusal : 407;
    if (status !== undefined) return void socket.end(`HTTP/1.1 ${status} No\r\n\r\n`);
    const onward = connect(Number(request.url?.split(":").at(-1)), "127.0.0.1", () => {
      socket.write("HTTP/1.0 200 Connection established\r\n\r\n");
      socket.pipe(onward).pipe(socket);
    });
    sockets.add(onward.on("error", () => socket.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    requests,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Sets the proxy variables of this process, and unsets the others. Returns the undo. */
export function setProxyVariables(values: Readonly<Record<string, string>>): () => void {
  const replace = (next: object) => {
    const before = pickProxyVariables(process.env);
    for (const name of Object.keys(before)) delete process.env[name];
    Object.assign(process.env, next);
    return before;
  };
  const before = replace(values);
  return () => void replace(before);
}
