// Holds each POST until SIGUSR2. Like many programs, it exits at once on SIGTERM.
const server = require("node:http").createServer((request, response) => {
  const end = () => response.end(`(${process.env.SKEIN_TASK_ID})`);
  if (request.method !== "POST") return end();
  process.once("SIGUSR2", end);
  response.writeHead(200, { "x-pid": process.pid }).flushHeaders();
});
server.on("upgrade", (_request, socket) => {
  socket.on("error", () => undefined);
  socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: test\r\n\r\n");
});
server.listen(process.env.PORT, process.env.HOST);
