// Holds connections for test/kernel/flows.test.ts, and serves TCP and UDP with its own name.
// It sends nothing without a command. Arguments: its name, its command socket, and its port.
const dgram = require("node:dgram");
const dns = require("node:dns/promises");
const { rmSync } = require("node:fs");
const http = require("node:http");
const net = require("node:net");

const [name, commandSocket, port] = process.argv.slice(2);
/** By label: the socket, and "open" or how the connection ended. */
const held = new Map();
const senders = new Map();

function keep(label, socket) {
  const entry = { socket, state: "open" };
  held.set(label, entry);
  const end = (state) => {
    if (entry.state === "open") entry.state = state;
  };
  socket.on("error", ({ code }) => end(code)).on("end", () => end("end"));
}

if (port !== undefined) {
  const server = net.createServer((socket) => {
    socket.on("error", () => undefined).on("data", () => socket.write(name));
    socket.once("data", (label) => keep(`accepted ${label}`, socket));
  });
  server.listen(Number(port));
  for (const type of ["udp4", "udp6"]) {
    const socket = dgram.createSocket({ type, ipv6Only: type === "udp6" });
    socket.on("message", (_bytes, from) => socket.send(name, from.port, from.address));
    socket.on("error", () => undefined).bind(Number(port));
  }
}

function waitForReply(socket, event) {
  return new Promise((resolve) => {
    setTimeout(resolve, 1000, "");
    socket.once(event, (bytes) => resolve(String(bytes)));
  });
}

const ACTIONS = {
  /** Returns the name of the server, or "" if none answers. */
  async connect({ label, host, port: to }) {
    const socket = net.connect({ host, port: to });
    keep(label, socket);
    const server = await ACTIONS.talk({ label });
    if (server === "") socket.destroy();
    return server;
  },
  talk({ label }) {
    const { socket } = held.get(label);
    socket.write(label);
    return waitForReply(socket, "data");
  },
  /** Sends a datagram, always from the same socket. */
  send({ label, host, port: to }) {
    const type = host.includes(":") ? "udp6" : "udp4";
    if (!senders.has(label)) senders.set(label, dgram.createSocket(type));
    senders.get(label).send("?", to, host, () => undefined);
    return waitForReply(senders.get(label), "message");
  },
  resolve: ({ host, label }) =>
    dns.lookup(host, label === "IPv6" ? 6 : 4).then(
      ({ address }) => address,
      () => "",
    ),
  state: ({ label }) => held.get(label)?.state ?? "unknown",
};

rmSync(commandSocket, { force: true });
http
  .createServer(async (request, response) => {
    const command = JSON.parse(decodeURIComponent(request.url.slice(1)));
    response.end(await ACTIONS[command.action](command));
  })
  .listen(commandSocket);
