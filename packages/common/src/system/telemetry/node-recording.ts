/** Sets up a process's recording, and reads a node's. Both live in `recording/` of its state. */
import { createHmac, randomBytes, randomUUID } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { SKEIN_VERSION } from "../../api/api-version.ts";
import type { NodeRecording } from "../../api/skein-responses.ts";
import { parseDuration } from "../../duration.ts";
import type { Log } from "../../io/log.ts";
import { Recorder } from "../../recording/recorder.ts";
import { Redactor } from "../../recording/redact.ts";
import { fail, ok, type Result } from "../../result.ts";
import { encode } from "../../wire/codec.ts";
import { systemClock } from "../system-clock.ts";
import { DiskRingBuffer, type RecordingRingSegment, readRingSegments } from "./ring-files.ts";

/** How long a process keeps what it recorded, unless `SKEIN_RECORD` says otherwise. */
const RECORDING_RETENTION_MS = 5 * 60_000;
/** The longest time that `SKEIN_RECORD` may ask for. */
const RECORDING_RETENTION_MS_MAX = 60 * 60_000;
/** The size of a ring, for each minute that it keeps. Under heavy load it keeps less time. */
const RECORDING_BYTES_PER_MINUTE = 8 * 1024 * 1024;
export const RECORDING_DIRECTORY = "recording";
const PROCESSES = ["manager", "worker"] as const;
const MINUTE_MS = 60_000;
const DIGEST_DIGITS = 16;

export interface ProcessRecording {
  readonly recorder: Recorder;
  readonly redactor: Redactor;
  readonly retentionMs: number;
  /** Resolves when every step so far is in the ring's files. */
  flushed(): Promise<void>;
  close(): Promise<void>;
}

/** Reads `SKEIN_RECORD`: how long to keep a recording. 0 means that nothing is recorded. */
export function parseRecordingRetention(
  written = process.env["SKEIN_RECORD"],
): Result<number, string> {
  const text = written?.trim().toLowerCase() ?? "";
  if (text === "") return ok(RECORDING_RETENTION_MS);
  if (text === "off" || text === "0") return ok(0);
  const ms = parseDuration(text, "ms") ?? 0;
  if (ms >= MINUTE_MS && ms <= RECORDING_RETENTION_MS_MAX) return ok(ms);
  const maxMinutes = RECORDING_RETENTION_MS_MAX / MINUTE_MS;
  const expected = `expected off, or a duration from 1m to ${maxMinutes}m`;
  return fail(`SKEIN_RECORD is ${JSON.stringify(written)}: ${expected}`);
}

/** Returns undefined if recording is off or impossible. A node never fails for its recording. */
export function openRecording(
  stateDir: string,
  name: (typeof PROCESSES)[number],
  log: Log,
): ProcessRecording | undefined {
  const failed = (error: unknown): undefined =>
    void log.write("warn", "not recording", { reason: String(error) });
  const setting = parseRecordingRetention();
  if (!setting.ok) return failed(setting.error);
  const retentionMs = setting.value;
  if (retentionMs === 0) return undefined;
  try {
    const ring = new DiskRingBuffer({
      directory: join(stateDir, RECORDING_DIRECTORY, name),
      bytesMax: (retentionMs / MINUTE_MS) * RECORDING_BYTES_PER_MINUTE,
      retentionMs,
      changed: (problem) =>
        problem === undefined ? log.write("info", "recording again") : failed(problem),
    });
    return recordInto(ring, retentionMs, failed);
  } catch (error) {
    return failed(error);
  }
}

function recordInto(
  ring: DiskRingBuffer,
  retentionMs: number,
  failed: (error: unknown) => void,
): ProcessRecording {
  const redactor = createKeyedRedactor();
  const label = { version: SKEIN_VERSION, run: randomUUID() };
  const recorder = new Recorder({ clock: systemClock(), ring, redactor, ...label, failed });
  const atExit = (): void => {
    recorder.flush();
    ring.writeNow();
  };
  process.on("exit", atExit);
  return {
    recorder,
    redactor,
    retentionMs,
    flushed: () => {
      recorder.flush();
      return ring.drained();
    },
    close: () => {
      process.off("exit", atExit);
      recorder.close();
      return ring.close();
    },
  };
}

/** A redactor with a key of its own, which stays in this process's memory. */
export function createKeyedRedactor(): Redactor {
  const key = randomBytes(32);
  return new Redactor((value) =>
    createHmac("sha256", key).update(value).digest("hex").slice(0, DIGEST_DIGITS),
  );
}

/** Reads the rings of both processes. They need not be running. */
export async function readRecordingSegments(
  stateDir: string,
  lastMs: number,
): Promise<RecordingRingSegment[]> {
  const rings = PROCESSES.map((name) =>
    readRingSegments(join(stateDir, RECORDING_DIRECTORY, name), lastMs),
  );
  return (await Promise.all(rings)).flat();
}

/** The response to `GET /skein/v1/recording`. */
export async function exportNodeRecording(
  stateDir: string,
  own: ProcessRecording | undefined,
  lastMs: number,
): Promise<NodeRecording> {
  const wall = Date.now();
  await own?.flushed();
  const segments: NodeRecording["segments"][number][] = [];
  // One at a time, because a manager's log on the same machine needs the disk and a core too.
  for (const { writtenAt, bytes } of await readRecordingSegments(stateDir, lastMs)) {
    segments.push({ writtenAt, data: await encodeRecordingData(bytes) });
  }
  return { wall, segments };
}

/** Makes a value fit into JSON: msgpack, gzip, base64. */
export async function encodeRecordingData(value: unknown): Promise<string> {
  return (await promisify(gzip)(encode(value))).toString("base64");
}

/** Reads the parameter `last`. Without it, everything that is kept is meant. */
export function parseRecordingWindow(query: URLSearchParams): Result<number, string> {
  const last = query.get("last") ?? String(RECORDING_RETENTION_MS_MAX);
  if (/^\d{1,15}$/.test(last)) return ok(Number(last));
  return fail("Cannot read the recording: last must be a number of milliseconds");
}
