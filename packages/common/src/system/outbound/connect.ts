/** Opens a connection to an outside host: directly, to a proxy, or through a proxy's tunnel. */
import { once } from "node:events";
import http from "node:http";
import net, { type Socket } from "node:net";
import tls from "node:tls";
import { getUrlEndpoint, type HttpProxy, ProxyError } from "./proxy.ts";

/**
 * Node.js gives up an address after this time, unless it is the host's last. Its default of 250 ms
 * never reaches a far host. An address that drops packets costs this wait.
 */
const ADDRESS_TIMEOUT_MS = 2000;
/** This machine has no route for the address's family. Another address's error says more. */
const NO_ROUTE_CODES = new Set(["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]);

/** Tries the host's addresses one after another, with IPv6 and IPv4 in turn. */
export async function connectToHost(
  { host, port }: { readonly host: string; readonly port: number },
  signal: AbortSignal,
): Promise<Socket> {
  signal.throwIfAborted();
  const socket = net.connect({
    host,
    port,
    noDelay: true,
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
  });
  // An error may come before the caller listens, and must not end the process.
  socket.on("error", () => undefined);
  try {
    await once(socket, "connect", { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    if (signal.aborted) throw signal.reason;
    throw error instanceof AggregateError ? joinErrors(error.errors) : error;
  }
}

/** The error of Node.js has no message, and the code of the first address. */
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
