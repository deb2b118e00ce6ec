/** Tries the private APIs around TLS. A pre-shared key spares the probe a certificate. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect as connectHttp2, performServerHandshake } from "node:http2";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { connect, createSecureContext, TLSSocket, type TLSSocketOptions } from "node:tls";
import { must } from "@skein/common/assert";
import type { Conn } from "../dataplane/shell/sockets/conn.ts";
import { loadTcpBinding } from "../dataplane/shell/sockets/raw-tcp.ts";
import { getSecureHandle, markHandshakeDone } from "../dataplane/shell/tls/secure-handle.ts";
import { createTlsConn, TlsConn } from "../dataplane/shell/tls/tls-conn.ts";
import { check, checkEcho } from "./loopback.ts";
import { acceptOwnClient } from "./try-tcp.ts";

/** Several TLS records, so that a later write has to wait. */
const BODY_BYTES = 100_000;

/** Does a handshake as a TLS port does. `take` runs in the server's "secure" event. */
async function openTlsPair<T>(
  take: (secured: TLSSocket, tcpSocket: Socket) => T,
): Promise<[T, TLSSocket]> {
  const [accepted, socket] = await acceptOwnClient();
  const tcpSocket = must(accepted.release?.(), "the socket of an accepted connection");
  const psk = randomBytes(32);
  // OpenSSL ties such a key to SHA-256.
  const secureContext = createSecureContext({ ciphers: "TLS_AES_128_GCM_SHA256" });
  // Cast: the types have `pskCallback` only for `tls.Server`, which passes it to its sockets.
  const options = { isServer: true, secureContext, pskCallback: () => psk } as TLSSocketOptions;
  const secured = new TLSSocket(tcpSocket, options);
  const client = connect({
    socket,
    secureContext,
    pskCallback: () => ({ psk, identity: "probe" }),
    checkServerIdentity: () => undefined,
  });

  const taken = new Promise<T>((resolve) => {
    secured.once("secure", () => {
      const value = take(secured, tcpSocket);
      // OpenSSL is on the stack.
      setImmediate(() => resolve(value));
    });
  });
  await once(client, "secureConnect");
  return [await taken, client];
}

function openTlsConn(): Promise<[Conn, TLSSocket]> {
  return openTlsPair((secured, tcpSocket) => createTlsConn(loadTcpBinding(), secured, tcpSocket));
}

/** Without raw handles this tries the fallback, and passes. */
export async function tryTls(): Promise<void> {
  await checkEcho(...(await openTlsConn()), BODY_BYTES);
}

export async function tryRawTls(): Promise<void> {
  const [conn] = await openTlsConn();
  check(conn instanceof TlsConn, "the proxy uses ordinary sockets");
}

export async function tryHttp2(): Promise<void> {
  const [secured, client] = await openTlsPair((socket) => socket);
  markHandshakeDone(secured);
  performServerHandshake(secured).on("stream", (stream) => {
    stream.respond();
    stream.end("ok");
  });
  const session = connectHttp2("http://probe.invalid", { createConnection: () => client });
  check((await text(session.request())) === "ok", "a response was changed");

  const handle = getSecureHandle(secured);
  check(handle !== null, "a socket has no handle");
  const { bytesWritten, writeQueueSize } = handle._parent;
  check(bytesWritten > 0 && writeQueueSize >= 0, "a handle does not count its bytes");
  handle.readStop();
  check(handle.readStart() === 0, "a handle does not resume reading");
}
