// An app that calls other tasks. Port 3000 is HTTP, and port 3001 echoes.
//   /              Its node's name.
//   /new/HOST      An echo on a new connection, which is then kept.
//   /open/HOST     An echo on the kept connection.
//   /address/HOST  What the name resolves to.
const { lookup } = require("node:dns/promises");
const { once } = require("node:events");
const net = require("node:net");

const kept = new Map();

async function echo(socket) {
  if (socket.destroyed) throw new Error("closed");
  socket.write(".");
  await once(socket, "data");
  return "echo";
}

const ACTIONS = {
  "": async () => process.env.SKEIN_NODE_NAME,
  address: async (host) => (await lookup(host)).address,
  open: (host) => echo(kept.get(host)),
  new: async (host) => {
    const socket = net.connect(3001, host).on("error", () => undefined);
    const result = await echo(socket);
    kept.set(host, socket);
    return result;
  },
};

net.createServer((socket) => socket.on("error", () => undefined).pipe(socket)).listen(3001);
require("node:http")
  .createServer((request, response) => {
    const [, action, host] = request.url.split("/");
    ACTIONS[action](host).then(
      (text) => response.end(text),
      (error) => response.writeHead(500).end(error.message),
    );
  })
  .listen(3000);
