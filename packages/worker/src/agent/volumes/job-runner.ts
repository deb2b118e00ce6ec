/**
 * Runs the jobs that the leader lists for this node (docs/internals/volumes.md). The end of a
 * session changes nothing: jobs run on, and locks stay.
 *
 * Invariants:
 *   J1. An ID runs once while it is listed, and its result is sent once in every session.
 *   J2. A job starts only after the cancelled jobs on its set or its volumes have ended.
 *   J3. A job starts only after the locks of its list have been written.
 *   J4. A lock outlasts the cancelled jobs that rely on it.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type {
  VolumeJob,
  VolumeJobOf,
  VolumeJobProgress,
  VolumeJobResult,
} from "@skein/common/model/volume-job";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import type { JobMessage } from "@skein/common/wire/volume-messages";

/** How many jobs of one queue run at once. With two, one large set does not delay all others. */
const JOBS_PER_QUEUE_MAX = 2;
/** The shortest interval between two progress messages of a job. */
const JOB_PROGRESS_MS = 500;
/** The pause after locks could not be written. */
const LOCK_RETRY_MS = 1000;

export type RunnableJob = Exclude<VolumeJob, { readonly kind: "receive" }>;
type Lock = VolumeJobOf<"lock">;

export interface JobListener {
  onProgress(progress: VolumeJobProgress): void;
  /** Called once, also after a cancellation. */
  onEnd(result: VolumeJobResult): void;
}

/** Does the work. It never calls back synchronously. */
export interface JobHost {
  /** Replaces all locks durably. */
  setLocks(jobs: readonly Lock[], done: (error: string | undefined) => void): void;
  setSources(jobs: readonly VolumeJobOf<"receive">[]): void;
  /** A `lock` ends when no process uses its volumes. */
  run(job: RunnableJob, listener: JobListener): { cancel(): void };
}

interface Entry {
  job: RunnableJob;
  run?: { cancel(): void };
  result?: VolumeJobResult;
  progress?: VolumeJobProgress;
  progressTimer?: Timer | undefined;
}

export class JobRunner {
  readonly #host: JobHost;
  readonly #clock: Clock;
  readonly #log: Log;
  /** In order of arrival. */
  readonly #listed = new Map<string, Entry>();
  /** Cancelled, but not yet ended. */
  readonly #ending = new Set<Entry>();
  #send: ((message: JobMessage) => void) | undefined;
  #isFirstList = false;
  /** The locks last passed to the host. */
  #locks: readonly Lock[] | undefined;
  #lockState: "written" | "writing" | "failed" | "due" = "due";
  #lockTimer: Timer | undefined;
  #isClosed = false;

  constructor(host: JobHost, deps: { readonly clock: Clock; readonly log: Log }) {
    this.#host = host;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  sessionBegan(send: (message: JobMessage) => void): void {
    this.#send = send;
    this.#isFirstList = true;
    send({ kind: "watch-volume-jobs" });
  }

  sessionEnded(): void {
    this.#send = undefined;
  }

  received(jobs: readonly VolumeJob[]): void {
    const ids = new Set(jobs.map(({ id }) => id));
    for (const [id, entry] of this.#listed) if (!ids.has(id)) this.#cancel(entry);
    for (const job of jobs) {
      if (job.kind === "receive") continue;
      const entry = this.#listed.get(job.id);
      if (entry === undefined) this.#listed.set(job.id, { job });
      else entry.job = job;
      if (entry !== undefined && this.#isFirstList) this.#report(entry); // J1
    }
    this.#isFirstList = false;
    this.#host.setSources(jobs.filter((job) => job.kind === "receive"));
    this.#advance();
  }

  /** Cancels all jobs. The locks stay. */
  close(): void {
    this.#isClosed = true;
    this.#lockTimer?.cancel();
    for (const entry of this.#listed.values()) this.#cancel(entry);
  }

  #cancel(entry: Entry): void {
    this.#listed.delete(entry.job.id);
    entry.progressTimer?.cancel();
    if (!isRunning(entry)) return;
    if (entry.job.kind !== "lock") this.#ending.add(entry);
    entry.run?.cancel();
  }

  #advance(): void {
    if (this.#isClosed) return;
    this.#writeLocks();
    if (this.#lockState === "writing") return; // J3
    for (const entry of this.#listed.values()) {
      if (entry.run === undefined && entry.result === undefined && this.#mayStart(entry.job)) {
        this.#start(entry);
      }
    }
  }

  #writeLocks(): void {
    if (this.#lockState === "writing") return;
    const listed = [...this.#listed.values()].flatMap(({ job }) =>
      job.kind === "lock" ? job : [],
    );
    const ending = [...this.#ending].map(({ job }) => job).filter(reliesOnLock);
    const kept = (this.#locks ?? []).filter(
      (lock) => !this.#listed.has(lock.id) && ending.some((job) => overlap(job, lock)), // J4
    );
    const locks = [...listed, ...kept];
    if (this.#lockState !== "due" && JSON.stringify(locks) === JSON.stringify(this.#locks)) return;
    this.#lockTimer?.cancel();
    this.#locks = locks;
    this.#lockState = "writing";
    this.#host.setLocks(locks, (error) => {
      this.#lockState = error === undefined ? "written" : "failed";
      if (error !== undefined && !this.#isClosed) this.#failLocks(locks, error);
      this.#advance();
    });
  }

  /** Other jobs go on, because a `discard` may be what frees the disk. */
  #failLocks(locks: readonly Lock[], cause: string): void {
    const error = `cannot write the locks of volumes: ${cause}`;
    this.#log.write("warn", "cannot write the locks of volumes", { error: cause });
    for (const entry of locks.flatMap(({ id }) => this.#listed.get(id) ?? [])) {
      if (entry.run === undefined && entry.result === undefined) this.#end(entry, { error });
    }
    this.#lockTimer = this.#clock.after(LOCK_RETRY_MS, () => {
      this.#lockState = "due";
      this.#advance();
    });
  }

  #mayStart(job: RunnableJob): boolean {
    if (job.kind === "lock") return true;
    if ((job.kind === "backup" || job.kind === "restore") && job.access === undefined) return false;
    if ([...this.#ending].some((other) => overlap(other.job, job))) return false; // J2
    const queue = getQueue(job);
    if (queue === undefined) return true;
    const running = [...this.#listed.values(), ...this.#ending].filter(isRunning);
    return running.filter((other) => getQueue(other.job) === queue).length < JOBS_PER_QUEUE_MAX;
  }

  #start(entry: Entry): void {
    entry.run = this.#host.run(entry.job, {
      onProgress: (progress) => this.#noteProgress(entry, progress),
      onEnd: (result) => {
        this.#ending.delete(entry);
        if (this.#listed.get(entry.job.id) === entry) this.#end(entry, result);
        this.#advance();
      },
    });
  }

  #end(entry: Entry, result: VolumeJobResult): void {
    const { error, warning, loss, writer, snapshot, ...rest } = result;
    entry.progressTimer?.cancel();
    // The leader closes a link on which a message does not decode.
    const texts = Object.fromEntries(
      Object.entries({ error, warning, loss, writer }).flatMap(([key, text]) =>
        text === undefined ? [] : [[key, shorten(text)]],
      ),
    );
    entry.result = { ...rest, ...(snapshot && { snapshot: roundCounts(snapshot) }), ...texts };
    if ((error ?? warning ?? loss) !== undefined) {
      const message = error === undefined ? "volume job found a fault" : "volume job failed";
      this.#log.write("warn", message, { job: entry.job.kind, set: entry.job.setId, ...texts });
    }
    this.#report(entry);
  }

  #noteProgress(entry: Entry, progress: VolumeJobProgress): void {
    if (this.#listed.get(entry.job.id) !== entry || entry.result !== undefined) return;
    entry.progress = progress;
    entry.progressTimer ??= this.#clock.after(JOB_PROGRESS_MS, () => {
      entry.progressTimer = undefined;
      this.#report(entry);
    });
  }

  #report({ job: { id }, result, progress }: Entry): void {
    if (result !== undefined) this.#send?.({ kind: "volume-job-result", id, result });
    else if (progress !== undefined) {
      this.#send?.({ kind: "volume-job-progress", id, progress: roundCounts(progress) });
    }
  }
}

function isRunning({ run, result }: Entry): boolean {
  return run !== undefined && result === undefined;
}

function reliesOnLock(job: RunnableJob): boolean {
  return job.kind === "install" || (job.kind === "capture" && job.mode === "final");
}

/** A job that a stopped service waits for has no queue. */
function getQueue(job: RunnableJob): string | undefined {
  if (job.kind === "lock" || job.kind === "seal" || reliesOnLock(job)) return undefined;
  return job.kind === "capture" ? job.mode : job.kind;
}

function overlap(a: RunnableJob, b: RunnableJob): boolean {
  if (a.setId === b.setId) return true;
  if (!("volumes" in a && "volumes" in b)) return false;
  return a.volumes.some(({ name }) => b.volumes.some((other) => other.name === name));
}

/** Keeps both ends, because the remedy comes last. */
function shorten(text: string): string {
  if (text.length <= SHORT_TEXT_MAX) return text;
  const half = SHORT_TEXT_MAX / 2 - 4;
  return `${text.slice(0, half)} ... ${text.slice(-half)}`.replaceAll(/\p{Surrogate}/gu, "");
}

/** Clocks and rates give fractions, and the wire has whole numbers. */
function roundCounts<Counts extends object>(counts: Counts): Counts {
  const round = (value: number) => (Number.isFinite(value) ? Math.max(0, Math.round(value)) : 0);
  const entries = Object.entries(counts)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => [key, typeof value === "number" ? round(value) : value]);
  // The keys are the same.
  return Object.fromEntries(entries) as Counts;
}
