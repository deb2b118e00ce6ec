// Serves at 127.65.0.3, calls 127.65.0.2 in several ways, and prints what it saw.
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { text } from "node:stream/consumers";
import tls from "node:tls";

const host = "127.65.0.2";
const psk = Buffer.alloc(16);
const secure = { ciphers: "PSK", maxVersion: "TLSv1.2", checkServerIdentity: () => undefined };
const greet = (socket) => socket.end("hello");
const respond = (_, response) => greet(response);

async function serve(server) {
  await once(server.listen(0, "127.65.0.3").unref(), "listening");
  return server.address().port;
}

const greeter = await serve(net.createServer(greet));
const echo = await serve(net.createServer({ allowHalfOpen: true }, (peer) => peer.pipe(peer)));
const tlsPort = await serve(tls.createServer({ ...secure, pskCallback: () => psk }, greet));
const session = http2.connect(`http://${host}:${await serve(http2.createServer(respond))}`);
const url = `http://${host}:${await serve(http.createServer(respond))}/`;
const pskCallback = () => ({ psk, identity: "client" });

const socket = net.connect(greeter, host);
await once(socket, "connect");
// The relay never answers for this address. A closed socket must not keep the program alive.
const silent = net.connect({ host: "127.65.0.4", port: 1, timeout: 100 });
await once(silent, "timeout");
const seen = {
  isPeerTheTask: socket.remoteAddress === host && socket.remotePort === greeter,
  isStillConnecting: silent.connecting,
  serverFirst: await text(socket),
  echoedBytes: (await text(net.connect(echo, host).end("x".repeat(4e6)))).length,
  tls: await text(tls.connect({ ...secure, host, port: tlsPort, pskCallback })),
  http2: await text(session.request()),
  fetch: await (await fetch(url, { headers: { connection: "close" } })).text(),
  direct: await text(net.connect(greeter, "127.65.0.3")),
  closedPort: (await once(net.connect(1, host), "error"))[0].message,
};
silent.destroy();
session.close();
console.log(JSON.stringify(seen));
