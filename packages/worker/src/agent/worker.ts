/**
 * Connects the agent to its database, its links, the engine, the data plane and task logs. It uses
 * no Node.js API, so the simulator runs it unchanged.
 */

import { containerState } from "@skein/common/api/container";
import type { LeaderlessTask } from "@skein/common/api/machine-info";
import { must, unreachable } from "@skein/common/assert";
import { type EffectHost, type EffectTiming, StateMachineDriver } from "@skein/common/host/driver";
import type { TaskId } from "@skein/common/ids";
import type { Disk, DiskError } from "@skein/common/io/disk";
import type { LineMatcher } from "@skein/common/io/line-matcher";
import type { LinkAcceptor, LinkPath, Listener } from "@skein/common/io/network";
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { NodeDescription } from "@skein/common/model/node";
import { getListenHost } from "@skein/common/model/node-config";
import { isTerminal } from "@skein/common/model/task-state";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import type { LogRequest } from "@skein/common/wire/log-messages";
import { EchoReceiver } from "../dataplane/echo-receiver.ts";
import type {
  FramedReport,
  MessageFromDataPlane,
  MessageToDataPlane,
} from "../dataplane/protocol.ts";
import { GossipHost, type GossipHostDeps } from "../discovery/gossip-host.ts";
import { ManagerFinder } from "../discovery/manager-finder.ts";
import type { PathDirectory } from "../discovery/path-peers.ts";
import type { AdoptedTask, EngineEvent, RunSpec, TaskEngine } from "../engine/engine.ts";
import type { TaskWatchdog } from "../engine/guard/watchdog.ts";
import type { VolumeDisk } from "../engine/volumes/disk.ts";
import { LogServer } from "../logs/log-server.ts";
import { type LogReader, LogSession } from "../logs/log-session.ts";
import { LogTailer } from "../logs/log-tailer.ts";
import type { Agent } from "./agent.ts";
import { reportAgentMetrics } from "./agent-metrics.ts";
import { createRecordedAgent } from "./agent-recording.ts";
import { IngressState, type IngressStateDeps } from "./ingress-state.ts";
import { LeaderLinks, type LeaderLinksDeps } from "./leader-links.ts";
import { listLeaderlessTasks } from "./leaderless-tasks.ts";
import { LeasedEngine } from "./leased-engine.ts";
import { type ManagerTable, PeerGate } from "./peer-gate.ts";
import type { AgentEffect, AgentInput, AgentOptions } from "./protocol.ts";
import { filterRemovals, type RemovalFilterDeps } from "./removal-filter.ts";
import { type KeptFiles, type RestartGate, RestartHost } from "./restart-gate.ts";
import type { AgentTask } from "./task.ts";
import { openTaskDatabase, type TaskDatabase } from "./task-database.ts";
import type { TaskDefaults } from "./task-defaults.ts";
import type { TaskDatabaseEntry, TaskRecord } from "./task-record.ts";
import { type JobHost, JobRunner } from "./volumes/job-runner.ts";
import { VolumeReporter } from "./volumes/reporter.ts";
import { VolumeStartGuard } from "./volumes/start-guard.ts";
import { WriteGuard } from "./write-guard.ts";
import { WriteWatch, type WriteWatchDeps } from "./write-watch.ts";

/** The task database's journal is never compacted while it is smaller than this. */
const JOURNAL_REWRITE_BYTES = 1024 * 1024;

export interface DataPlaneChannel {
  post(message: MessageToDataPlane): void;
  onMessage(listener: (message: MessageFromDataPlane) => void): void;
  onFramed?(listener: (report: FramedReport) => void): void;
}

export interface WorkerDeps
  extends GossipHostDeps,
    LeaderLinksDeps,
    IngressStateDeps,
    WriteWatchDeps,
    RemovalFilterDeps {
  /** The node's state directory; the engine keeps its tasks in `tasks/` below it. */
  readonly disk: Disk;
  readonly engine: TaskEngine;
  /** Absent in a simulation without volumes. */
  readonly volumeDisk?: VolumeDisk;
  /** Absent: the node leaves the search of logs to the client. */
  readonly matcher?: LineMatcher;
  /** Absent: the node asks for no volume jobs. */
  readonly volumeJobs?: JobHost;
  /** The task will not start again, even without a leader. It may be called repeatedly. */
  readonly endedForGood?: (task: TaskRecord["assignment"]) => void;
  readonly watchdog: TaskWatchdog;
  readonly dataPlane: DataPlaneChannel;
  readonly describe: () => NodeDescription;
  readonly taskDefaults: TaskDefaults;
  /** The maximum number of tasks that start at the same time: one per available CPU. */
  readonly startsMax: number;
  /** False: only a leader starts tasks. */
  readonly restartsLocally?: boolean;
  /** Is asked before each start without a leader. The default asks the peers. */
  readonly restartGate?: RestartGate;
  /** Absent: a task with secrets or configs starts only under a leader. */
  readonly keptFiles?: KeptFiles;
  /** The disk has stopped taking writes, or takes them again. */
  readonly writesChanged?: (hasFault: boolean) => void;
  /** Receives the leader's notices about this node's role, root certificates and removed nodes. */
  readonly trusted?: (notice: CaUpdate) => void;
  /** The agent dials no manager before `openSession` is called. */
  readonly holdsSession?: boolean;
}

type LinkAcceptors = Partial<Record<LinkPath, LinkAcceptor>>;

export interface WorkerLeaveOptions {
  /** True: tasks run on, and the agent is back within `backWithinMs`. */
  readonly keepTasks: boolean;
  readonly backWithinMs: number;
  /** The machine shuts down. Without a leader, the next boot starts the stopped tasks again. */
  readonly machineStops?: boolean;
}

export interface WorkerInfo {
  readonly connected: boolean;
  readonly managers: readonly string[];
  readonly running: number;
  /** The number of exited tasks that the agent still holds. */
  readonly ended: number;
  readonly writeFault?: MachineFault;
}

/** Call `start` once. The worker then serves until `leave` completes or `close` is called. */
export class Worker implements EffectHost<AgentEffect, AgentInput> {
  readonly #deps: WorkerDeps;
  readonly #agent: Agent;
  readonly #driver: StateMachineDriver<AgentInput, AgentEffect>;
  readonly #links: LeaderLinks;
  readonly #engine: LeasedEngine;
  readonly volumeReporter: VolumeReporter | undefined;
  readonly #volumeJobs: JobRunner | undefined;
  readonly #volumeGuard: VolumeStartGuard;
  readonly #writes: WriteWatch;
  readonly #writeGuard = new WriteGuard(this, (event) => this.#fromEngine(event));
  readonly #restarts: RestartHost;
  readonly #gate: PeerGate;
  readonly #gossip: GossipHost;
  readonly finder: ManagerFinder;
  readonly tailer: LogTailer;
  readonly #logs: LogServer;
  readonly #watchers = new Set<(taskId: TaskId) => void>();
  readonly #ingress: IngressState;
  #database: TaskDatabase | undefined;
  #listener: Listener | undefined;
  #left: (() => void) | undefined;
  #hasLeft = false;
  /** The agent's latest dial, until `openSession` is called. */
  #heldDial: (() => void) | undefined;
  #firstIndex: number | undefined;
  /** The store's index at this process's first session. Earlier ones knew no later version. */
  readonly firstIndex = () => this.#firstIndex;
  /** True while the task database waits for disk space. */
  readonly cannotWrite = () => this.#database?.isFull() === true;
  /** Makes the health path answer 503. Returns how long to wait before `leave`. */
  readonly failHealthCheck = () => this.#ingress.failHealthCheck();

  constructor(deps: WorkerDeps) {
    this.#deps = deps;
    const { config, clock, disk, log, metrics } = deps;
    const wall = () => clock.wall();
    this.#ingress = new IngressState(deps);
    if (deps.holdsSession) this.#heldDial = () => undefined;
    const options: AgentOptions = {
      nodeId: config.nodeId,
      name: config.name,
      availability: config.availability,
      managers: config.managers,
      defaults: deps.taskDefaults,
      random: deps.random,
      wall,
      describe: () => this.#writes.addFault(deps.describe()),
      startsMax: deps.startsMax,
      restartsLocally: deps.restartsLocally ?? true,
    };
    const { agent, machine } = createRecordedAgent(options, deps.recording?.recorder);
    this.#agent = agent;
    this.#driver = new StateMachineDriver(machine, this, clock);
    this.#engine = new LeasedEngine(deps, agent, (request) => this.#links.requestLeases(request));
    this.volumeReporter = deps.volumeDisk && new VolumeReporter(deps.volumeDisk, clock);
    this.#volumeGuard = new VolumeStartGuard({
      agent,
      clock,
      disk: deps.volumeDisk,
      report: () => this.volumeReporter?.report(),
      deliver: (event) => this.#fromEngine(event),
    });
    this.#writes = new WriteWatch(deps, (fault) => this.#writesChanged(fault));
    const submit = (input: AgentInput): void => this.#submit(input);
    const filtered = filterRemovals(deps, config.managers);
    this.#gate = new PeerGate(filtered, {
      session: () => agent.info(),
      table: () => this.#gossip.newestRoutes(),
      withdraw: (taskId, reason) => this.#driver.submit({ kind: "withdrawn", taskId, reason }),
      learnt: (message) => this.#learnFromManager(message),
    });
    this.#restarts = new RestartHost({
      agent,
      gate: deps.restartGate ?? this.#gate,
      files: deps.keptFiles,
      checkVolumes: (assignment) => this.#volumeGuard.findMissingVolume(assignment),
      submit,
    });
    this.#volumeJobs = deps.volumeJobs && new JobRunner(deps.volumeJobs, deps);
    const volumes = { reporter: this.volumeReporter, jobs: this.#volumeJobs };
    this.#links = new LeaderLinks(filtered, submit, this.#engine, volumes);
    this.#gossip = new GossipHost(deps, {
      declaredDead: (nodeId, evidence) => submit({ kind: "verdict", nodeId, evidence }),
      routes: (table) => this.#ingress.serve(table),
      hosts: (hosts) => deps.dataPlane.post({ kind: "hosts", hosts }),
      isConnected: () => this.#agent.info().connected,
    });
    this.finder = new ManagerFinder(deps, () => agent.info(), this.#gossip);
    this.tailer = new LogTailer({ disk, clock, log });
    const { matcher } = deps;
    this.#logs = new LogServer({ disk, clock, log, metrics, wall, matcher, tailer: this.tailer });
  }

  /** `extraPaths` are those that only the real process serves, such as `/node`. */
  start(done: (error: string | undefined) => void, extraPaths: LinkAcceptors = {}): void {
    const { dataPlane } = this.#deps;
    dataPlane.onMessage((message) => this.#fromDataPlane(message));
    dataPlane.onFramed?.((report) => this.#gossip.onFramed(report));
    this.#engine.onEvent((event) => this.#volumeGuard.handle(event));
    const wrote = (error: DiskError | undefined): void => this.#writes.record(error);
    const deps = { ...this.#deps, rewriteBytes: JOURNAL_REWRITE_BYTES, wrote };
    openTaskDatabase(deps, (error, database) => {
      if (database === undefined) return done(error);
      this.#database = database;
      this.#engine.adopt((found) => {
        this.#restore(database, found);
        this.#writes.start();
        this.#listen(extraPaths, done);
      });
    });
  }

  openSession(): void {
    const dial = this.#heldDial;
    this.#heldDial = undefined;
    if (!this.#hasLeft) dial?.();
  }

  /** Begins a planned shutdown and calls `left` when it is complete (shutdown.ts). */
  leave(options: WorkerLeaveOptions, left: () => void): void {
    if (!options.keepTasks) this.#gossip.leave();
    if (this.#hasLeft) return left();
    this.#left = left;
    this.#driver.submit({ kind: "leave", ...options });
  }

  info(): WorkerInfo {
    const { connected, managers } = this.#agent.info();
    const count = (state: string): number =>
      this.#agent.tasks().filter((task) => containerState(task.status()) === state).length;
    // Most callers want only the session, so the tasks are counted on demand.
    return {
      connected,
      managers,
      ...(this.#writes.fault && { writeFault: this.#writes.fault }),
      get running() {
        return count("running");
      },
      get ended() {
        return count("exited");
      },
    };
  }

  /** All tasks that the agent holds, running or ended, in order of id. */
  tasks(): readonly AgentTask[] {
    return this.#agent.tasks();
  }

  task(taskId: TaskId): AgentTask | undefined {
    return this.#agent.task(taskId);
  }

  /** The node's last assignments. Undefined while it has a leader. */
  leaderlessTasks(): readonly LeaderlessTask[] | undefined {
    return listLeaderlessTasks(this.#agent, this.#gate.withdrawn);
  }

  /** This agent starts no more tasks by itself. The next one does. */
  suspendRestarts(reason: string): void {
    this.#restarts.suspend(reason);
  }

  /** Calls `listener` after a task may have changed. */
  watchTasks(listener: (taskId: TaskId) => void): { cancel(): void } {
    this.#watchers.add(listener);
    return { cancel: () => this.#watchers.delete(listener) };
  }

  /** The output of this node's tasks, until it is complete or closed. */
  readLogs(request: LogRequest, reader: LogReader): { close(): void } {
    const { disk, clock } = this.#deps;
    const deps = { disk, clock, wall: () => clock.wall(), tailer: this.tailer };
    const session = new LogSession(deps, request, reader);
    session.start();
    return session;
  }

  /** Sends a message to the data plane as the agent does, so that gossip sees it too. */
  postToDataPlane(message: MessageToDataPlane): void {
    if (!this.#gossip.onAgentMessage(message)) this.#deps.dataPlane.post(message);
  }

  get pathDirectory(): PathDirectory {
    return this.#gossip;
  }

  /** What this node's gossip member knows: `GET /skein/v1/gossip`. */
  gossip(): object {
    return this.#gossip.status();
  }

  /** Starts a new session, as a new certificate requires. */
  reconnect(): void {
    this.#driver.submit({ kind: "reconnect" });
  }

  /** Stops all tasks for good, because the node was removed. */
  removed(): void {
    if (!this.#hasLeft) this.#driver.submit({ kind: "removed" });
  }

  /** Tells the leader what `describe` returns now. */
  descriptionChanged(): void {
    this.#driver.submit({ kind: "described" });
  }

  /** Sets gauges: called before metrics are read. */
  report(): void {
    const { metrics } = this.#deps;
    reportAgentMetrics(this.#agent, metrics);
    this.#gossip.report();
    metrics.gauge("skein_worker_log_requests", this.#logs.count());
    const { inputs, held, unsaved } = this.#driver.depths();
    metrics.gauge("skein_worker_queue_depth", inputs + held + unsaved);
    metrics.gauge("skein_task_database_bytes", this.#database?.sizes().journal ?? 0);
  }

  /** Releases all resources at once. Tasks keep running. */
  close(): void {
    this.#driver.close();
    this.#engine.close();
    this.#volumeGuard.close();
    this.#writes.close();
    this.#volumeJobs?.close();
    this.#gate.close();
    this.#gossip.close();
    this.finder.search.close();
    this.tailer.close();
    this.#logs.close();
    this.#links.closeAll("worker is shutting down");
    this.#listener?.close();
    this.#database?.close(() => undefined);
  }

  timing(effect: AgentEffect): EffectTiming {
    switch (effect.kind) {
      case "save":
        return "persist";
      // These run in order, after their task's record is durable. `left` comes last.
      case "prepare":
      case "start":
      case "stop":
      case "remove":
      case "left":
        return "after-durable";
      default:
        return "now";
    }
  }

  persist(batch: readonly AgentEffect[], done: (error: string | undefined) => void): void {
    const entries: TaskDatabaseEntry[] = [];
    for (const effect of batch) if (effect.kind === "save") entries.push(effect.entry);
    const began = this.#deps.clock.now();
    must(this.#database, "the task database").append(entries, () => {
      const tookMs = this.#deps.clock.now() - began;
      this.#deps.metrics.observeMs("skein_task_database_append_seconds", tookMs);
      for (const entry of entries) if (entry.kind === "task") this.#noteFinalEnd(entry.record);
      done(undefined);
    });
    for (const entry of entries) this.#noteEnd(entry);
    this.#restarts.prune();
  }

  perform(effect: AgentEffect): void {
    const { log, metrics } = this.#deps;
    switch (effect.kind) {
      case "dial":
        return this.#dial(effect);
      case "send":
        return this.#links.send(effect.link, this.#restarts.addFileRequests(effect.message));
      case "close":
        return this.#links.close(effect.link, effect.reason);
      case "prepare":
        this.tailer.expect(effect.spec.taskId);
        this.#taskChanged(effect.spec.taskId);
        return this.#prepare(effect.spec);
      case "start":
        return this.#writeGuard.admit(effect.taskId, () => {
          if (this.#volumeGuard.checkVolumes(effect.taskId)) this.#engine.start(effect.taskId);
        });
      case "check":
        return this.#engine.check(effect.spec);
      case "stop":
        return this.#engine.stop(effect.taskId, effect.graceMs);
      case "remove":
        this.tailer.finish(effect.taskId);
        this.#taskChanged(effect.taskId);
        return this.#writeGuard.whenWritable(() => this.#engine.remove(effect.taskId));
      case "ask-gate":
        return this.#restarts.ask(effect.requests);
      case "restarted":
        return this.#noteRestart(effect);
      case "data-plane":
        return this.postToDataPlane(effect.message);
      case "learnt":
        this.#ingress.leaderTableArrived();
        return this.#gossip.applyLeaderTable(effect.message);
      case "note":
        return log.write(effect.level, effect.message, effect.fields);
      case "count":
        return metrics.count(effect.name);
      case "trust":
        this.#ingress.onTrustNotice(effect.notice);
        return this.#deps.trusted?.(effect.notice);
      case "left":
        this.#hasLeft = true;
        this.finder.search.close();
        if (this.#left !== undefined) return this.#left();
        // A node that leaves unasked was removed. Its process lives on, but serves nothing.
        this.#ingress.nodeRemoved();
        return this.#restarts.end();
      case "save":
        return undefined; // Handled by `persist`.
      default:
        return unreachable(effect);
    }
  }

  #prepare(spec: RunSpec): void {
    this.#writeGuard.admit(spec.taskId, () =>
      this.#volumeGuard.whenUsable(spec.taskId, () => this.#engine.prepare(spec)),
    );
  }

  /** The leader learns of the fault first, so that it places given-up tasks elsewhere. */
  #writesChanged(fault: MachineFault | undefined): void {
    this.#deps.log.write(fault ? "error" : "info", fault?.problem ?? "its disk takes writes again");
    this.#deps.writesChanged?.(fault !== undefined);
    this.descriptionChanged();
    this.#writeGuard.setFault(fault);
    if (fault !== undefined) this.#database?.stopWaiting();
  }

  #dial(effect: Extract<AgentEffect, { readonly kind: "dial" }>): void {
    const { link, address, handshakeTimeoutMs } = effect;
    if (this.#heldDial !== undefined) this.#heldDial = () => this.#dial(effect);
    else this.#links.dial(link, this.finder.takeAddress(address), handshakeTimeoutMs);
  }

  #learnFromManager(message: ManagerTable): void {
    if (message.kind === "routes") this.#gossip.applyManagerTable(message);
    else this.postToDataPlane(message);
  }

  #submit(input: AgentInput): void {
    this.#driver.submit(input);
    if (input.kind === "received" && input.message.kind === "welcome") {
      this.#firstIndex ??= input.message.index;
      this.#gate.sessionBegan();
      this.finder.sessionBegan();
    }
    if (input.kind === "received" && input.message.kind === "file")
      this.#restarts.keep([input.message]);
  }

  #noteRestart(effect: Extract<AgentEffect, { readonly kind: "restarted" }>): void {
    const { kind: _, ...fields } = effect;
    this.#deps.log.write("warn", "restarting a task without a leader", fields);
    this.#deps.metrics.count("skein_agent_local_restarts_total");
  }

  #restore(database: TaskDatabase, found: readonly AdoptedTask[]): void {
    for (const task of found) {
      this.tailer.track(task.taskId, true);
      if (task.state === "exited") this.tailer.finish(task.taskId);
    }
    const contents = database.contents();
    for (const record of contents.records) this.#noteFinalEnd(record);
    const assignments = new Map(
      contents.records.map((one) => [one.assignment.taskId, one.assignment]),
    );
    const withVolumes = found.map((task) =>
      task.state === "running"
        ? { ...task, ...this.#volumeGuard.listCopies(assignments.get(task.taskId)) }
        : task,
    );
    this.#driver.submit({ kind: "restore", ...contents, found: withVolumes });
    this.#restarts.prune();
    this.#gossip.start();
    this.finder.search.start();
    const running = new Set(found.flatMap((one) => (one.state === "running" ? one.taskId : [])));
    this.#gate.start(contents.records.filter(({ assignment }) => running.has(assignment.taskId)));
  }

  #listen(extraPaths: LinkAcceptors, done: (error: string | undefined) => void): void {
    const { config, network } = this.#deps;
    const address = `${getListenHost(config)}:${config.controlPort}`;
    const accept = {
      "/logs": this.#logs.accept,
      "/ping": this.finder.search.withHints(() => new EchoReceiver()),
      "/gossip": this.#gossip.accept,
      ...extraPaths,
    };
    this.#listener = network.listen(address, accept, (error) =>
      done(error === undefined ? undefined : `Cannot listen on ${address}: ${error}`),
    );
  }

  #fromEngine(event: EngineEvent): void {
    if (event.kind === "started") this.tailer.track(event.taskId, false);
    if (event.kind === "exited" || event.kind === "rejected") this.tailer.finish(event.taskId);
    this.#driver.submit({ kind: "engine", event });
    this.#taskChanged(event.taskId);
  }

  #taskChanged(taskId: TaskId): void {
    for (const watcher of this.#watchers) watcher(taskId);
  }

  /** A task that ends without having started has no output to wait for. */
  #noteEnd(entry: TaskDatabaseEntry): void {
    if (entry.kind !== "task" || !isTerminal(entry.record.status.state)) return;
    this.tailer.finish(entry.record.assignment.taskId);
  }

  #noteFinalEnd({ assignment, status }: TaskRecord): void {
    const isWithdrawn = assignment.desired === "shutdown" || assignment.desired === "remove";
    if (isWithdrawn && isTerminal(status.state))
      this.#writeGuard.whenWritable(() => this.#deps.endedForGood?.(assignment));
  }

  #fromDataPlane(message: MessageFromDataPlane): void {
    this.#gossip.onDataPlaneReport(message);
    switch (message.kind) {
      case "listening":
      case "unlistened":
      case "listen-failed":
        return this.#ingress.onPortReport(message);
      case "refused":
        return undefined; // The relay forwards it.
      case "withdrawn":
      case "cut-applied":
        return undefined; // The launcher gets it.
      case "site-answer":
        return undefined; // The worker's API gets it.
      case "fault":
        return undefined; // It reaches the leader in the node's description.
      default:
        return this.#driver.submit({ kind: "data-plane", message });
    }
  }
}
