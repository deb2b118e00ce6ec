/**
 * Sends the output of tasks with the log driver `syslog` to their servers. It follows their files
 * like any log reader and saves its position beside them, so a restarted agent resumes there. The
 * last lines may then be sent twice, but none is lost.
 */

import { createSocket, type Socket as DatagramSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { connect, isIPv6, type Socket } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { containerId } from "@skein/common/api/container";
import type { TaskId } from "@skein/common/ids";
import { type Log, silentLog } from "@skein/common/io/log";
import { expandLogTag } from "@skein/common/model/log-attributes";
import { parseSyslogOptions, type SyslogOptions } from "@skein/common/model/syslog-options";
import { taskName } from "@skein/common/model/task";
import { readSavedFile, saveFile } from "@skein/common/system/fs/background-writes";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { LogMessage, LogRequest } from "@skein/common/wire/log-messages";
import type { LogReader } from "../log-session.ts";
import { formatSyslogMessage, frameSyslogMessage } from "../syslog-line.ts";

/** How often a task's syslog position is saved. Output since then may be sent twice. */
const SYSLOG_CHECKPOINT_MS = 1000;

export interface SyslogForwarderOptions {
  /** The absolute path that holds the tasks' directories. */
  readonly directory: string;
  readonly host: string;
  readonly log: Log;
  readonly tasks: () => readonly Assignment[];
  /** The task has ended. Its node may start it again. */
  readonly hasEnded: (taskId: TaskId) => boolean;
  readonly readLogs: (request: LogRequest, reader: LogReader) => { close(): void };
}

interface Followed {
  readonly session: { close(): void };
  readonly server: string;
}

/** A file beside the output. It holds the wall milliseconds of the last sent line, or "end". */
const POSITION_FILE = "syslog-sent";
/** With "end", this file holds the position from which a further run of the task is sent. */
const NEXT_RUN_FILE = "syslog-next";

export class SyslogForwarder {
  readonly #options: SyslogForwarderOptions;
  readonly #followed = new Map<TaskId, Followed>();
  /** Followed tasks whose output has been sent to its end. */
  readonly #finished = new Set<TaskId>();
  readonly #servers = new Map<string, SyslogSocket>();
  /** The time of the last sent line of each running task. Saved every SYSLOG_CHECKPOINT_MS. */
  readonly #sentAt = new Map<TaskId, number>();

  constructor(options: SyslogForwarderOptions) {
    this.#options = options;
  }

  /** Call this whenever tasks may have changed. */
  reconcile(): void {
    const tasks = this.#options.tasks();
    for (const task of tasks) {
      const { taskId, spec } = task;
      if (spec.log?.name !== "syslog") continue;
      const runsAgain = this.#finished.has(taskId) && !this.#options.hasEnded(taskId);
      if (runsAgain || !this.#followed.has(taskId)) this.#follow(task);
    }
    const known = new Set(tasks.map(({ taskId }) => taskId));
    for (const [taskId, { session }] of this.#followed) {
      if (known.has(taskId)) continue;
      session.close();
      this.#followed.delete(taskId);
      this.#finished.delete(taskId);
      this.#sentAt.delete(taskId);
    }
    this.#closeUnused();
  }

  close(): void {
    for (const { session } of this.#followed.values()) session.close();
    for (const [taskId, at] of this.#sentAt) this.#savePosition(taskId, String(at));
    this.#followed.clear();
    this.#closeUnused();
  }

  #follow(task: Assignment): void {
    const read = parseSyslogOptions(task.spec.log?.options ?? {});
    let position = this.#readPosition(task.taskId);
    this.#followed.get(task.taskId)?.session.close();
    this.#finished.delete(task.taskId);
    if (position === "end" && this.#options.hasEnded(task.taskId)) this.#finished.add(task.taskId);
    else if (position === "end") position = this.#readPosition(task.taskId, NEXT_RUN_FILE);
    // Skip invalid options, which the manager refuses anyway, and output that was fully sent.
    if (!read.ok || position === "end") {
      this.#followed.set(task.taskId, { session: { close: () => undefined }, server: "" });
      return;
    }
    const { transport, host, port } = read.value;
    const server = `${transport}://${host}:${port}`;
    const socket = this.#servers.get(server) ?? openSyslogSocket(read.value, this.#options.log);
    this.#servers.set(server, socket);
    const since = Number(position);
    const request: LogRequest = {
      taskIds: [task.taskId],
      follow: true,
      stdout: true,
      stderr: true,
      ...(since > 0 ? { since } : {}),
    };
    const send = this.#sender(task, read.value, socket);
    const queuedBytes = (): number => socket.queuedBytes();
    const session = this.#options.readLogs(request, { send, queuedBytes });
    this.#followed.set(task.taskId, { session, server });
  }

  #sender(
    task: Assignment,
    options: SyslogOptions,
    socket: SyslogSocket,
  ): (message: LogMessage) => boolean {
    const source = {
      host: this.#options.host,
      tag: expandTag(options.tag, task),
      pid: process.pid,
    };
    let savedAt = 0;
    return (message) => {
      if (message.kind === "end") {
        this.#savePosition(task.taskId, String(Date.now() + 1), NEXT_RUN_FILE);
        this.#finished.add(task.taskId);
        this.#sentAt.delete(task.taskId);
        this.#savePosition(task.taskId, "end");
        return true;
      }
      const at = Number(message.atNs.slice(0, -6));
      const zoneMs = -new Date(at).getTimezoneOffset() * 60_000;
      socket.send(formatSyslogMessage(options, source, { ...message, at, zoneMs }));
      this.#sentAt.set(task.taskId, at);
      const now = performance.now();
      if (now - savedAt >= SYSLOG_CHECKPOINT_MS) {
        this.#savePosition(task.taskId, String(at));
        savedAt = now;
      }
      return true;
    };
  }

  #readPosition(taskId: TaskId, name = POSITION_FILE): string {
    try {
      return readSavedFile(join(this.#options.directory, taskId, name)).toString();
    } catch {
      return "";
    }
  }

  #savePosition(taskId: TaskId, text: string, name = POSITION_FILE): void {
    // If it is lost, the worst result is lines sent twice.
    saveFile(join(this.#options.directory, taskId, name), text, silentLog, false);
  }

  #closeUnused(): void {
    const used = new Set([...this.#followed.values()].map(({ server }) => server));
    for (const [server, socket] of this.#servers) {
      if (used.has(server)) continue;
      socket.close();
      this.#servers.delete(server);
    }
  }
}

function expandTag(tag: string, task: Assignment): string {
  const name = `${taskName(task)}.${task.taskId}`;
  return expandLogTag(tag, { id: containerId(task.taskId), name, process: task.spec.process });
}

/** Pause between attempts to reach a syslog server. Output waits in files meanwhile. */
const SYSLOG_RETRY_MS = 1000;
/** Time for each of a server's addresses. The 250 ms of Node.js fail across an ocean. */
const SYSLOG_ADDRESS_TIMEOUT_MS = 2000;
/** Timeout for connecting to a syslog server, after which the node retries. */
const SYSLOG_TIMEOUT_MS = 5000;

/**
 * A connection to one syslog server, shared by the tasks that name it. Over TCP and TLS, unsent
 * messages are queued and the log readers pause (`queuedBytes`). The output stays in its files, so
 * an outage loses nothing within their size limit. UDP has no such feedback and may lose messages.
 */
interface SyslogSocket {
  send(message: Uint8Array): void;
  /** The number of bytes not sent yet. It grows while there is no connection. */
  queuedBytes(): number;
  close(): void;
}

function openSyslogSocket(options: SyslogOptions, log: Log): SyslogSocket {
  return options.transport === "udp" ? new Datagrams(options, log) : new Stream(options, log);
}

class Datagrams implements SyslogSocket {
  readonly #options: SyslogOptions;
  readonly #socket: DatagramSocket;
  readonly #warn: (error: Error) => void;
  #hasFailed = false;
  /** Includes the messages that wait for a lookup of the host, which the socket does not count. */
  #waitingBytes = 0;

  constructor(options: SyslogOptions, log: Log) {
    this.#options = options;
    this.#warn = (error) => {
      log.write("warn", "cannot send to syslog", { host: options.host, error: error.message });
    };
    this.#socket = createSocket(isIPv6(options.host) ? "udp6" : "udp4");
    this.#socket.on("error", this.#warn);
    this.#socket.unref();
  }

  send(message: Uint8Array): void {
    this.#waitingBytes += message.length;
    this.#socket.send(message, this.#options.port, this.#options.host, (error) => {
      this.#waitingBytes -= message.length;
      if (error !== null && !this.#hasFailed) this.#warn(error);
      this.#hasFailed = error !== null;
    });
  }

  queuedBytes(): number {
    return this.#waitingBytes;
  }

  close(): void {
    this.#socket.close();
  }
}

class Stream implements SyslogSocket {
  readonly #options: SyslogOptions;
  readonly #log: Log;
  #socket: Socket | undefined;
  /** Messages not yet accepted by the kernel. They are sent again on the next connection. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #hasWarned = false;

  constructor(options: SyslogOptions, log: Log) {
    this.#options = options;
    this.#log = log;
    this.#dial();
  }

  send(message: Uint8Array): void {
    const framed = frameSyslogMessage(this.#options, message);
    this.#waiting.push(framed);
    this.#waitingBytes += framed.length;
    if (this.#socket !== undefined) this.#write(this.#socket, framed);
  }

  queuedBytes(): number {
    return this.#waitingBytes;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#socket?.end();
  }

  #write(socket: Socket, framed: Uint8Array): void {
    socket.write(framed, (error) => {
      // Writes complete in order, so a successful one is always the first in the queue.
      if (error !== undefined && error !== null) return;
      this.#waiting.shift();
      this.#waitingBytes -= framed.length;
    });
  }

  #dial(): void {
    const { host, port } = this.#options;
    let socket: Socket;
    try {
      socket = this.#connect();
    } catch (error) {
      // A certificate file could not be read. It may appear later, so retry.
      return this.#lost(String(error));
    }
    let reason = "the server closed the connection";
    socket.setTimeout(SYSLOG_TIMEOUT_MS, () => {
      if (socket.connecting) socket.destroy(new Error("connection timed out"));
    });
    socket.on(this.#options.transport === "tcp" ? "connect" : "secureConnect", () => {
      this.#socket = socket;
      if (this.#hasWarned) this.#log.write("info", "reconnected to syslog", { host, port });
      this.#hasWarned = false;
      for (const framed of this.#waiting) this.#write(socket, framed);
    });
    socket.on("error", (error) => {
      reason = error.message;
    });
    socket.on("close", () => {
      this.#socket = undefined;
      this.#lost(reason);
    });
    socket.resume();
    socket.unref();
  }

  #connect(): Socket {
    const { host, port, tls, transport } = this.#options;
    const server = { host, port, autoSelectFamilyAttemptTimeout: SYSLOG_ADDRESS_TIMEOUT_MS };
    if (transport === "tcp") return connect(server);
    return connectTls({
      ...server,
      rejectUnauthorized: !tls.skipVerify,
      ...(tls.ca === undefined ? {} : { ca: readFileSync(tls.ca) }),
      ...(tls.cert === undefined ? {} : { cert: readFileSync(tls.cert) }),
      ...(tls.key === undefined ? {} : { key: readFileSync(tls.key) }),
    });
  }

  #lost(reason: string): void {
    if (this.#isClosed) return;
    const { host, port } = this.#options;
    if (!this.#hasWarned) {
      this.#log.write("warn", "cannot reach syslog, output waits in files", { host, port, reason });
    }
    this.#hasWarned = true;
    this.#timer = setTimeout(() => this.#dial(), SYSLOG_RETRY_MS);
    this.#timer.unref();
  }
}
