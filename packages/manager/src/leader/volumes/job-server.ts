/**
 * Sends each node its volume jobs, and turns their results into commands
 * (docs/internals/volumes.md). It lives for one term. Its messages bypass the dispatcher, so no
 * credential is recorded.
 *
 * Invariant L1: the first list on a link follows a linearizable read that began after the node
 * asked. So no list is older than one that the node got before, from any leader.
 */
import type { NodeId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type {
  RepositoryAccess,
  VolumeJob,
  VolumeJobProgress,
  VolumeJobResult,
} from "@skein/common/model/volume-job";
import { fail, type Result } from "@skein/common/result";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import type { JobList, JobMessage } from "@skein/common/wire/volume-messages";
import type { AccessResolver, OffsiteJob } from "../../replication/dependencies.ts";
import { ReadTracker } from "../../store/read-tracker.ts";
import type { RowChange } from "../../store/view.ts";
import type { VolumeServerDeps } from "./server.ts";
import { listNodeJobs } from "./sets/jobs.ts";
import { planJobResult } from "./sets/results.ts";

/** The pause after a read or a write that failed. */
const JOB_RETRY_MS = 200;
/** A job fails if its repository is not ready by then. Many may be created at once. */
const ACCESS_TIMEOUT_MS = 600_000;

export interface JobServerDeps extends VolumeServerDeps {
  readonly clock: Clock;
  readonly resolveAccess?: AccessResolver | undefined;
}

export interface RunningJob {
  readonly nodeId: NodeId;
  /** Without `access`. */
  readonly job: VolumeJob;
  readonly progress: VolumeJobProgress;
}

interface Entry {
  job: VolumeJob;
  access?: RepositoryAccess;
  accessTimer?: Timer | undefined;
  progress?: VolumeJobProgress;
  /** Not yet stored. */
  result?: VolumeJobResult | undefined;
  isProposing?: boolean;
}

interface Watcher {
  readonly nodeId: NodeId;
  readonly send: (list: JobList) => void;
  readonly entries: Map<string, Entry>;
  read: "due" | "begun" | "done";
  /** The last list, as JSON. */
  sent?: string;
}

export class JobServer {
  readonly #deps: JobServerDeps;
  readonly #reads: ReadTracker;
  /** By connection. */
  readonly #watchers = new Map<number, Watcher>();
  readonly #timers = new Map<number, Timer>();

  constructor(deps: JobServerDeps) {
    this.#deps = deps;
    this.#reads = new ReadTracker(deps.view);
  }

  /** A node's id comes from its certificate, so it reports only on its own jobs. */
  received(connection: number, from: Pick<Watcher, "nodeId" | "send">, message: JobMessage): void {
    if (message.kind === "watch-volume-jobs") {
      if (this.#watchers.has(connection)) return;
      const watcher: Watcher = { entries: new Map(), read: "due", ...from };
      this.#watchers.set(connection, watcher);
      this.#serve(watcher);
      return;
    }
    const entry = this.#watchers.get(connection)?.entries.get(message.id);
    if (entry === undefined) return;
    if (message.kind === "volume-job-progress") entry.progress = message.progress;
    else {
      entry.result = message.result;
      this.#serveAfter(0);
    }
  }

  changed(changes: readonly RowChange[]): void {
    if (this.#watchers.size > 0 && this.#reads.isAffectedBy(changes)) this.#serveAfter(0);
  }

  listProgress(setId: string): readonly RunningJob[] {
    return [...this.#watchers.values()].flatMap(({ nodeId, entries }) =>
      [...entries.values()].flatMap(({ job, progress }) =>
        job.setId === setId && progress !== undefined ? { nodeId, job, progress } : [],
      ),
    );
  }

  linkClosed(connection: number): void {
    const watcher = this.#watchers.get(connection);
    this.#watchers.delete(connection);
    for (const { accessTimer } of watcher?.entries.values() ?? []) accessTimer?.cancel();
  }

  close(): void {
    for (const connection of this.#watchers.keys()) this.linkClosed(connection);
    for (const timer of this.#timers.values()) timer.cancel();
  }

  #serveAfter(delayMs: number): void {
    if (this.#watchers.size === 0 || this.#timers.has(delayMs)) return;
    const timer = this.#deps.clock.after(delayMs, () => {
      this.#timers.delete(delayMs);
      for (const watcher of this.#watchers.values()) this.#serve(watcher);
    });
    this.#timers.set(delayMs, timer);
  }

  #serve(watcher: Watcher): void {
    if (watcher.read === "done") {
      this.#update(watcher);
      this.#send(watcher);
      for (const entry of watcher.entries.values()) this.#store(watcher.nodeId, entry);
    } else if (watcher.read === "due") {
      watcher.read = "begun";
      this.#deps.linearize(({ ok }) => {
        watcher.read = ok ? "done" : "due"; // L1
        this.#serveAfter(ok ? 0 : JOB_RETRY_MS);
      });
    }
  }

  #update({ nodeId, entries }: Watcher): void {
    const jobs = listNodeJobs(this.#reads.view, nodeId);
    const ids = new Set(jobs.map(({ id }) => id));
    for (const [id, { accessTimer }] of entries) {
      if (ids.has(id)) continue;
      accessTimer?.cancel();
      entries.delete(id);
    }
    for (const job of jobs) {
      const entry = entries.get(job.id) ?? { job };
      entry.job = job;
      if (entries.has(job.id)) continue;
      entries.set(job.id, entry);
      if (job.kind === "backup" || job.kind === "restore") this.#resolve(entry, job);
    }
  }

  /** A job is listed before it has access, or a new leader would cancel a running backup. */
  #send(watcher: Watcher): void {
    const jobs = [...watcher.entries.values()].map(({ job, access }) =>
      access === undefined ? job : { access, ...job },
    );
    const text = JSON.stringify(jobs);
    if (text !== watcher.sent) watcher.send({ kind: "volume-jobs", jobs });
    watcher.sent = text;
  }

  #resolve(entry: Entry, job: OffsiteJob): void {
    const { clock, resolveAccess } = this.#deps;
    const done = (access: Result<RepositoryAccess, string>): void => {
      if (entry.accessTimer === undefined) return;
      entry.accessTimer.cancel();
      entry.accessTimer = undefined;
      if (access.ok) entry.access = access.value;
      else entry.result ??= { error: access.error.slice(0, SHORT_TEXT_MAX) };
      this.#serveAfter(0);
    };
    const late = "the leader could not prepare the repository in time. Check the destination.";
    entry.accessTimer = clock.after(ACCESS_TIMEOUT_MS, () => done(fail(late)));
    if (resolveAccess === undefined) done(fail("this leader cannot reach off-site backups"));
    else resolveAccess(job, done);
  }

  #store(nodeId: NodeId, entry: Entry): void {
    const { view, clock } = this.#deps;
    const { job, result, isProposing } = entry;
    if (result === undefined || isProposing) return;
    const command = planJobResult(view, nodeId, { jobId: job.id, result }, clock.wall());
    if (command === undefined) {
      entry.result = undefined;
      return;
    }
    entry.isProposing = true;
    this.#deps.propose(command, ({ ok }) => {
      entry.isProposing = false;
      if (ok) entry.result = undefined;
      else this.#serveAfter(JOB_RETRY_MS);
    });
  }
}
