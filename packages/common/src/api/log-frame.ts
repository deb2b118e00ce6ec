/**
 * Task output in Docker's log format: an 8-byte header (stream, length) and one whole line. With
 * `details`, each line starts with attributes. In a service's log the first three identify the
 * task, and the Docker CLI fails on a line without them.
 */
import type { LogAttribute } from "../model/log-attributes.ts";
import { ok } from "../result.ts";
import type { LogMessage } from "../wire/log-messages.ts";
import { badRequest, type Checked, internalError } from "./api-error.ts";
import { compareApiVersions } from "./match-route.ts";
import { isTruthyParameter } from "./query.ts";
import { formatNanoTime, parseUnixSeconds } from "./time.ts";

export const RAW_STREAM_TYPE = "application/vnd.docker.raw-stream";

/** The content type of a framed response, for the client's API version. */
export function getStreamContentType(apiVersion: string): string {
  const isKnown = compareApiVersions(apiVersion, "1.42") >= 0;
  return isKnown ? "application/vnd.docker.multiplexed-stream" : RAW_STREAM_TYPE;
}

export interface LogQuery {
  readonly follow: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly details: boolean;
  readonly timestamps: boolean;
  readonly tail: number | undefined;
  /** Wall milliseconds. */
  readonly since: number | undefined;
  readonly until: number | undefined;
  /** The details also say where a line is in its file, or that it is a notice. */
  readonly positions?: true;
}

const TAIL = /^\d{1,9}$/;

export function parseLogQuery(query: URLSearchParams): Checked<LogQuery> {
  const flag = (name: string): boolean => isTruthyParameter(query.get(name) ?? undefined);
  if (!flag("stdout") && !flag("stderr")) {
    return internalError("Bad parameters: you must choose at least one stream");
  }
  const tail = query.get("tail") ?? "";
  if (tail !== "" && tail !== "all" && !TAIL.test(tail)) {
    return internalError('tail value must be a positive integer or "all"');
  }
  const since = parseTimeParameter("since", query.get("since"));
  if (!since.ok) return since;
  const until = parseTimeParameter("until", query.get("until"));
  if (!until.ok) return until;
  return ok({
    follow: flag("follow"),
    stdout: flag("stdout"),
    stderr: flag("stderr"),
    details: flag("details"),
    timestamps: flag("timestamps"),
    tail: /^\d+$/.test(tail) ? Number(tail) : undefined,
    since: since.value,
    until: until.value,
    ...(flag("positions") && { positions: true }),
  });
}

/**
 * For a container, Docker reads any `tail` that is not a count as "all". Testcontainers sends -1.
 */
export function parseContainerLogQuery(query: URLSearchParams): Checked<LogQuery> {
  const lenient = new URLSearchParams(query);
  if (!TAIL.test(lenient.get("tail") ?? "")) lenient.delete("tail");
  return parseLogQuery(lenient);
}

/** A point in time of a query; absent, "" and "0" mean none. */
export function parseTimeParameter(name: string, text: string | null): Checked<number | undefined> {
  if (text === null || text === "" || text === "0") return ok(undefined);
  const time = parseUnixSeconds(text);
  if (time !== undefined) return ok(time);
  return badRequest(
    `invalid value for ${JSON.stringify(name)}: ` +
      `failed to parse value as time or duration: ${JSON.stringify(text)}`,
  );
}

export interface LogOrigin {
  readonly nodeId: string;
  readonly serviceId: string;
  readonly taskId: string;
}

export type LogLine = Extract<LogMessage, { readonly kind: "line" }>;

export function formatLogFrame(
  line: LogLine,
  details: readonly LogAttribute[],
  query: LogQuery,
): Uint8Array {
  const frame = buildLine(line, formatPrefix(line, details, query), HEADER_BYTES);
  frame.writeUInt32LE(STREAM_NUMBERS[line.stream], 0);
  frame.writeUInt32BE(frame.length - HEADER_BYTES, 4);
  return frame;
}

/** A line without the frame header, for tasks in a terminal, which has only one stream. */
export function formatLogLine(
  line: LogLine,
  details: readonly LogAttribute[],
  query: LogQuery,
): Uint8Array {
  return buildLine(line, formatPrefix(line, details, query), 0);
}

/** The caller fills the first `headerBytes`. */
function buildLine({ line }: LogLine, prefix: string, headerBytes: number): Buffer {
  const start = headerBytes + prefix.length;
  const bytes = Buffer.allocUnsafe(start + line.length + (line.at(-1) === NEWLINE ? 0 : 1));
  bytes.write(prefix, headerBytes, "latin1");
  bytes.set(line, start);
  bytes[bytes.length - 1] = NEWLINE;
  return bytes;
}

/** Most lines have the time and the details of the line before, so those are formatted once. */
const PREFIXES = new WeakMap<object, { readonly details: string; atNs?: string; time?: string }>();

/** The result is ASCII. */
function formatPrefix(line: LogLine, details: readonly LogAttribute[], query: LogQuery): string {
  const known = PREFIXES.get(details) ?? { details: formatDetails(details) };
  if (known.atNs !== line.atNs) {
    PREFIXES.set(details, known);
    known.atNs = line.atNs;
    known.time = formatNanoTime(line.atNs);
  }
  const time = query.timestamps ? `${known.time} ` : "";
  if (!query.details || details.length === 0) return time;
  return `${time}${known.details}${query.positions ? formatPosition(line) : ""} `;
}

function formatPosition({ notice, offset, line }: LogLine): string {
  if (notice !== undefined) return `,${LOG_NOTICE_ATTRIBUTE}=${notice}`;
  return offset === undefined ? "" : `,${LOG_RANGE_ATTRIBUTE}=${offset}-${offset + line.length}`;
}

/** Frames raw bytes that need not be whole lines, such as output for an attached client. */
export function encodeStreamFrame(
  stream: keyof typeof STREAM_NUMBERS,
  bytes: Uint8Array,
): Uint8Array {
  const frame = Buffer.alloc(HEADER_BYTES + bytes.length);
  frame.writeUInt8(STREAM_NUMBERS[stream], 0);
  frame.writeUInt32BE(bytes.length, 4);
  frame.set(bytes, HEADER_BYTES);
  return frame;
}

/** Stream numbers in a frame's header. A client stops at a `system-error` and shows its text. */
const STREAM_NUMBERS = { stdout: 1, stderr: 2, "system-error": 3 } as const;

const HEADER_BYTES = 8;
const NEWLINE = 10;

/** The attribute of a deleted task's lines that holds "web.1@worker-2". */
export const DELETED_TASK_ATTRIBUTE = "skein.task";

/** With `positions`, a line has one of these: its bytes in its file ("0-12"), or its notice. */
export const LOG_RANGE_ATTRIBUTE = "skein.range";
export const LOG_NOTICE_ATTRIBUTE = "skein.notice";

/** Asks a service's or task's log for the attributes that identify the task, and no others. */
export const LOG_ORIGIN_PARAMETER = "origin";

/** Asks for lines in which the values of the service's variables and secrets are masked. */
export const LOG_MASKED_PARAMETER = "masked";

/** The attributes that identify the task of a line in a service's log. */
export function listOriginAttributes(origin: LogOrigin): readonly LogAttribute[] {
  return [
    ["com.docker.swarm.node.id", origin.nodeId],
    ["com.docker.swarm.service.id", origin.serviceId],
    ["com.docker.swarm.task.id", origin.taskId],
  ];
}

/** Keys and values are escaped so that they cannot break the line. */
function formatDetails(details: readonly LogAttribute[]): string {
  // The round trip replaces lone surrogates, which `encodeURIComponent` rejects.
  const encode = (text: string): string => encodeURIComponent(Buffer.from(text).toString());
  return details.map((pair) => pair.map(encode).join("=")).join(",");
}

/** Begins the line on stderr that marks missing output. An error frame would end the stream. */
export const LOG_GAP_PREFIX = "skein: incomplete log stream: ";

export function formatLogGap(cause: string): Uint8Array {
  return new TextEncoder().encode(`${LOG_GAP_PREFIX}${cause}\n`);
}

export function createLogNotice(
  notice: NonNullable<LogLine["notice"]>,
  cause: string,
  { taskId, atNs }: Pick<LogLine, "taskId" | "atNs">,
): LogLine {
  return { kind: "line", taskId, stream: "stderr", atNs, line: formatLogGap(cause), notice };
}
