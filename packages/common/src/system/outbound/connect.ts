/** Opens a connection to an outside host: directly, to a proxy, or through a proxy's tunnel. */
import dns, { type LookupAddress } from "node:dns";
import { once } from "node:events";
import http from "node:http";
import net, { type Socket } from "node:net";
import tls from "node:tls";
import { getUrlEndpoint, type HttpProxy, ProxyError } from "./proxy.ts";

/** Time until a host's next address is tried as well (RFC 8305, 5). */
const NEXT_ADDRESS_MS = 250;
/** Addresses of one host that are tried. */
const ADDRESSES_MAX = 16;
/** This machine has no route for the address's family. Another address's error says more. */
const NO_ROUTE_CODES = new Set(["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

/**
 * Happy Eyeballs (RFC 8305): attempts overlap, and the first to connect wins. Node.js ends an
 * attempt when it starts the next, so it never reaches a host that is more than 250 ms away.
 */
export function connectToHost(
  { host, port }: { readonly host: string; readonly port: number },
  signal: AbortSignal,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const attempts = new Set<Socket>();
    const errors: NodeJS.ErrnoException[] = [];
    let timer: NodeJS.Timeout | undefined;
    const stop = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", abort);
      for (const socket of attempts) socket.destroy();
    };
    const fail = (error: unknown): void => {
      stop();
      reject(error);
    };
    const abort = (): void => fail(signal.reason);
    const tryNext = (queue: string[]): void => {
      clearTimeout(timer);
      const address = queue.shift();
      if (address === undefined) {
        if (attempts.size === 0) fail(joinErrors(errors));
        return;
      }
      const socket = net.connect({ host: address, port, noDelay: true });
      attempts.add(socket);
      socket.on("error", (error) => {
        if (!attempts.delete(socket)) return;
        errors.push(error);
        tryNext(queue);
      });
      socket.once("connect", () => {
        attempts.delete(socket);
        stop();
        resolve(socket);
      });
      timer = setTimeout(tryNext, NEXT_ADDRESS_MS, queue);
    };
    signal.addEventListener("abort", abort);
    dns.lookup(host, { all: true, hints: dns.ADDRCONFIG }, (error, found) => {
      if (error !== null) fail(error);
      else if (!signal.aborted) tryNext(alternateFamilies(found).slice(0, ADDRESSES_MAX));
    });
  });
}

function alternateFamilies(found: readonly LookupAddress[]): string[] {
  const first = found.filter(({ family }) => family === found[0]?.family);
  const second = found.filter(({ family }) => family !== found[0]?.family);
  const mixed = found.flatMap((_, index) => [first[index], second[index]]);
  return [...new Set(mixed.flatMap((entry) => entry?.address ?? []))];
}

function joinErrors(errors: readonly NodeJS.ErrnoException[]): Error {
  const { code } = errors.find((error) => !NO_ROUTE_CODES.has(error.code ?? "")) ?? errors[0] ?? {};
  const message = errors.map((error) => error.message).join(", ");
  return Object.assign(new AggregateError(errors, message), { code });
}

/** Waits for the handshake. Closes the socket if it fails. */
export async function awaitHandshake(socket: Socket, signal: AbortSignal): Promise<Socket> {
  try {
    await once(socket, "secureConnect", { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw signal.aborted ? signal.reason : error;
  }
}

export async function connectToProxy(
  proxy: HttpProxy,
  ca: string[] | undefined,
  signal: AbortSignal,
): Promise<Socket> {
  const { host, port } = getUrlEndpoint(proxy.url);
  try {
    const socket = await connectToHost({ host, port }, signal);
    if (proxy.url.protocol === "http:") return socket;
    const servername = net.isIP(host) === 0 ? host : "";
    return await awaitHandshake(tls.connect({ socket, host, servername, ca }), signal);
  } catch (error) {
    throw toProxyError(proxy, "cannot be reached", error);
  }
}

/** Asks the proxy at the other end of `socket` to resolve `target` and connect to it. */
export async function openTunnel(
  socket: Socket,
  proxy: HttpProxy,
  target: URL,
  signal: AbortSignal,
): Promise<Socket> {
  const path = `${target.hostname}:${getUrlEndpoint(target).port}`;
  const request = http.request({
    method: "CONNECT",
    path,
    headers: { host: path, connection: "keep-alive", ...proxy.headers },
    createConnection: () => socket,
  });
  // Closing the socket after an abort fails the request once more.
  request.on("error", () => undefined).end();
  const [{ statusCode }] = await once(request, "connect", { signal }).catch((error: unknown) => {
    socket.destroy();
    throw toProxyError(proxy, "did not open a tunnel", signal.aborted ? signal.reason : error);
  });
  if (statusCode >= 200 && statusCode < 300) return socket;
  socket.destroy();
  throw toProxyRefusal(proxy, statusCode);
}

export function toProxyRefusal({ url, variable }: HttpProxy, status: number): ProxyError {
  const remedy =
    status === 407
      ? `check the login in ${variable}`
      : "check that it allows and reaches the host, or add the host to NO_PROXY";
  return new ProxyError(`the proxy ${url.host} responded with status ${status}: ${remedy}`);
}

function toProxyError({ url, variable }: HttpProxy, what: string, error: unknown): ProxyError {
  const { code: cause, name } = error as NodeJS.ErrnoException;
  const code = name === "TimeoutError" ? "ETIMEDOUT" : typeof cause === "string" ? cause : "EPROXY";
  return new ProxyError(`the proxy ${url.host} of ${variable} ${what} (${code})`, code);
}
