/** Runs the worker's data plane in a thread or in a process, behind one interface. */

import { type ChildProcess, spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { connect } from "node:net";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { Worker as Thread } from "node:worker_threads";
import { type EntryCounts, type ProbeResult, type SiteProbe } from "@skein/common/api/site";
import { SITE_PROBE_TIMEOUT_MS } from "@skein/common/limits";
import type { NodeConfig } from "@skein/common/model/node-config";
import { readUsableMemoryBytes } from "@skein/common/system/process/cgroups";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import type { DataPlaneChannel } from "../agent/worker.ts";
import type {
  HandedSocket,
  MessageFromDataPlane,
  MessageToDataPlaneHost,
  SiteAnswer,
  SiteQuery,
} from "../dataplane/protocol.ts";
import { AgentMessageCache } from "../dataplane/replay-state.ts";
import {
  type AttachMessage,
  DATA_PLANE_EXIT_TIMEOUT_MS,
  DATA_PLANE_POLL_MS,
  type DataPlaneArgument,
  type DataPlaneSocketPath,
  MessageSocket,
  openDataPlaneSocketPath,
  type PingMessage,
  type PongMessage,
} from "../dataplane/shell/sockets/process-socket.ts";
import { SCRAPE_TIMEOUT_MS } from "../limits.ts";
import { findOwnInstallation } from "../upgrade/begin-upgrade.ts";
import { ProcessWatchdog } from "../watchdog/shell/process-watchdog.ts";
import { sampleThread } from "../watchdog/shell/thread-sample.ts";
import type { ThreadSample } from "../watchdog/stall-detector.ts";
import type { StallReporter } from "../watchdog/stall-reports.ts";
import { DATA_PLANE_PROGRAM, findDataPlanePid } from "./find-data-plane.ts";
import { HandedSockets, type RawSocketHandle } from "./handed-sockets.ts";
import { parseRuntimeFiles } from "./runtime-files.ts";

/** The longest pause before restarting a data plane that keeps exiting. */
const DATA_PLANE_BACKOFF_MS_MAX = 5000;
/** A data plane that ran at least this long is restarted without a pause. */
const DATA_PLANE_STABLE_MS = 10_000;
/** `skein doctor` reports a data plane that does not answer in this time. */
const DATA_PLANE_CHECK_MS = 3000;
/** Requests leave little garbage, so parallel GC threads cost more than they save. */
export const DATA_PLANE_GC_FLAG = "--single-threaded-gc";
/** Read before any library is loaded on demand. */
const RUNTIME_FILES = parseRuntimeFiles(readProcOrEmpty("/proc/self/maps"));

/** On a server with no more memory than this, memory is scarcer than CPU time. */
const SMALL_SERVER_BYTES = 2 * 1024 ** 3;

/**
 * glibc keeps the peak of its heap for good. On a small server, buffers that do not fit into the
 * heap are mapped instead, so they go back to the system when they are freed (mallopt(3)).
 */
function chooseMallocSettings(): NodeJS.ProcessEnv {
  return readUsableMemoryBytes() <= SMALL_SERVER_BYTES ? { MALLOC_MMAP_THRESHOLD_: "8000" } : {};
}

/** The worker's handle on its data plane. */
export abstract class DataPlaneRunner implements DataPlaneChannel {
  /** Resolves with undefined once the data plane serves, or with an error for the operator. */
  abstract readonly ready: Promise<string | undefined>;
  readonly #listeners: ((message: MessageFromDataPlane) => void)[] = [];
  readonly #scrapes = new Map<number, (text: string) => void>();
  /** The ids are random, because a data plane process may still answer the previous agent. */
  readonly #queries = new Map<string, (answer: SiteAnswer) => void>();
  readonly #checks = new Set<(pong: PongMessage | undefined) => void>();
  protected readonly watchdog: ProcessWatchdog;
  #lastScrape = 0;

  constructor(stalls: StallReporter) {
    this.watchdog = new ProcessWatchdog(
      {
        name: "data plane",
        ping: () => this.ping(),
        sample: () => this.sample(),
        kill: (id) => this.kill(id),
      },
      stalls,
    );
  }

  protected abstract ping(): void;
  protected abstract sample(): ThreadSample | undefined;
  protected abstract kill(id: number): void;
  abstract post(message: MessageToDataPlaneHost): void;
  /** Passes on a socket from the launcher of a local cluster, or closes it if it cannot. */
  abstract handOverSocket(socket: HandedSocket, handle: RawSocketHandle): void;
  abstract takesSockets(): boolean;
  /** With `keep`, tasks keep running, and a data plane process keeps serving them. */
  abstract close(keep: boolean): Promise<void>;

  onMessage(listener: (message: MessageFromDataPlane) => void): void {
    this.#listeners.push(listener);
  }

  /** The data plane's part of `/metrics`. Empty if it does not respond in time. */
  metrics(): Promise<string> {
    this.#lastScrape += 1;
    const id = this.#lastScrape;
    return new Promise((resolve) => {
      const finish = (text: string): void => {
        clearTimeout(timer);
        this.#scrapes.delete(id);
        resolve(text);
      };
      const timer = setTimeout(() => finish(""), SCRAPE_TIMEOUT_MS);
      this.#scrapes.set(id, finish);
      this.post({ kind: "scrape", id });
    });
  }

  /** Undefined if the data plane does not respond in time. */
  async readEntries(): Promise<readonly EntryCounts[] | undefined> {
    const answer = await this.#ask({ kind: "read-entries", id: randomUUID() }, SCRAPE_TIMEOUT_MS);
    return answer?.entries;
  }

  async probeSite(probe: SiteProbe): Promise<ProbeResult> {
    const timeoutMs = SITE_PROBE_TIMEOUT_MS + SCRAPE_TIMEOUT_MS;
    const answer = await this.#ask({ kind: "probe-site", id: randomUUID(), probe }, timeoutMs);
    return answer?.result ?? { outcome: "unknown" };
  }

  #ask(query: SiteQuery, timeoutMs: number): Promise<SiteAnswer | undefined> {
    return new Promise((resolve) => {
      const finish = (answer: SiteAnswer | undefined): void => {
        clearTimeout(timer);
        this.#queries.delete(query.id);
        resolve(answer);
      };
      const timer = setTimeout(() => finish(undefined), timeoutMs);
      this.#queries.set(query.id, finish);
      this.post(query);
    });
  }

  /** Undefined if the data plane does not respond in time. */
  check(): Promise<PongMessage | undefined> {
    return new Promise((resolve) => {
      const finish = (pong: PongMessage | undefined): void => {
        clearTimeout(timer);
        this.#checks.delete(finish);
        resolve(pong);
      };
      const timer = setTimeout(() => finish(undefined), DATA_PLANE_CHECK_MS);
      this.#checks.add(finish);
      this.ping();
    });
  }

  protected emit(message: MessageFromDataPlane | PongMessage): void {
    this.watchdog.heard();
    if (message.kind === "pong") {
      for (const finish of this.#checks) finish(message);
      return;
    }
    if (message.kind === "site-answer") this.#queries.get(message.id)?.(message);
    if (message.kind === "metrics") this.#scrapes.get(message.id)?.(message.text);
    for (const listener of this.#listeners) listener(message);
  }
}

export interface DataPlaneRunnerOptions {
  /** The URL of the worker's program. The data plane's programs are in the same directory. */
  readonly entry: string;
  readonly config: NodeConfig;
  readonly identityDirectory: string;
  readonly stalls: StallReporter;
  /** The thread ended unexpectedly, which is a bug. The worker must exit too. */
  readonly onCrash: (reason: string) => void;
  /** The process exited because of a bug or a signal, and will be restarted. Not for a stall. */
  readonly onRestart: (reason: string) => void;
}

/**
 * Task networks outlive the agent, so the data plane that leads to them must be a process. On the
 * loopback plane a thread saves memory, but an installed server needs a process too, to keep
 * responding while its agent restarts.
 */
export function startDataPlane(options: DataPlaneRunnerOptions): DataPlaneRunner {
  const isThread = options.config.plane === "loopback" && findOwnInstallation() === undefined;
  return isThread ? new DataPlaneThread(options) : new DataPlaneProcess(options);
}

const handed = new HandedSockets();

/** The data plane in a thread of the worker. If it stalls, a new one gets the current state. */
class DataPlaneThread extends DataPlaneRunner {
  readonly ready: Promise<string | undefined>;
  readonly #options: DataPlaneRunnerOptions;
  readonly #sent = new AgentMessageCache();
  #thread: Thread;
  #threadId: number | undefined;
  #failed: (error: string) => void = () => undefined;
  #isReplacing = false;
  #closing = false;

  constructor(options: DataPlaneRunnerOptions) {
    super(options.stalls);
    this.#options = options;
    this.ready = new Promise((resolve) => {
      this.#failed = resolve;
      this.onMessage((message) => {
        if (message.kind === "ready") resolve(undefined);
        if (message.kind === "failed") resolve(message.error);
      });
    });
    this.#thread = this.#start();
  }

  post(message: MessageToDataPlaneHost): void {
    this.#sent.record(message);
    this.#thread.postMessage(message);
  }

  protected ping(): void {
    this.#thread.postMessage({ kind: "ping" } satisfies PingMessage);
  }

  protected sample(): ThreadSample | undefined {
    return this.#threadId === undefined ? undefined : sampleThread(process.pid, this.#threadId);
  }

  /** This interrupts JavaScript, but not a system call. A thread in one ends when it returns. */
  protected kill(): void {
    this.#isReplacing = true;
    this.#threadId = undefined;
    void this.#thread.terminate();
  }

  #start(): Thread {
    const { entry, config, identityDirectory, onCrash } = this.#options;
    const program = new URL("./dataplane-thread.mjs", entry);
    const thread = new Thread(program, { workerData: { config, identityDirectory } });
    const isSuccessor = this.#isReplacing;
    this.#isReplacing = false;
    // The thread runs this program's own code, so its messages have the declared type.
    thread.on("message", (message: MessageFromDataPlane | PongMessage) => {
      if (message.kind === "pong") this.#threadId = message.threadId;
      if (message.kind === "failed" && isSuccessor) onCrash(message.error);
      this.emit(message);
    });
    thread.on("error", (error) => onCrash(error.stack ?? error.message));
    thread.on("exit", (code) => {
      if (this.#isReplacing && !this.#closing) return void (this.#thread = this.#start());
      this.#failed(`the proxy exited (exit ${code})`);
      if (!this.#closing) onCrash(`exit ${code}`);
    });
    for (const message of this.#sent.all()) thread.postMessage(message);
    return thread;
  }

  handOverSocket(socket: HandedSocket, handle: RawSocketHandle): void {
    handed.keep(handle);
    this.post({ fd: handle.fd, ...socket });
  }

  takesSockets(): boolean {
    return true;
  }

  /** Ignores `keep`, because the thread ends with the worker in any case. */
  async close(): Promise<void> {
    this.#closing = true;
    this.watchdog.close();
    const ended = new Promise((resolve) => {
      this.#thread.once("exit", resolve);
    });
    this.post({ kind: "close" });
    await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, SCRAPE_TIMEOUT_MS))]);
    await this.#thread.terminate();
  }
}

/**
 * The worker's handle on a data plane process that outlives the agent. It connects to a running
 * process of this version, or starts one. If the process exits or stalls, it is restarted and the
 * current state is replayed to it.
 */
class DataPlaneProcess extends DataPlaneRunner {
  readonly ready: Promise<string | undefined>;
  readonly #program: string;
  readonly #argument: DataPlaneArgument;
  readonly #socketPath: DataPlaneSocketPath;
  readonly #sent = new AgentMessageCache();
  #link: MessageSocket | undefined;
  #child: ChildProcess | undefined;
  #isReady = false;
  /** The last process that served is not a child of this agent, so its exit is not seen. */
  #isAdopted = false;
  /** The watchdog has killed the process, and reports that itself. */
  #isStalled = false;
  /** The pause before the next restart. It doubles while the process keeps exiting early. */
  #backoffMs = DATA_PLANE_POLL_MS;
  #isBackingOff = false;
  #stableTimer: NodeJS.Timeout | undefined;
  readonly #onRestart: (reason: string) => void;
  #closed: (() => void) | undefined;
  #failed: (error: string) => void = () => undefined;

  constructor({ entry, config, identityDirectory, onRestart, stalls }: DataPlaneRunnerOptions) {
    super(stalls);
    this.#onRestart = onRestart;
    this.#program = fileURLToPath(new URL(DATA_PLANE_PROGRAM, entry));
    const { mtimeMs, size } = statSync(this.#program);
    // These change while a node runs, and are no reason to replace the process.
    const { managers: _managers, followsHostname: _follows, name: _name, ...rest } = config;
    const { publishAddresses: _addresses, device: _device, ...stable } = rest;
    const fingerprint = JSON.stringify([process.version, RUNTIME_FILES, mtimeMs, size, stable]);
    const version = createHash("sha256").update(fingerprint).digest("hex");
    this.#argument = { config, identityDirectory, version };
    this.#socketPath = openDataPlaneSocketPath(dirname(identityDirectory));
    this.ready = new Promise((resolve) => {
      this.#failed = resolve;
      this.onMessage((message) => {
        if (message.kind === "failed") resolve(message.error);
        if (message.kind !== "ready") return;
        this.#isReady = true;
        this.#isAdopted = this.#child === undefined && !this.#isBackingOff;
        resolve(undefined);
      });
    });
    this.#connect();
  }

  post(message: MessageToDataPlaneHost): void {
    if (message.kind === "withdraw") return this.#withdraw(message);
    this.#sent.record(message);
    this.#link?.send(message);
  }

  /** It stays in order with the sockets. A process that could not get them back keeps them. */
  #withdraw(message: Extract<MessageToDataPlaneHost, { kind: "withdraw" }>): void {
    if (this.#child?.connected) this.#child.send(message, () => undefined);
    else if (message.ports === undefined) this.emit({ kind: "withdrawn" });
  }

  /**
   * Sockets go only to a process that this agent started. One from a previous agent has them
   * already, or does without, and leaves those ports to the other nodes.
   */
  takesSockets(): boolean {
    return this.#child?.connected === true;
  }

  handOverSocket(socket: HandedSocket, handle: RawSocketHandle): void {
    const close = (): void => handle.close();
    if (!this.takesSockets()) return close();
    // The cast: raw handles have no type, and `send` takes them.
    this.#child?.send(socket, handle as never, {}, close);
  }

  protected ping(): void {
    this.#link?.send({ kind: "ping" } satisfies PingMessage);
  }

  protected sample(): ThreadSample | undefined {
    return sampleThread(this.#child?.pid ?? findDataPlanePid(this.#argument));
  }

  protected kill(pid: number): void {
    this.#isStalled = true;
    killProcess(pid, "SIGKILL");
  }

  async close(keep: boolean): Promise<void> {
    this.watchdog.close();
    const link = this.#link;
    const ended = new Promise<void>((resolve) => {
      this.#closed = resolve;
    });
    if (link === undefined) return;
    if (keep) link.end();
    else link.send({ kind: "close" });
    const timeout = new Promise((resolve) =>
      setTimeout(resolve, 2 * DATA_PLANE_EXIT_TIMEOUT_MS).unref(),
    );
    await Promise.race([ended, timeout]);
  }

  #connect(): void {
    if (this.#closed !== undefined) return;
    const socket = connect(this.#socketPath.path);
    const link = new MessageSocket(socket, {
      // The cast is safe: the sender is the same version of this program.
      message: (message) => this.emit(message as MessageFromDataPlane | PongMessage),
      closed: () => this.#lost(link),
    });
    socket.once("connect", () => {
      this.#link = link;
      this.#stableTimer = setTimeout(() => {
        this.#backoffMs = DATA_PLANE_POLL_MS;
      }, DATA_PLANE_STABLE_MS).unref();
      const successor = findOwnInstallation() && [process.execPath, ...this.#args()];
      const attach: AttachMessage = { kind: "attach", version: this.#argument.version, successor };
      for (const message of [attach, ...this.#sent.all()]) link.send(message);
    });
  }

  #lost(link: MessageSocket): void {
    const wasConnected = this.#link === link;
    if (wasConnected) {
      this.#link = undefined;
      clearTimeout(this.#stableTimer);
    }
    if (this.#closed !== undefined) return this.#closed();
    if (!wasConnected && this.#child === undefined && !this.#isBackingOff) this.#start();
    setTimeout(() => this.#connect(), DATA_PLANE_POLL_MS);
  }

  #args(): readonly string[] {
    return [DATA_PLANE_GC_FLAG, this.#program, JSON.stringify(this.#argument)];
  }

  #start(): void {
    // A process that ends as planned removes its socket.
    if (this.#isAdopted && existsSync(this.#socketPath.path)) this.#reportExit("cause unknown");
    this.#isAdopted = false;
    this.#isStalled = false;

    const child = spawn(process.execPath, this.#args(), {
      cwd: "/",
      detached: true,
      // This variable identifies the child as one of the node's processes.
      env: {
        ...chooseMallocSettings(),
        ...process.env,
        SKEIN_NODE_ID: this.#argument.config.nodeId,
      },
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.#child = child;
    child.unref();
    child.channel?.unref();
    let cause: string | undefined;
    const onExit = (reason: unknown, isPlanned = false): void => {
      this.#child = undefined;
      if (!this.#isReady) return this.#failed(`the proxy exited (${String(reason)})`);
      if (this.#closed !== undefined) return;
      if (cause !== undefined || !isPlanned) this.#reportExit(cause ?? String(reason));
      this.#backOff();
    };
    // The only message on this channel says why the start failed.
    child.on("message", (reason) => {
      cause = String(reason);
      this.emit({ kind: "failed", error: cause });
    });
    child.once("error", onExit);
    // Unlike "exit", "close" comes after the channel's last message.
    child.once("close", (code, signal) => onExit(signal ?? `exit ${code}`, code === 0));
  }

  #reportExit(reason: string): void {
    if (!this.#isStalled) this.#onRestart(reason);
  }

  /** Without a pause, a process that ends at once would take a whole CPU. */
  #backOff(): void {
    this.#isBackingOff = true;
    setTimeout(() => {
      this.#isBackingOff = false;
    }, this.#backoffMs).unref();
    this.#backoffMs = Math.min(2 * this.#backoffMs, DATA_PLANE_BACKOFF_MS_MAX);
  }
}
