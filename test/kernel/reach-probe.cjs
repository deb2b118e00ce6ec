"use strict";
/** Runs in a network namespace, and serves or probes ports there as its parent requests by IPC. */
const dgram = require("node:dgram");
const http2 = require("node:http2");
const net = require("node:net");
const tls = require("node:tls");

/** A DNS query for `localhost`. The servers below reply to any bytes, so it probes them too. */
const QUERY = Buffer.from("000101000001000000000000096c6f63616c686f73740000010001", "hex");
const received = [];

function serve({ host, port, isUdpOnly }) {
  const tcp = net.createServer((socket) => socket.on("error", () => undefined).end("hello"));
  const udp = dgram.createSocket("udp4");
  udp.on("message", (bytes, from) => {
    if (!bytes.equals(QUERY)) received.push(String(bytes));
    udp.send("hello", from.port, from.address, () => undefined);
  });
  return Promise.all([
    isUdpOnly || new Promise((done, failed) => tcp.once("error", failed).listen(port, host, done)),
    new Promise((done, failed) => udp.once("error", failed).bind(port, host, done)),
  ]);
}

/** Resolves with whether anything replied. */
function probe({ host, port, transport, timeoutMs }) {
  return new Promise((resolve) => {
    const isTcp = transport === "tcp";
    const socket = isTcp ? net.connect(port, host) : dgram.createSocket("udp4");
    const timer = setTimeout(() => end(false), timeoutMs);
    let isOver = false;
    function end(hasReplied) {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      if (isTcp) socket.destroy();
      else socket.close();
      resolve(hasReplied);
    }
    socket.on("error", () => end(false)).on("close", () => end(false));
    socket.on(isTcp ? "data" : "message", () => end(true));
    if (isTcp) socket.write(Buffer.concat([Buffer.from([0, QUERY.length]), QUERY]));
    else socket.send(QUERY, port, host, (error) => error && end(false));
  });
}

function send({ host, port, hex }) {
  const socket = dgram.createSocket(net.isIPv6(host) ? "udp6" : "udp4");
  return new Promise((done) => {
    socket.send(Buffer.from(hex, "hex"), port, host, () => socket.close(done));
  });
}

/** Sends `text`, or `headers` as a request of HTTP/2. Resolves when the connection has ended. */
function visit({ to, isTls, text, headers, timeoutMs }) {
  return new Promise((resolve) => {
    const secure = {
      ...to,
      rejectUnauthorized: false,
      ALPNProtocols: [headers ? "h2" : "http/1.1"],
    };
    const socket = isTls ? tls.connect(secure) : net.connect(to);
    const end = () => {
      clearTimeout(timer);
      socket.destroy();
      resolve();
    };
    const timer = setTimeout(end, timeoutMs);
    socket.on("error", end).on("close", end);
    if (headers === undefined) return void socket.resume().write(text);
    const session = http2.connect("http://a", { createConnection: () => socket }).on("error", end);
    session.request(headers).on("error", end).on("close", end).end().resume();
  });
}

const ACTIONS = { serve, probe, send, visit, received: async () => received };
process.on("disconnect", () => process.exit());
process.on("message", ({ id, action, options }) => {
  ACTIONS[action](options).then(
    (value) => process.send({ id, value }),
    (error) => process.send({ id, error: error.message }),
  );
});
