/**
 * Formats one log line per request: JSON, or NCSA's combined format followed by the upstream task
 * and the duration. Client input is escaped so that it cannot forge a line.
 */
import type { ServiceRoute } from "@skein/common/model/routes";
import type { HeaderField } from "./http-fields.ts";

/** A longer target, host or header is cut, so that a few requests cannot fill the log. */
const LOGGED_VALUE_BYTES_MAX = 8 * 1024;

export interface AccessLogRecord {
  /** When the request came, in milliseconds since 1970. */
  readonly at: number;
  readonly client: string;
  /** Set if the request has passed basic authentication. */
  readonly user?: string | undefined;
  /** Empty for a connection that was refused without being read. Its target is the port. */
  readonly method: string;
  readonly target: string;
  readonly minor: number;
  readonly isHttp2?: boolean;
  readonly host: string;
  readonly fields: readonly HeaderField[];
  readonly status: number;
  /** Bytes sent to the client, without response heads. */
  readonly bytes: number;
  readonly service: string;
  /** The task that responded. Empty if the ingress answered itself. */
  readonly task: string;
  readonly durationMs: number;
  /** How many further tasks were tried after the first. */
  readonly retries: number;
  /** Why the allow list has kept the client out. */
  readonly refused?: string | undefined;
}

/**
 * The ID of the service that each name's log belongs to. A row of ports or of a host-mode task has
 * a suffix after the ID. Such a task may outlive its service, so any other row goes first.
 */
export function indexServiceIds(table: readonly ServiceRoute[]): ReadonlyMap<string, string> {
  const ids = new Map<string, string>();
  for (const { name, serviceId, hostMode } of table) {
    if (hostMode !== true || !ids.has(name)) ids.set(name, serviceId.replace(/\..*/, ""));
  }
  return ids;
}

export function formatCombinedLogLine(record: AccessLogRecord): string {
  const { client, method, target, status, bytes, fields } = record;
  const verb = escapeText(method || "-");
  const request = `${verb} ${escapeText(clip(target))} ${formatProtocol(record)}`;
  const referer = escapeText(findField(fields, "referer"));
  const agent = escapeText(findField(fields, "user-agent"));
  const upstream = record.task === "" ? "-" : record.task;
  const tenths = Math.round(record.durationMs * 10);
  const duration = `${Math.floor(tenths / 10)}.${tenths % 10}`;
  const user = record.user === undefined ? "-" : escapeText(record.user).replaceAll(" ", "\\x20");
  const time = ncsaTime(record.at);
  const head = `${client || "-"} - ${user} [${time}] "${request}" ${status} ${bytes}`;
  const refused = record.refused === undefined ? "" : ` ${record.refused}`;
  return `${head} "${referer}" "${agent}" ${upstream} ${duration}ms${refused}\n`;
}

export function formatJsonLogLine(record: AccessLogRecord): string {
  const { at, fields, minor: _minor, isHttp2: _isHttp2, durationMs, ...rest } = record;
  const line = {
    time: isoTime(at),
    ...rest,
    target: clip(rest.target),
    host: clip(rest.host),
    protocol: formatProtocol(record),
    durationMs: Math.round(durationMs * 10) / 10,
    referer: findField(fields, "referer"),
    userAgent: findField(fields, "user-agent"),
  };
  return `${JSON.stringify(line)}\n`;
}

function formatProtocol({ method, minor, isHttp2 }: AccessLogRecord): string {
  if (method === "") return "TCP";
  return isHttp2 === true ? "HTTP/2.0" : `HTTP/1.${minor}`;
}

function findField(fields: readonly HeaderField[], lower: string): string {
  for (const field of fields) if (field.lower === lower) return clip(field.value);
  return "-";
}

function clip(text: string): string {
  return text.length > LOGGED_VALUE_BYTES_MAX
    ? `${text.slice(0, LOGGED_VALUE_BYTES_MAX)}...`
    : text;
}

/** Escapes quotes, backslashes and anything but printable ASCII, as Apache does. */
function escapeText(text: string): string {
  if (text === "-" || PLAIN.test(text)) return text;
  return [...text]
    .map((char) => {
      if (char === '"' || char === "\\") return `\\${char}`;
      const code = char.charCodeAt(0);
      return code < 32 || code > 126 ? `\\x${code.toString(16).padStart(2, "0")}` : char;
    })
    .join("");
}
const PLAIN = /^[\x20\x21\x23-\x5b\x5d-\x7e]*$/;

/** The texts of the last second that was logged. Most requests share it with the one before. */
let cached = { second: Number.NaN, ncsa: "", iso: "" };

function formatSecond(at: number): typeof cached {
  const second = Math.floor(at / 1000);
  if (second === cached.second) return cached;
  const date = new Date(second * 1000);
  const [, day, month, year, clock] = date.toUTCString().split(" ");
  const ncsa = `${day}/${month}/${year}:${clock} +0000`;
  cached = { second, ncsa, iso: date.toISOString().slice(0, 19) };
  return cached;
}

/** Formats as "22/Nov/2026:23:30:01 +0000". */
function ncsaTime(at: number): string {
  return formatSecond(at).ncsa;
}

function isoTime(at: number): string {
  return `${formatSecond(at).iso}.${String(at % 1000).padStart(3, "0")}Z`;
}
