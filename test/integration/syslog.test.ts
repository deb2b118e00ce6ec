/** Forwards task output to a syslog server, with real files and sockets. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { systemClock } from "@skein/common/system/system-clock";
import { assignment } from "@skein/worker/agent/testing";
import { type LogReader, LogSession } from "@skein/worker/logs/log-session";
import { LogTailer } from "@skein/worker/logs/log-tailer";
import { SyslogForwarder } from "@skein/worker/logs/shell/syslog-forwarder";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { pause, until } from "../support/wait.ts";

const TASK = taskId("t1");

const { TZ } = process.env;

describe("the log driver syslog", () => {
  const directory = mkdtempSync(join(tmpdir(), "skein-syslog-"));
  const received: string[] = [];
  const open: { close(): void }[] = [];
  let port = 0;
  let hasEnded = false;

  before(async () => {
    process.env["TZ"] = "Asia/Kolkata";
    mkdirSync(join(directory, "tasks", TASK), { recursive: true });
    for (const name of ["stdout", "stderr"]) {
      writeFileSync(join(directory, "tasks", TASK, name), "");
    }
    port = await findFreePort(); // Nobody listens on it yet.
  });

  after(() => {
    for (const listener of open) listener.close();
    rmSync(directory, { recursive: true });
    if (TZ === undefined) delete process.env["TZ"];
    else process.env["TZ"] = TZ;
  });

  it("keeps lines while the server is away, and sends each in order", async () => {
    const agent = startAgent(false);
    write("one\n");
    open.push(await listen(port, received));
    write("two\nthree\n");
    await until(10_000, "three lines", () => received.length === 3);
    expect(
      received.map((line) => line.replace(/^<30>.{15} web\.1\.t1\[\d+\]: /, "")),
    ).to.deep.equal(["one", "two", "three"]);
    const [, stamp = ""] = /^<30>(.{15})/.exec(received[0] ?? "") ?? [];
    const lateMs = Date.now() - Date.parse(`${stamp} ${new Date().getFullYear()} GMT+0530`);
    expect(lateMs, stamp).to.be.within(0, 60_000);
    // Force another read of the file. The next agent resends at most the last batch.
    write("last\n");
    await until(10_000, "the last line", () => received.length === 4);
    agent.close();
  });

  it("resumes where the previous agent stopped", async () => {
    write("four\n");
    const agent = startAgent(true);
    await until(10_000, "the fourth line", () => received.some((line) => line.endsWith("four")));
    expect(received.filter((line) => line.endsWith("one"))).to.have.length(1);
    agent.close();
  });

  it("goes on when the node starts an ended task again", async () => {
    const agent = startAgent(true);
    open.push(agent);
    write("five\n");
    hasEnded = true;
    agent.tailer.finish(TASK);
    const position = join(directory, "tasks", TASK, "syslog-sent");
    await until(10_000, "the end", () => readFileSync(position, "utf8") === "end");
    await pause(5); // A line's time has milliseconds, and a start takes longer.
    hasEnded = false;
    agent.tailer.track(TASK, false);
    agent.forwarder.reconcile();
    write("six\n");
    await until(10_000, "the sixth line", () => received.some((line) => line.endsWith("six")));
    expect(received.filter((line) => line.endsWith("five"))).to.have.length(1);
  });

  it("counts a datagram as queued while its host is being looked up", async () => {
    const server = createSocket("udp4");
    open.push(server);
    await once(server.bind(0, "127.0.0.1"), "listening");
    const options = { "syslog-address": `udp://localhost:${server.address().port}` };
    const task = assignment(taskId("t2"));
    let reader!: LogReader;
    const forwarder = new SyslogForwarder({
      directory,
      host: "worker-1",
      log: silentLog,
      tasks: () => [{ ...task, spec: { ...task.spec, log: { name: "syslog", options } } }],
      hasEnded: () => false,
      readLogs: (_request, given) => {
        reader = given;
        return { close: () => undefined };
      },
    });
    open.push(forwarder);
    forwarder.reconcile();

    const line = Buffer.from("one\n");
    reader.send({ kind: "line", taskId: task.taskId, stream: "stdout", atNs: "1000000", line });
    const queuedBytes = reader.queuedBytes();
    const [datagram] = await once(server, "message");
    expect(queuedBytes).to.equal(datagram.length);
    await until(10_000, "an empty queue", () => reader.queuedBytes() === 0);
  });

  function write(text: string): void {
    appendFileSync(join(directory, "tasks", TASK, "stdout"), text);
  }

  function startAgent(adopted: boolean) {
    const clock = systemClock();
    const disk = createFileDisk(directory);
    const tailer = new LogTailer({ disk, clock, log: silentLog });
    tailer.track(TASK, adopted);
    const log = {
      name: "syslog" as const,
      options: { "syslog-address": `tcp://127.0.0.1:${port}`, tag: "{{.Name}}" },
    };
    const task = assignment(TASK);
    const forwarder = new SyslogForwarder({
      directory: join(directory, "tasks"),
      host: "worker-1",
      log: silentLog,
      tasks: () => [{ ...task, spec: { ...task.spec, log } }],
      hasEnded: () => hasEnded,
      readLogs: (request, reader) => {
        const ports = { disk, clock, wall: () => clock.wall(), tailer };
        const session = new LogSession(ports, request, reader);
        session.start();
        return session;
      },
    });
    forwarder.reconcile();
    return {
      tailer,
      forwarder,
      close: () => {
        forwarder.close();
        tailer.close();
      },
    };
  }
});

async function listen(port: number, received: string[]): Promise<Server> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    let rest = "";
    socket.on("data", (chunk) => {
      const lines = (rest + chunk.toString()).split("\n");
      rest = lines.pop() ?? "";
      received.push(...lines);
    });
  });
  server.on("close", () => {
    for (const socket of sockets) socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return server;
}
