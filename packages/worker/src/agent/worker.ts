/**
 * Connects the agent to its database, its links, the engine, the data plane and task logs. It uses
 * no Node.js API, so the simulator runs it unchanged.
 */

import { containerState } from "@skein/common/api/container";
import type { LeaderlessTask } from "@skein/common/api/machine-info";
import { must, unreachable } from "@skein/common/assert";
import { type EffectHost, type EffectTiming, StateMachineDriver } from "@skein/common/host/driver";
import type { TaskId } from "@skein/common/ids";
import type { Disk } from "@skein/common/io/disk";
import type {
  Link,
  LinkAcceptor,
  LinkPath,
  LinkReceiver,
  Listener,
} from "@skein/common/io/network";
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import type { NodeDescription } from "@skein/common/model/node";
import { getListenHost } from "@skein/common/model/node-config";
import type { PublishAddresses } from "@skein/common/model/publish-addresses";
import { isTerminal, TASK_STATES, type TaskState } from "@skein/common/model/task-state";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import type { LogRequest } from "@skein/common/wire/log-messages";
import type {
  FramedReport,
  LimitReport,
  MessageFromDataPlane,
  MessageToDataPlane,
  ServedTable,
} from "../dataplane/protocol.ts";
import { GossipHost, type GossipHostDeps } from "../discovery/gossip-host.ts";
import type { AdoptedTask, EngineEvent, TaskEngine } from "../engine/engine.ts";
import type { TaskWatchdog } from "../engine/guard/watchdog.ts";
import type { VolumeDisk } from "../engine/volumes/disk.ts";
import { LogServer } from "../logs/log-server.ts";
import { type LogReader, LogSession } from "../logs/log-session.ts";
import { LogTailer } from "../logs/log-tailer.ts";
import type { Agent } from "./agent.ts";
import { createRecordedAgent } from "./agent-recording.ts";
import { IngressState } from "./ingress-state.ts";
import { LeaderLinks, type LeaderLinksDeps } from "./leader-links.ts";
import { listLeaderlessTasks } from "./leaderless-tasks.ts";
import { LeasedEngine } from "./leased-engine.ts";
import { type ManagerTable, PeerGate } from "./peer-gate.ts";
import type { AgentEffect, AgentInput, AgentOptions, WaitingTask } from "./protocol.ts";
import { type KeptFiles, type RestartGate, RestartHost } from "./restart-gate.ts";
import type { AgentTask } from "./task.ts";
import { openTaskDatabase, type TaskDatabase } from "./task-database.ts";
import type { TaskDefaults } from "./task-defaults.ts";
import type { TaskDatabaseEntry } from "./task-record.ts";
import { type JobHost, JobRunner } from "./volumes/job-runner.ts";
import { VolumeReporter } from "./volumes/reporter.ts";
import { VolumeStartGuard } from "./volumes/start-guard.ts";

/** The task database's journal is never compacted while it is smaller than this. */
const JOURNAL_REWRITE_BYTES = 1024 * 1024;

export interface DataPlaneChannel {
  post(message: MessageToDataPlane): void;
  onMessage(listener: (message: MessageFromDataPlane) => void): void;
  onFramed?(listener: (report: FramedReport) => void): void;
}

export interface WorkerDeps extends GossipHostDeps, LeaderLinksDeps {
  /** The node's state directory; the engine keeps its tasks in `tasks/` below it. */
  readonly disk: Disk;
  readonly engine: TaskEngine;
  /** Absent in a simulation without volumes. */
  readonly volumeDisk?: VolumeDisk;
  /** Absent: the node asks for no volume jobs. */
  readonly volumeJobs?: JobHost;
  readonly watchdog: TaskWatchdog;
  readonly dataPlane: DataPlaneChannel;
  readonly describe: () => NodeDescription;
  readonly taskDefaults: TaskDefaults;
  /** The maximum number of tasks that start at the same time: one per available CPU. */
  readonly startsMax: number;
  /** False: only a leader starts tasks, as up to 0.5.0. */
  readonly restartsLocally?: boolean;
  /** Is asked before each start without a leader. The default asks the peers. */
  readonly restartGate?: RestartGate;
  /** Absent: a task with secrets or configs starts only under a leader. */
  readonly keptFiles?: KeptFiles;
  /** The task database failed: the process must end; the tasks run on. */
  readonly fatal: (reason: string) => void;
  /** Receives the leader's notices about this node's role, root certificates and removed nodes. */
  readonly trusted?: (notice: CaUpdate) => void;
  /** The cluster's settings as last received. */
  readonly ingress?: IngressSettings | undefined;
  /** The published ports this node serves have changed. */
  readonly published: (ports: readonly number[]) => void;
  readonly limitReported?: (report: LimitReport) => void;
  /** Absent in a simulation. */
  readonly images?: { readonly sendLayer: LinkAcceptor };
  /** Paths that only the real process serves, such as `/node`. */
  readonly extraPaths?: Partial<Record<LinkPath, LinkAcceptor>>;
}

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
}

/** Call `start` once. The worker then serves until `leave` completes or `close` is called. */
export interface Worker {
  readonly tailer: Pick<LogTailer, "marks">;
  readonly volumeReporter: Pick<VolumeReporter, "report" | "findUnused"> | undefined;
  start(done: (error: string | undefined) => void): void;
  /** Begins a planned shutdown and calls `left` when it is complete (shutdown.ts). */
  leave(options: WorkerLeaveOptions, left: () => void): void;
  /** Makes the health path answer 503. Returns how long to wait before `leave`. */
  failHealthCheck(): number;
  info(): WorkerInfo;
  /** True while the task database waits for disk space. */
  cannotWrite(): boolean;
  /** All tasks that the agent holds, running or ended, in order of id. */
  tasks(): readonly AgentTask[];
  task(taskId: TaskId): AgentTask | undefined;
  /** The tasks that would run if the node had a leader, and why each waits. */
  waitingTasks(): readonly WaitingTask[];
  /** The node's last assignments. Undefined while it has a leader. */
  leaderlessTasks(): readonly LeaderlessTask[] | undefined;
  /** Stops a task for good, because a peer knows that it is no longer wanted. */
  withdraw(taskId: TaskId, reason: string): void;
  /** This agent starts no more tasks by itself. The next one does. */
  suspendRestarts(reason: string): void;
  /** Calls `listener` after a task may have changed. */
  watchTasks(listener: (taskId: TaskId) => void): { cancel(): void };
  /** The output of this node's tasks, until it is complete or closed. */
  readLogs(request: LogRequest, reader: LogReader): { close(): void };
  /** Sends a message to the data plane as the agent does, so that gossip sees it too. */
  postToDataPlane(message: MessageToDataPlane): void;
  /** What this node's gossip member knows: `GET /skein/v1/gossip`. */
  gossip(): object;
  /**
   * A new certificate (`isNewCertificate`) starts a new session. New roots are reported to the
   * leader.
   */
  identityChanged(isNewCertificate: boolean): void;
  /** Sets gauges: called before metrics are read. */
  report(): void;
  /** Releases all resources at once. Tasks keep running. */
  close(): void;
}

export function createWorker(deps: WorkerDeps): Worker {
  return new WorkerHost(deps);
}

class WorkerHost implements Worker, EffectHost<AgentEffect, AgentInput> {
  readonly #deps: WorkerDeps;
  readonly #agent: Agent;
  readonly #driver: StateMachineDriver<AgentInput, AgentEffect>;
  readonly #links: LeaderLinks;
  readonly #engine: LeasedEngine;
  readonly volumeReporter: VolumeReporter | undefined;
  readonly #volumeJobs: JobRunner | undefined;
  readonly #volumeGuard: VolumeStartGuard;
  readonly #restarts: RestartHost;
  readonly #gate: PeerGate;
  readonly #gossip: GossipHost;
  readonly tailer: LogTailer;
  readonly #logs: LogServer;
  readonly #published = new Set<number>();
  readonly #watchers = new Set<(taskId: TaskId) => void>();
  readonly #ingress: IngressState;
  #table: ServedTable | undefined;
  #publishAddresses: PublishAddresses | undefined;
  #database: TaskDatabase | undefined;
  #listener: Listener | undefined;
  #left: (() => void) | undefined;
  #hasLeft = false;
  readonly cannotWrite = () => this.#database?.isBehind() === true;
  readonly failHealthCheck = () => this.#ingress.failHealthCheck();

  constructor(deps: WorkerDeps) {
    this.#deps = deps;
    const { config, clock, disk, log, metrics } = deps;
    this.#publishAddresses = config.publishAddresses;
    this.#ingress = new IngressState(deps.ingress, () => this.#table && this.#serve(this.#table));
    const options: AgentOptions = {
      nodeId: config.nodeId,
      name: config.name,
      availability: config.availability,
      managers: config.managers,
      defaults: deps.taskDefaults,
      random: deps.random,
      wall: () => clock.wall(),
      describe: deps.describe,
      startsMax: deps.startsMax,
      restartsLocally: deps.restartsLocally ?? true,
    };
    const { agent, machine } = createRecordedAgent(options, deps.recording?.recorder);
    this.#agent = agent;
    this.#driver = new StateMachineDriver(machine, this, clock);
    this.#engine = new LeasedEngine(deps, this.#agent, (request) =>
      this.#links.requestLeases(request),
    );
    this.volumeReporter = deps.volumeDisk && new VolumeReporter(deps.volumeDisk, clock);
    this.#volumeGuard = new VolumeStartGuard({
      agent,
      clock,
      disk: deps.volumeDisk,
      report: () => this.volumeReporter?.report(),
      deliver: (event) => this.#fromEngine(event),
    });
    const submit = (input: AgentInput): void => this.#submit(input);
    this.#gate = new PeerGate(deps, {
      session: () => agent.info(),
      table: () => this.#gossip.newestRoutes(),
      withdraw: (taskId, reason) => this.withdraw(taskId, reason),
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
    this.#links = new LeaderLinks(deps, submit, this.#engine, volumes);
    this.#gossip = new GossipHost(deps, {
      declaredDead: (nodeId, evidence) =>
        this.#driver.submit({ kind: "verdict", nodeId, evidence }),
      routes: (table) => this.#serve(table),
      hosts: (hosts) => deps.dataPlane.post({ kind: "hosts", hosts }),
      isConnected: () => this.#agent.info().connected,
    });
    this.tailer = new LogTailer({ disk, clock, log });
    const wall = (): number => clock.wall();
    this.#logs = new LogServer({ disk, clock, log, metrics, wall, tailer: this.tailer });
  }

  start(done: (error: string | undefined) => void): void {
    const { dataPlane } = this.#deps;
    dataPlane.onMessage((message) => this.#fromDataPlane(message));
    dataPlane.onFramed?.((report) => this.#gossip.onFramed(report));
    this.#engine.onEvent((event) => this.#volumeGuard.handle(event));
    const deps = { ...this.#deps, rewriteBytes: JOURNAL_REWRITE_BYTES };
    openTaskDatabase(deps, (error, database) => {
      if (database === undefined) return done(error);
      this.#database = database;
      this.#engine.adopt((found) => this.#restore(database, found, done));
    });
  }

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
      get running() {
        return count("running");
      },
      get ended() {
        return count("exited");
      },
    };
  }

  tasks(): readonly AgentTask[] {
    return this.#agent.tasks();
  }

  task(taskId: TaskId): AgentTask | undefined {
    return this.#agent.task(taskId);
  }

  waitingTasks(): readonly WaitingTask[] {
    return this.#agent.waitingTasks();
  }

  leaderlessTasks(): readonly LeaderlessTask[] | undefined {
    return listLeaderlessTasks(this.#agent, this.#gate.withdrawn);
  }

  suspendRestarts(reason: string): void {
    this.#restarts.suspend(reason);
  }

  withdraw(taskId: TaskId, reason: string): void {
    this.#driver.submit({ kind: "withdrawn", taskId, reason });
  }

  watchTasks(listener: (taskId: TaskId) => void): { cancel(): void } {
    this.#watchers.add(listener);
    return { cancel: () => this.#watchers.delete(listener) };
  }

  readLogs(request: LogRequest, reader: LogReader): { close(): void } {
    const { disk, clock } = this.#deps;
    const deps = { disk, clock, wall: () => clock.wall(), tailer: this.tailer };
    const session = new LogSession(deps, request, reader);
    session.start();
    return session;
  }

  postToDataPlane(message: MessageToDataPlane): void {
    if (!this.#gossip.onAgentMessage(message)) this.#deps.dataPlane.post(message);
  }

  gossip(): object {
    return this.#gossip.status();
  }

  identityChanged(isNewCertificate: boolean): void {
    this.#driver.submit({ kind: isNewCertificate ? "reconnect" : "described" });
  }

  report(): void {
    const { metrics } = this.#deps;
    const counts = new Map<TaskState, number>();
    for (const task of this.#agent.tasks()) {
      const { state } = task.status();
      counts.set(state, (counts.get(state) ?? 0) + 1);
    }
    for (const state of AGENT_STATES) {
      metrics.gauge("skein_worker_tasks", counts.get(state) ?? 0, { state });
    }
    const info = this.#agent.info();
    metrics.gauge("skein_worker_connected", info.connected ? 1 : 0);
    metrics.gauge("skein_worker_waiting_tasks", this.#agent.waitingTasks().length);
    metrics.gauge("skein_worker_unreported_statuses", info.unreported);
    this.#gossip.report();
    metrics.gauge("skein_worker_log_requests", this.#logs.count());
    const { inputs, held, unsaved } = this.#driver.depths();
    metrics.gauge("skein_worker_queue_depth", inputs + held + unsaved);
    metrics.gauge("skein_task_database_bytes", this.#database?.sizes().journal ?? 0);
  }

  close(): void {
    this.#driver.close();
    this.#engine.close();
    this.#volumeGuard.close();
    this.#volumeJobs?.close();
    this.#gate.close();
    this.#gossip.close();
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
    must(this.#database, "the task database").append(entries, (error) => {
      const tookMs = this.#deps.clock.now() - began;
      this.#deps.metrics.observeMs("skein_task_database_append_seconds", tookMs);
      done(error);
    });
    for (const entry of entries) this.#noteEnd(entry);
    this.#restarts.prune();
  }

  failed(error: string): void {
    this.#deps.log.write("error", "task database failed", { error });
    this.#deps.fatal(error);
  }

  perform(effect: AgentEffect): void {
    const { log, metrics } = this.#deps;
    switch (effect.kind) {
      case "dial":
        return this.#links.dial(
          effect.link,
          this.#gossip.moves.resolve(effect.address),
          effect.handshakeTimeoutMs,
        );
      case "send":
        return this.#links.send(effect.link, this.#restarts.addFileRequests(effect.message));
      case "close":
        return this.#links.close(effect.link, effect.reason);
      case "prepare":
        this.tailer.expect(effect.spec.taskId);
        this.#taskChanged(effect.spec.taskId);
        return this.#volumeGuard.whenUsable(effect.spec.taskId, () =>
          this.#engine.prepare(effect.spec),
        );
      case "start":
        if (!this.#volumeGuard.checkVolumes(effect.taskId)) return undefined;
        return this.#engine.start(effect.taskId);
      case "check":
        return this.#engine.check(effect.spec);
      case "stop":
        return this.#engine.stop(effect.taskId, effect.graceMs);
      case "remove":
        this.tailer.finish(effect.taskId);
        this.#taskChanged(effect.taskId);
        return this.#engine.remove(effect.taskId);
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
        return this.#onTrustNotice(effect.notice);
      case "left":
        this.#hasLeft = true;
        // A node that leaves unasked was removed. Its process lives on, but starts nothing.
        return this.#left === undefined ? this.#restarts.end() : this.#left();
      case "save":
        return undefined; // Handled by `persist`.
      default:
        return unreachable(effect);
    }
  }

  #learnFromManager(message: ManagerTable): void {
    if (message.kind === "routes") this.#gossip.applyManagerTable(message);
    else this.postToDataPlane(message);
  }

  #submit(input: AgentInput): void {
    this.#driver.submit(input);
    if (input.kind === "received" && input.message.kind === "welcome") this.#gate.sessionBegan();
    if (input.kind === "received" && input.message.kind === "file")
      this.#restarts.keep([input.message]);
  }

  #noteRestart(effect: Extract<AgentEffect, { readonly kind: "restarted" }>): void {
    const { kind: _, ...fields } = effect;
    this.#deps.log.write("warn", "restarting a task without a leader", fields);
    this.#deps.metrics.count("skein_agent_local_restarts_total");
  }

  #restore(
    database: TaskDatabase,
    found: readonly AdoptedTask[],
    done: (error: string | undefined) => void,
  ): void {
    for (const task of found) {
      this.tailer.track(task.taskId, true);
      if (task.state === "exited") this.tailer.finish(task.taskId);
    }
    const contents = database.contents();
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
    const { config, network } = this.#deps;
    const address = `${getListenHost(config)}:${config.controlPort}`;
    const { extraPaths, images } = this.#deps;
    const accept = {
      "/logs": this.#logs.accept,
      "/ping": () => new EchoReceiver(),
      "/gossip": this.#gossip.accept,
      ...(images === undefined ? {} : { "/bundles": images.sendLayer }),
      ...extraPaths,
    };
    this.#gossip.start();
    const running = new Set(found.flatMap((one) => (one.state === "running" ? one.taskId : [])));
    this.#gate.start(contents.records.filter(({ assignment }) => running.has(assignment.taskId)));
    this.#listener = network.listen(address, accept, (error) =>
      done(error === undefined ? undefined : `Cannot listen on ${address}: ${error}`),
    );
  }

  /** The setting goes with every table, so no port opens under an earlier one. */
  #serve(table: ServedTable): void {
    this.#table = table;
    const publishAddresses = this.#publishAddresses;
    const setting = publishAddresses && { publishAddresses };
    this.#deps.dataPlane.post({ kind: "routes", ...table, ...setting, ...this.#ingress.fields() });
  }

  #onTrustNotice(notice: CaUpdate): void {
    // A local cluster stays on loopback, even if it was restored from a backup of servers.
    const setting = this.#deps.config.local ? undefined : notice.publishAddresses;
    const isChanged = setting?.join() !== this.#publishAddresses?.join();
    this.#publishAddresses = setting;
    if (isChanged && this.#table !== undefined) this.#serve(this.#table);
    this.#ingress.setSettings(notice.ingress);
    this.#deps.trusted?.(notice);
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

  #fromDataPlane(message: MessageFromDataPlane): void {
    const { log, published } = this.#deps;
    this.#gossip.onDataPlaneReport(message);
    switch (message.kind) {
      case "listening":
      case "unlistened":
        // The launcher of a local cluster forwards only TCP ports on 127.0.0.1, so skip UDP.
        if (message.transport === "udp") return undefined;
        if (message.kind === "listening") this.#published.add(message.publishedPort);
        else this.#published.delete(message.publishedPort);
        return published([...this.#published].toSorted((a, b) => a - b));
      case "limit":
        return this.#deps.limitReported?.(message);
      case "listen-failed":
        return log.write("warn", "cannot serve a published port", {
          port: message.publishedPort,
          transport: message.transport ?? "tcp",
          error: message.error,
        });
      default:
        return this.#driver.submit({ kind: "data-plane", message });
    }
  }
}

const AGENT_STATES = (Object.keys(TASK_STATES) as TaskState[]).filter(
  // `Object.keys` loses the key type. States outside this range never occur on a worker.
  (state) => TASK_STATES[state] >= TASK_STATES.assigned && TASK_STATES[state] < TASK_STATES.remove,
);

/** Echoes every message, so a peer can check that this process is alive. */
class EchoReceiver implements LinkReceiver {
  #link: Link | undefined;

  opened(link: Link): void {
    this.#link = link;
  }

  message(bytes: Uint8Array): void {
    this.#link?.send(bytes);
  }

  closed(): void {
    this.#link = undefined;
  }
}
