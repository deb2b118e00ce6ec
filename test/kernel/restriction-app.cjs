"use strict";
/**
 * An app that takes every way in, and appends each path that it serves to the file in its argument.
 * It speaks HTTP/1, cleartext HTTP/2, and plain TCP that begins with a zero byte.
 */
const { appendFileSync } = require("node:fs");
const http = require("node:http");
const http2 = require("node:http2");
const net = require("node:net");
const { Duplex } = require("node:stream");

const record = (path) => appendFileSync(process.argv[2], `${path}\n`);

function serve(request, response) {
  record(request.url);
  response.end();
}

/** Gives a server the rest of a connection, after the bytes that were read already. */
function handOver(server, socket, bytes) {
  const rest = new Duplex({
    read: () => undefined,
    write: (chunk, _encoding, done) => socket.write(chunk, done),
    final: (done) => socket.end(done),
  });
  server.emit(
    "connection",
    rest.on("error", () => socket.destroy()),
  );
  rest.push(bytes);
  socket.on("data", (chunk) => rest.push(chunk)).on("close", () => rest.destroy());
}

/** Declines as uvicorn with httptools does, which reads the body as the next request. */
function decline({ headers }, socket, body) {
  socket.write("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
  if (/close/.test(headers.connection)) socket.end();
  else handOver(first, socket, body);
}

function upgrade(request, socket, rest) {
  const protocol = request.headers.upgrade;
  if (request.method === "POST") return decline(request, socket, rest);
  record(request.url);
  // It does not name the protocol, so the ingress must not rely on the response.
  socket.write("HTTP/1.1 101 Switching Protocols\r\n\r\n");
  // The ingress would not read the next requests, so their version does not matter.
  if (protocol === "websocket") socket.end();
  else handOver(first, socket, rest);
}

const first = http.createServer(serve).on("upgrade", upgrade).on("connect", decline);
const second = http2.createServer(serve);

function accept(socket) {
  socket.on("error", () => undefined);
  socket.once("data", (bytes) => {
    const text = String(bytes);
    if (!text.startsWith("\0"))
      return handOver(text.startsWith("PRI ") ? second : first, socket, bytes);
    record(text.slice(1));
    socket.end();
  });
}
net.createServer(accept).listen(3000, "0.0.0.0");
