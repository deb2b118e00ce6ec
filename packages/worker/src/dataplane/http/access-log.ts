/**
 * Formats one log line per request: JSON, or NCSA's combined format followed by the upstream task
 * and the duration. Client input is escaped so that it cannot forge a line.
 */
import type { HeaderField } from "./http-fields.ts";

/** A longer target, host or header is cut, so that a few requests cannot fill the log. */
const LOGGED_VALUE_BYTES_MAX = 8 * 1024;

export interface AccessLogRecord {
  /** When the request came, in milliseconds since 1970. */
  readonly at: number;
  readonly client: string;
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
}

export function formatCombinedLogLine(record: AccessLogRecord): string {
  const { client, method, target, status, bytes, fields } = record;
  const request = `${escapeText(method)} ${escapeText(clip(target))} ${formatProtocol(record)}`;
  const referer = escapeText(findField(fields, "referer"));
  const agent = escapeText(findField(fields, "user-agent"));
  const upstream = record.task === "" ? "-" : record.task;
  const tenths = Math.round(record.durationMs * 10);
  const duration = `${Math.floor(tenths / 10)}.${tenths % 10}`;
  const head = `${client || "-"} - - [${ncsaTime(record.at)}] "${request}" ${status} ${bytes}`;
  return `${head} "${referer}" "${agent}" ${upstream} ${duration}ms\n`;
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

function formatProtocol({ minor, isHttp2 }: AccessLogRecord): string {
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

const MONTHS = "JanFebMarAprMayJunJulAugSepOctNovDec";
const DAY_SECONDS = 86_400;
let lastSecond = -1;
let lastText = "";

/** Formats as "22/Nov/2026:23:30:01 +0000". The text is cached for the current second. */
function ncsaTime(at: number): string {
  const second = Math.floor(at / 1000);
  if (second === lastSecond) return lastText;
  const { year, month, day, clock } = toCivilDate(second);
  const name = MONTHS.slice(month * 3 - 3, month * 3);
  lastSecond = second;
  lastText = `${pad(day)}/${name}/${year}:${clock} +0000`;
  return lastText;
}

function isoTime(at: number): string {
  const { year, month, day, clock } = toCivilDate(Math.floor(at / 1000));
  return `${year}-${pad(month)}-${pad(day)}T${clock}.${String(at % 1000).padStart(3, "0")}Z`;
}

/** Hinnant's civil_from_days, which computes the date without the global `Date`. */
function toCivilDate(second: number): {
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly clock: string;
} {
  const days = Math.floor(second / DAY_SECONDS) + 719_468;
  const era = Math.floor(days / 146_097);
  const ofEra = days - era * 146_097;
  const yearOfEra = Math.floor(
    (ofEra - Math.floor(ofEra / 1460) + Math.floor(ofEra / 36_524) - Math.floor(ofEra / 146_096)) /
      365,
  );
  const ofYear =
    ofEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const shifted = Math.floor((5 * ofYear + 2) / 153);
  const month = shifted < 10 ? shifted + 3 : shifted - 9;
  const rest = second % DAY_SECONDS;
  const clock = [Math.floor(rest / 3600), Math.floor(rest / 60) % 60, rest % 60].map(pad).join(":");
  return {
    year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0),
    month,
    day: ofYear - Math.floor((153 * shifted + 2) / 5) + 1,
    clock,
  };
}

function pad(value: number): string {
  return String(value).padStart(2, "0");
}
