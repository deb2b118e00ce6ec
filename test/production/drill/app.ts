/**
 * The drill's web app, which runs in a container. `POST /N` inserts a row, and a WebSocket gets a
 * message twice a second. Both name the process.
 *
 * Its pool is naive on purpose: it holds its connections, has no timeouts and no keep-alive, and
 * reconnects only after an error. A connection that hangs therefore stops the app.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { WebSocketServer } from "ws";

const POOL_SIZE = 2;
const MESSAGE_INTERVAL_MS = 500;
const IDENTITY = `${process.env["SERVER"]} ${randomUUID().slice(0, 8)}`;
const DATABASE = `${process.env["DATABASE_URL"]}?keepalives=0`;

/** One `psql`, which exits at its first error. */
class Connection {
  #psql: ChildProcessWithoutNullStreams | undefined;
  #finish: (error?: string) => void = () => undefined;

  /** The statement must print one line. Resolves to an error message if it failed. */
  query(statement: string): Promise<string | undefined> {
    this.#psql ??= this.#connect();
    this.#psql.stdin.write(`${statement};\n`);
    return new Promise((resolve) => {
      this.#finish = resolve;
    });
  }

  #connect(): ChildProcessWithoutNullStreams {
    const args = ["-qAt", "-v", "ON_ERROR_STOP=1", "-d", DATABASE];
    const psql = spawn("psql", args);
    let errors = "";
    psql.stdin.on("error", () => undefined);
    psql.stdout.on("data", () => this.#finish());
    psql.stderr.on("data", (chunk) => {
      errors += chunk;
    });
    return psql.on("close", () => {
      this.#psql = undefined;
      this.#finish(errors);
    });
  }
}

const idle = Array.from({ length: POOL_SIZE }, () => new Connection());
const waiting: ((connection: Connection) => void)[] = [];

async function query(statement: string): Promise<string | undefined> {
  const connection = idle.shift() ?? (await new Promise<Connection>((take) => waiting.push(take)));
  const error = await connection.query(statement);
  const next = waiting.shift();
  if (next === undefined) idle.push(connection);
  else next(connection);
  return error;
}

const server = createServer((request, response) => {
  if (request.url === "/") return void response.end();
  const number = Number(request.url?.slice(1));
  // The table alone would miss a second arrival whose insert fails.
  appendFileSync("/arrivals", `${number}\n`);
  void query(`INSERT INTO posts VALUES (${number}) RETURNING number`).then((error) => {
    response.statusCode = error === undefined ? 201 : 500;
    response.end(error === undefined ? IDENTITY : `${IDENTITY}: ${error}`);
  });
});

const sockets = new WebSocketServer({ server });
sockets.on("connection", (socket) => socket.on("error", () => undefined).send(IDENTITY));
setInterval(() => {
  for (const socket of sockets.clients) socket.send(IDENTITY);
}, MESSAGE_INTERVAL_MS);

// It does not finish open requests, so Skein must wait for them before it sends the signal.
process.on("SIGTERM", () => process.exit(0));
server.listen(3000);
