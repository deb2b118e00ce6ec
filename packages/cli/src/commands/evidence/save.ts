/**
 * Saves what a failed test leaves: the logs, the timeline, the faults and an incident for replay.
 *
 * Invariants:
 *   E1. No part waits for another, and one that fails or is late is named in `summary.txt`.
 *   E2. Every text is masked with the values of all tasks. An incident has only digests of them.
 *   E3. The directory's name keeps it out of bundles, and its `.gitignore` out of commits.
 */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { createTextMask, type TextMask } from "@skein/common/mask-values";
import { fail, ok, type Result } from "@skein/common/result";
import { EVIDENCE_PREFIX } from "@skein/common/system/bundle/list-directory";
import { ApiClient } from "../../api/client.ts";
import { type ClusterFile, readClusterFile, toSocketPath } from "../../local/cluster-file.ts";
import { type NodeLogLine, readNodeLog } from "../../local/failure-timeline.ts";
import { makePrivateDirectory } from "../../local/paths.ts";
import { packIncident } from "../diagnose/incident.ts";
import { collectIncidentRecording } from "../diagnose/incident-gather.ts";
import {
  dropPartialLine,
  formatTimedLines,
  formatTimeline,
  keepLastLines,
  type TimedText,
  toFileName,
} from "./format.ts";
import { fetchLeaderEvidence, fetchMaskedOutput, type NamedTask } from "./leader.ts";
import {
  type LogText,
  readConfidentialTexts,
  readStoredOutput,
  readStoredTasks,
  readTail,
} from "./node-files.ts";

/** The time to save the evidence of a test. What is not there by then is named as missing. */
const EVIDENCE_TIMEOUT_MS = 10_000;
/** Enough to pass over two frozen managers. Without a leader, a request would wait for one. */
const LEADER_TIMEOUT_MS = 4000;
/** The size of each saved text. The newest lines are kept. */
const EVIDENCE_FILE_BYTES_MAX = 1024 * 1024;
/** The size of each of four parts: the nodes' logs, two groups of tasks' logs, and the incident. */
const EVIDENCE_PART_BYTES_MAX = 15 * 1024 * 1024;
/** The logs that the leader is asked for, since each takes a request. */
const FETCHED_TASKS_MAX = 100;
const INCIDENT_LAST_MS = 2 * 60_000;

export type InjectedFault = TimedText;

export interface EvidenceRequest {
  readonly stateDir: string;
  /** Becomes part of the directory's name. */
  readonly name: string;
  /** What failed. */
  readonly reason: string;
  readonly faults: readonly InjectedFault[];
  /** Where the directory is created. Default: the temporary directory. */
  readonly parent?: string | undefined;
}

/** Returns the new directory, or why there is none. It needs no running node, and never throws. */
export async function saveEvidence(request: EvidenceRequest): Promise<Result<string, string>> {
  const file = readClusterFile(request.stateDir);
  if (!file.ok) return fail(file.error.reason);
  try {
    const path = createDirectory(request.name, request.parent);
    await fillDirectory(path, request, file.value);
    return ok(path);
  } catch (error) {
    return fail(errorMessage(error));
  }
}

/** Adds a masked page to saved evidence, or gives it a directory of its own. Returns its path. */
export function savePage(name: string, page: string, evidence?: string): Result<string, string> {
  try {
    const path = join(evidence ?? createDirectory(name), "report.html");
    writeFileSync(path, page, { mode: 0o600 });
    return ok(path);
  } catch (error) {
    return fail(errorMessage(error));
  }
}

function createDirectory(name: string, parent = tmpdir()): string {
  makePrivateDirectory(resolve(parent));
  const path = mkdtempSync(resolve(parent, `${EVIDENCE_PREFIX}${toFileName(name)}-`));
  writeFileSync(join(path, ".gitignore"), "*\n", { mode: 0o600 }); // E3
  return path;
}

/** Returns the mask of E2, for a text that is stored elsewhere. */
export async function readEvidenceMask(stateDir: string): Promise<TextMask> {
  const file = readClusterFile(stateDir);
  const tasks = await readAllTasks(stateDir, file.ok ? file.value.nodes : []);
  return createTextMask((await readConfidentialTexts(tasks)).texts);
}

async function readAllTasks(stateDir: string, nodes: ClusterFile["nodes"]) {
  return (await Promise.all(nodes.map((node) => readStoredTasks(stateDir, node)))).flat();
}

export function describeEvidence(saved: Result<string, string>): string {
  if (saved.ok) return `Logs, timeline and faults: ${saved.value}`;
  return `The logs could not be saved: ${saved.error}`;
}

async function fillDirectory(path: string, request: EvidenceRequest, file: ClusterFile) {
  const { stateDir, reason, faults } = request;
  const signal = AbortSignal.timeout(EVIDENCE_TIMEOUT_MS);
  const tasks = await readAllTasks(stateDir, file.nodes);
  const { texts, unmaskable } = await readConfidentialTexts(tasks);
  const directory = new EvidenceDirectory(path, createTextMask(texts), signal);
  directory.writeText("faults.txt", formatTimedLines(faults));

  const maskable = tasks.filter((task) => !unmaskable.includes(task));
  const [nodeLines = [], events = []] = await Promise.all([
    directory.attempt("nodes' logs", () => saveNodeLogs(directory, file)),
    saveFromLeader(directory, file, unmaskable),
    saveTaskLogs(directory, maskable, readStoredOutput),
    directory.attempt("recording", () => saveIncident(directory, stateDir)),
  ]);

  directory.writeText("timeline.txt", formatTimeline({ faults, events, nodeLines }));
  const states = tasks.map(({ id, name, record: { status } }) =>
    `  ${name}  ${id}  ${status.state}  ${status.error ?? ""}`.trimEnd(),
  );
  const missing = directory.missing.map((part) => `Missing: ${part}`);
  const lines = [
    "Tasks, as their nodes last knew them:",
    ...states,
    "",
    ...missing,
    "",
    reason,
    "",
  ];
  directory.writeText("summary.txt", lines.join("\n"));
}

async function saveNodeLogs(directory: EvidenceDirectory, { nodes }: ClusterFile) {
  const bytesMax = shareBytes(nodes.length);
  const lines: (readonly NodeLogLine[])[] = [];
  for (const { name, log } of nodes) {
    const tail = await readTail(log, bytesMax);
    if (tail === undefined) continue;
    const text = dropPartialLine(tail).bytes.toString();
    directory.writeText(`nodes/${toFileName(name)}.log`, text, bytesMax, tail.offset > 0);
    lines.push(readNodeLog(name, text));
  }
  return lines.flat();
}

/** Saves the logs that only the leader has or can mask, and returns its events. */
async function saveFromLeader(
  directory: EvidenceDirectory,
  { nodes }: ClusterFile,
  unmaskable: readonly NamedTask[],
) {
  const managers = nodes.filter(({ role }) => role === "manager");
  const api = new ApiClient(managers.map((node) => toSocketPath(node.api)));
  const found = await directory.attempt("the leader's events, and deleted tasks", () =>
    fetchLeaderEvidence(api, AbortSignal.timeout(LEADER_TIMEOUT_MS)),
  );
  if (found === undefined) {
    for (const { id, name } of unmaskable)
      directory.missing.push(`${name} ${id}: only a leader can mask its secrets`);
    return [];
  }

  const all = [...unmaskable, ...found.deletedTasks];
  const omitted = all.length - FETCHED_TASKS_MAX;
  if (omitted > 0) directory.missing.push(`the logs of ${omitted} more tasks that have ended`);
  const { signal } = directory;
  await saveTaskLogs(directory, all.slice(0, FETCHED_TASKS_MAX), (task, bytesMax) =>
    fetchMaskedOutput(api, task, { bytesMax, signal }),
  );
  return found.events;
}

async function saveTaskLogs<Task extends NamedTask>(
  directory: EvidenceDirectory,
  tasks: readonly Task[],
  read: (task: Task, bytesMax: number) => Promise<LogText>,
): Promise<void> {
  const bytesMax = shareBytes(tasks.length);
  const waiting = tasks.values();
  const work = async (): Promise<void> => {
    for (const task of waiting) {
      const log = await directory.attempt(`${task.name} ${task.id}`, () => read(task, bytesMax));
      const path = `tasks/${toFileName(task.name)}.${task.id}.log`;
      if (log !== undefined) directory.writeText(path, log.text, bytesMax, log.isCut);
    }
  };
  await Promise.all(Array.from({ length: LOGS_AT_ONCE }, work));
}

/** A frozen node holds up each request for one of its logs. */
const LOGS_AT_ONCE = 16;

async function saveIncident(directory: EvidenceDirectory, stateDir: string): Promise<void> {
  const incident = await collectIncidentRecording({ stateDir }, INCIDENT_LAST_MS);
  const content = await packIncident(incident);
  if (content.length > EVIDENCE_PART_BYTES_MAX) throw new Error("it is too large");
  directory.signal.throwIfAborted();
  directory.writeBytes("cluster.incident", content);
}

function shareBytes(files: number): number {
  return Math.min(EVIDENCE_FILE_BYTES_MAX, Math.floor(EVIDENCE_PART_BYTES_MAX / files));
}

class EvidenceDirectory {
  readonly missing: string[] = [];
  readonly signal: AbortSignal;
  readonly #path: string;
  readonly #mask: TextMask;
  readonly #timeIsUp: Promise<never>;

  constructor(path: string, mask: TextMask, signal: AbortSignal) {
    this.#path = path;
    this.#mask = mask;
    this.signal = signal;
    this.#timeIsUp = once(signal, "abort").then(() => Promise.reject(signal.reason));
    this.#timeIsUp.catch(() => undefined);
  }

  /** E1 */
  async attempt<T>(part: string, collect: () => Promise<T>): Promise<T | undefined> {
    try {
      this.signal.throwIfAborted();
      return await Promise.race([collect(), this.#timeIsUp]);
    } catch (error) {
      this.missing.push(`${part}: ${errorMessage(error).split("\n", 1)}`);
      return undefined;
    }
  }

  writeText(name: string, text: string, bytesMax = EVIDENCE_FILE_BYTES_MAX, isCut = false): void {
    this.writeBytes(name, keepLastLines(this.#mask(text), bytesMax, isCut)); // E2
  }

  writeBytes(name: string, content: string | Uint8Array): void {
    const path = join(this.#path, name);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, content, { mode: 0o600 });
  }
}
