/**
 * A log of JSON lines: `{time, level, node, role, term, message, ...fields}`. It never throws, so a
 * failure to log cannot fail the operation being logged.
 */

import { closeSync, fstatSync, openSync, writeSync } from "node:fs";
import type { Log, LogLevel } from "../../io/log.ts";
import { escapeJsonText } from "../../json.ts";

/** Longest string in a log line. A longer string is truncated and its length is logged. */
const LOG_VALUE_CHARACTERS_MAX = 4096;
/** Longest log line. A longer line loses its fields and says so. */
export const LOG_LINE_CHARACTERS_MAX = 32_768;

export interface JsonLogOptions {
  /** Node id or name, as the operator knows the node. */
  readonly node: string;
  readonly role: string;
  /** The lowest level that is written. */
  readonly level: LogLevel;
  /** Takes one whole line with its newline. Default: standard output. */
  readonly write?: (line: string) => void;
}

export interface JsonLog extends Log {
  /** The Raft term that following lines carry. */
  setTerm(term: number): void;
}

const RANK: Readonly<Record<LogLevel, number>> = { debug: 0, info: 1, warn: 2, error: 3 };
/** The priorities of syslog. The journal takes one from the start of a line, and removes it. */
const PRIORITY: Readonly<Record<LogLevel, number>> = { debug: 7, info: 6, warn: 4, error: 3 };
const RESERVED: ReadonlySet<string> = new Set(["time", "level", "node", "role", "term", "message"]);

export function createJsonLog(options: JsonLogOptions): JsonLog {
  const { node, role } = options;
  const write = options.write ?? writeToStdout;
  const hasPriorities = options.write === undefined && isStdoutJournal();
  const threshold = RANK[options.level];
  let term: number | undefined;
  return {
    setTerm: (value) => {
      term = value;
    },
    write: (level, message, fields) => {
      if (RANK[level] < threshold) return;
      const head = { time: new Date().toISOString(), level, node, role, term };
      try {
        const line = toLine({ ...head, message: truncate(message) }, fields);
        write(hasPriorities ? `<${PRIORITY[level]}>${line}` : line);
      } catch {
        // The disk is full or the pipe is closed, so there is nowhere to report the error.
      }
    },
  };
}

/**
 * Appends lines to a file opened with O_APPEND, so processes that share it never overwrite each
 * other. Writes are synchronous, so the last lines before a crash are kept.
 */
export function openAppendWriter(path: string): { write(line: string): void; close(): void } {
  const fd = openSync(path, "a", 0o600);
  return { write: (line) => writeSync(fd, line), close: () => closeSync(fd) };
}

/** The variable is also inherited by processes whose output goes elsewhere (systemd.exec(5)). */
function isStdoutJournal(): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(1);
  return stream === `${dev}:${ino}`;
}

/**
 * Ignores stream errors such as a full disk. Unhandled, they would be logged in an endless loop.
 */
function writeToStdout(line: string): void {
  if (process.stdout.listenerCount("error") === 0) process.stdout.on("error", () => undefined);
  process.stdout.write(line);
}

function toLine(
  head: Readonly<Record<string, unknown>>,
  fields: Readonly<Record<string, unknown>> | undefined,
): string {
  const safe: Record<string, unknown> = { ...head };
  for (const [key, value] of Object.entries(fields ?? {})) {
    safe[RESERVED.has(key) ? `${key}_` : key] = value;
  }
  const line = stringify(safe);
  if (line !== undefined && line.length <= LOG_LINE_CHARACTERS_MAX) return `${line}\n`;
  const reason = line === undefined ? "not JSON" : `${line.length} characters`;
  return `${escapeJsonText(JSON.stringify({ ...head, fieldsDropped: reason }))}\n`;
}

function stringify(value: unknown): string | undefined {
  try {
    return escapeJsonText(JSON.stringify(value, (_key, item: unknown) => toJsonValue(item)));
  } catch {
    return undefined; // A cycle, or a toJSON that throws.
  }
}

function toJsonValue(value: unknown): unknown {
  if (typeof value === "string") return truncate(value);
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Uint8Array) return `<${value.length} bytes>`;
  if (value instanceof Map) return Object.fromEntries(value);
  if (value instanceof Set) return [...value];
  if (!(value instanceof Error)) return value;
  return { name: value.name, message: truncate(value.message), stack: truncate(value.stack ?? "") };
}

function truncate(text: string): string {
  if (text.length <= LOG_VALUE_CHARACTERS_MAX) return text;
  return `${text.slice(0, LOG_VALUE_CHARACTERS_MAX)}… (${text.length} characters)`;
}
