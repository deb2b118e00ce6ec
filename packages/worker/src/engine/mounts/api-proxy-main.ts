/**
 * Forwards the connections of a task's mounted API socket to the node's current socket. It runs in
 * the task's directory, inherits the listening socket, and exits with 0 when the task has ended.
 * It is copied there as one file, so it imports nothing but Node.js.
 */
import { readFileSync, statSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";

const TASK_POLL_MS = 250;
/** A client waits this long while the node's API restarts. */
const CONNECT_MS_MAX = 10_000;
const CONNECT_RETRY_MS = 100;
/** One task must not use up the connections of its node's API. */
const CONNECTIONS_MAX = 256;

const [apiSocket = ""] = process.argv.slice(2);
const own = statSync("api.sock");

const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (client) => {
  client.on("error", () => client.destroy());
  forward(client, performance.now() + CONNECT_MS_MAX);
});
server.maxConnections = CONNECTIONS_MAX;
server.listen({ fd: 3 });
setInterval(() => isTaskOver() && process.exit(0), TASK_POLL_MS);

function forward(client: Socket, deadline: number): void {
  const upstream = connect({ path: apiSocket, allowHalfOpen: true });
  const retry = (): void => {
    if (client.destroyed || performance.now() > deadline) client.destroy();
    else setTimeout(() => forward(client, deadline), CONNECT_RETRY_MS);
  };
  upstream.once("error", retry).once("connect", () => {
    upstream.off("error", retry).on("error", () => client.destroy());
    if (client.destroyed) return void upstream.destroy();
    client.once("close", () => upstream.destroy());
    // The API has nothing more to say once it has closed its side.
    upstream.once("end", () => client.destroySoon());
    client.pipe(upstream).pipe(client);
  });
}

function isTaskOver(): boolean {
  // The directory was removed, or a container's next run has a new socket.
  if (statSync("api.sock", { throwIfNoEntry: false })?.ino !== own.ino) return true;
  const written = statSync("task.json", { throwIfNoEntry: false })?.mtimeMs;
  // The task has not started. An older record is that of the previous run.
  if (written === undefined || written < own.mtimeMs) return false;
  try {
    const { pid, startTime } = JSON.parse(readFileSync("task.json", "utf8"));
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" || Number(fields[19]) !== startTime;
  } catch (error) {
    return ["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "");
  }
}
