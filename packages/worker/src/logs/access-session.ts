/**
 * Serves one request for a service's access log on this node. It sends the lines of the current
 * file as fast as the reader takes them, and new lines too with `follow`. Each line holds its own
 * time and task, so those fields of the message are placeholders.
 *
 * Memory is bounded by one chunk of the file and what the link may queue.
 */
import { createLogNotice, type LogLine } from "@skein/common/api/log-frame";
import { taskId } from "@skein/common/ids";
import type { Timer } from "@skein/common/io/clock";
import type { DiskFile } from "@skein/common/io/disk";
import type { LogRequest } from "@skein/common/wire/log-messages";
import {
  LOG_IDLE_POLL_MS,
  LOG_PAUSE_MS,
  LOG_QUEUE_BYTES_MAX,
  LOG_READ_BYTES,
  LOG_TAIL_LINES_MAX,
} from "../limits.ts";
import { findLastLines } from "./last-lines.ts";
import { accessLogPath, accessOwnerPath } from "./log-files.ts";
import type { LogReader, LogSessionDeps } from "./log-session.ts";

const NEWLINE = 10;
/** More than any service's ID. */
const OWNER_READ_BYTES = 256;
const PLACEHOLDER_TASK = taskId("access");

export class AccessLogSession {
  readonly #deps: LogSessionDeps;
  readonly #request: LogRequest;
  readonly #reader: LogReader;
  readonly #path: string;
  #file: DiskFile | undefined;
  #at = 0;
  /** The size of the file at the last check for a rotation. It has been read that far since. */
  #checkedSize: number | undefined;
  #timer: Timer | undefined;
  #closed = false;
  #isBlocked = false;

  constructor(deps: LogSessionDeps, request: LogRequest, reader: LogReader) {
    this.#deps = deps;
    this.#request = request;
    this.#reader = reader;
    this.#path = accessLogPath(request.access ?? "");
  }

  start(): void {
    const { tail } = this.#request;
    this.#open((file) => {
      if (tail === undefined) return this.#pump();
      const wanted = { count: Math.min(tail, LOG_TAIL_LINES_MAX), final: false };
      findLastLines(file, wanted, ({ starts, end }) => {
        this.#at = starts[0] ?? end;
        this.#pump();
      });
    });
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#timer?.cancel();
    this.#file?.close(() => undefined);
  }

  /** Continues at once if the session was waiting for its reader. */
  resume(): void {
    if (!this.#isBlocked) return;
    this.#timer?.cancel();
    this.#pump();
  }

  /** The file is missing, or a removed service's, until this node has served a request. */
  #open(then: (file: DiskFile) => void, path = this.#path): void {
    const retry = (): void => this.#end(() => this.#open(then));
    this.#checkOwner((isOwn) => {
      if (!isOwn) return retry();
      this.#deps.disk.open(path, "read", (error, file) => {
        if (error !== undefined) return retry();
        if (this.#closed) return file.close(() => undefined);
        this.#file = file;
        this.#at = 0;
        this.#checkedSize = undefined;
        then(file);
      });
    });
  }

  /** A log without an owner belongs to the service that has its name (shell/access-files.ts). */
  #checkOwner(then: (isOwn: boolean) => void): void {
    const { access = "", accessId } = this.#request;
    this.#deps.disk.open(accessOwnerPath(access), "read", (error, file) => {
      if (error !== undefined) return then(error.code === "not-found");
      file.read(0, OWNER_READ_BYTES, (failed, bytes) => {
        file.close(() => undefined);
        then(failed === undefined && ["", accessId].includes(new TextDecoder().decode(bytes)));
      });
    });
  }

  #pump(): void {
    const file = this.#file;
    if (this.#closed || file === undefined) return;
    this.#isBlocked = this.#reader.queuedBytes() > LOG_QUEUE_BYTES_MAX;
    if (this.#isBlocked) return this.#wait(LOG_PAUSE_MS, () => this.#pump());
    file.read(this.#at, LOG_READ_BYTES, (error, bytes) => {
      if (this.#closed) return;
      const length = error === undefined ? bytes.lastIndexOf(NEWLINE) + 1 : 0;
      if (length === 0) return this.#end(() => this.#checkRotation(file));
      if (this.#send(bytes.subarray(0, length))) this.#pump();
      else this.close();
    });
  }

  #send(bytes: Uint8Array): boolean {
    const { taskId: id, atNs } = this.#stamp();
    for (let from = 0; from < bytes.length; ) {
      const to = bytes.indexOf(NEWLINE, from) + 1;
      const message: LogLine = {
        kind: "line",
        taskId: id,
        stream: "stdout",
        atNs,
        line: bytes.slice(from, to),
        offset: this.#at + from,
      };
      if (!this.#reader.send(message)) return false;
      from = to;
    }
    this.#at += bytes.length;
    return true;
  }

  #stamp(): Pick<LogLine, "taskId" | "atNs"> {
    return { taskId: PLACEHOLDER_TASK, atNs: `${this.#deps.wall()}000000` };
  }

  /** The log was rotated if the open file has stopped growing, and its name has another size. */
  #checkRotation(file: DiskFile): void {
    this.#measure(this.#path, (namedSize) => {
      file.size((error, size) => {
        if (error !== undefined || this.#closed) return this.#pump();
        const isRead = size === this.#checkedSize;
        this.#checkedSize = size;
        if (isRead && namedSize !== undefined && namedSize !== size) this.#openNext(file, size);
        else this.#pump();
      });
    });
  }

  /** One older file is kept. If it is not the finished one, others may have come between them. */
  #openNext(finished: DiskFile, size: number): void {
    const olderPath = `${this.#path}.1`;
    this.#measure(olderPath, (olderSize) => {
      finished.close(() => undefined);
      this.#file = undefined;
      if (olderSize === undefined || olderSize === size) return this.#open(() => this.#pump());

      const cause = "the access log was rotated faster than it was read, so lines may be missing";
      this.#reader.send(createLogNotice("lost", cause, this.#stamp()));
      this.#open(() => this.#pump(), olderPath);
    });
  }

  /** The size is undefined for a missing file. `then` is not called once the session is closed. */
  #measure(path: string, then: (size: number | undefined) => void): void {
    const done = (size: number | undefined): void => {
      if (!this.#closed) then(size);
    };
    this.#deps.disk.open(path, "read", (error, file) => {
      if (error !== undefined) return done(undefined);
      file.size((failed, size) => file.close(() => done(failed === undefined ? size : undefined)));
    });
  }

  /** At the end of the file: finish, or with `follow` check again after a pause. */
  #end(again: () => void): void {
    if (this.#request.follow) return this.#wait(LOG_IDLE_POLL_MS, again);
    this.#reader.send({ kind: "end" });
    this.close();
  }

  #wait(pauseMs: number, then: () => void): void {
    this.#timer = this.#deps.clock.after(pauseMs, () => {
      if (!this.#closed) then();
    });
  }
}
