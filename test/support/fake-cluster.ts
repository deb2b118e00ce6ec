/**
 * An in-process cluster behind the real Engine API. It has the real store and controllers, a log
 * that commits at once, fake agents that always obey, and any number of managers. Tests inject
 * faults by setting its properties.
 */

import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Duplex, duplexPair } from "node:stream";
import { clusterId, logIndex, nodeId, type RequestId, sessionId } from "@skein/common/ids";
import type { Metrics } from "@skein/common/io/metrics";
import type { Link, LinkReceiver } from "@skein/common/io/network";
import type { NodeDescription } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { Task, TaskStatus } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { fail, ok, type Result } from "@skein/common/result";
import { generateStoreKey } from "@skein/common/system/crypto/store-key";
import { createRootCa, type RootCa } from "@skein/common/system/tls/certificates";
import { storeTime, wallTime } from "@skein/common/time";
import { decode, encode } from "@skein/common/wire/codec";
import type { TaskLogChunk } from "@skein/common/wire/log-copy-messages";
import type { LogMessage, LogRequest } from "@skein/common/wire/log-messages";
import { logRequestSchema } from "@skein/common/wire/log-messages";
import type { ApiBackend } from "@skein/manager/api/shell/backend";
import { type ApiServer, serveApi } from "@skein/manager/api/shell/server";
import { controllers } from "@skein/manager/leader/controllers";
import { listPrefetchingNodes } from "@skein/manager/leader/orchestrator/prefetch";
import { isUpdateRunning } from "@skein/manager/leader/orchestrator/update-config";
import type { ReplicationError } from "@skein/manager/replication/errors";
import type { UnavailablePort } from "@skein/manager/replication/shell/port-check";
import type { Command, CommandEnvelope } from "@skein/manager/store/command";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import { createStore } from "@skein/manager/store/store";
import { CaServer } from "@skein/manager/trust/ca-server";
import { FakeLink } from "./fake-link.ts";

export interface LoggedLine {
  readonly level: string;
  readonly message: string;
  readonly fields: unknown;
}

/** One manager's API socket, server and metric counters. */
export interface FakeManager {
  readonly socket: string;
  readonly nodeId: string;
  readonly server: ApiServer;
  readonly counts: ReadonlyMap<string, number>;
}

export class FakeCluster {
  readonly store = createStore();
  readonly managers: FakeManager[] = [];
  readonly log: LoggedLine[] = [];
  /** The leader's index in `managers`, or undefined if there is no leader. */
  leader: number | undefined = 0;
  /** Errors for the next proposals. Each proposal consumes one and is not applied. */
  readonly nextFailures: ReplicationError[] = [];
  /** This many new connections to the leader deliver their request and lose the answer. */
  breakAfterDelivery = 0;
  /** The reason that `checkPort` gives for each busy port. */
  readonly busyPorts = new Map<number, UnavailablePort>();
  /** Returns the status that a task reports when it is asked to start. */
  start: (task: Task) => Omit<TaskStatus, "at"> = () => ({
    state: "running",
    message: "started",
    inRotation: true,
  });
  /** Returns a task's log lines, each as stream and text. */
  lines: (task: Task) => readonly (readonly ["stdout" | "stderr", string])[] = () => [];
  /** The node of each link that was opened for logs. */
  readonly logDials: string[] = [];
  /** Nodes that refuse log requests. */
  readonly silentNodes = new Set<string>();
  /** Connects to a node's container API. Fails unless a test replaces it. */
  dialNode: (node: string) => Result<Duplex, string> = () => fail("connection refused");
  /** The managers' copies of task output, by task id. */
  readonly logCopies = new Map<string, readonly TaskLogChunk[]>();
  /** The index of a frozen manager. While it leads, a dial to it hangs. */
  frozen: number | undefined;
  /** Delays the confirmation of each read. */
  beforeRead: (() => Promise<void>) | undefined;
  /** The number of connections opened to the leader. */
  dials = 0;
  /** Gets every envelope before it is applied. Nothing has checked that it decodes. */
  onEntry: (index: number, envelope: CommandEnvelope) => void = () => undefined;
  /** The archives that the managers hold. */
  bundles: ApiBackend["bundles"];
  images: ApiBackend["images"];
  readonly directory: string;
  readonly #offices: CaServer[] = [];
  #authority: RootCa | undefined;
  readonly #streams = new Set<Duplex>();
  readonly #links = new Set<FakeLink>();
  /** All managers share one store key, so each can decrypt what another sealed. */
  readonly #storeKey = generateStoreKey();
  readonly #beats: NodeJS.Timeout;
  readonly #time = performance.now();
  readonly #firstVersion: number;
  #index = 0;
  #pid = 40_000;

  private constructor(directory: string, firstVersion: number) {
    this.#firstVersion = firstVersion;
    this.directory = directory;
    this.#beats = setInterval(() => this.settle(), 10);
  }

  static async start(managers = 1, workers = 2, version = COMMAND_VERSION): Promise<FakeCluster> {
    const cluster = new FakeCluster(await mkdtemp(join(tmpdir(), "skein-api-")), version);
    cluster.apply({
      kind: "init-cluster",
      cluster: {
        id: clusterId(fakeId()),
        name: "default",
        plane: "loopback",
        taskPool: "10.65.0.0/16",
        taskHistoryLimit: 5,
      },
      managers: [],
    });
    for (let index = 0; index < managers; index += 1) await cluster.#addManager(index);
    for (let index = 1; index <= workers; index += 1)
      cluster.#join(`worker-${index}`, "worker", 3 + index);
    return cluster;
  }

  async close(): Promise<void> {
    clearInterval(this.#beats);
    await Promise.all(this.managers.map((manager) => manager.server.close()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Closes all connections between managers, so that the next request dials again. */
  dropConnections(): void {
    for (const stream of this.#streams) stream.destroy();
    this.#streams.clear();
    for (const link of this.#links) link.close("connection reset");
    this.#links.clear();
  }

  apply(command: Command, request?: RequestId) {
    this.#index += 1;
    const time = storeTime(Math.round(performance.now() - this.#time));
    const version = this.store.view.cluster?.clusterVersion ?? this.#firstVersion;
    const envelope = { version, time, wall: Date.now(), command };
    const full = request === undefined ? envelope : { ...envelope, request };
    this.onEntry(this.#index, full);
    return this.store.apply(logIndex(this.#index), full);
  }

  /** Gives the cluster a certificate authority. */
  async addAuthority(): Promise<void> {
    const id = this.store.view.cluster?.id ?? clusterId("none");
    this.#authority = await createRootCa({ clusterId: id, now: wallTime(Date.now()) });
    for (const caServer of this.#offices) caServer.changed();
  }

  async #addManager(index: number): Promise<void> {
    const id = this.#join(`manager-${index + 1}`, "manager", index + 1);
    const config: NodeConfig = {
      schema: 1,
      clusterId: this.store.view.cluster?.id ?? clusterId("none"),
      clusterName: "default",
      nodeId: nodeId(id),
      name: `manager-${index + 1}`,
      role: "manager",
      availability: "active",
      address: `127.0.1.${index + 1}`,
      managerPort: 2377,
      controlPort: 7946,
      dataPort: 4789,
      apiSocket: join(this.directory, `${index + 1}.sock`),
      plane: "loopback",
      taskPool: "10.65.0.0/16",
      managers: [],
      defaultDirectory: "/srv/app",
      local: true,
    };
    const counts = new Map<string, number>();
    const served = await serveApi({
      backend: this.#port(index, config, counts),
      path: config.apiSocket,
    });
    if (!served.ok) throw new Error(served.error.reason);
    this.managers.push({ socket: config.apiSocket, nodeId: id, server: served.value, counts });
  }

  #join(name: string, role: "manager" | "worker", host: number): string {
    const id = fakeId();
    const address = `127.0.1.${host}`;
    this.apply({
      kind: "join-node",
      nodeId: nodeId(id),
      role,
      name,
      availability: "active",
      description: description(name, address),
      session: sessionId(fakeId()),
      ...(role === "manager" ? { manager: { raftId: fakeId(), address: `${address}:2377` } } : {}),
    });
    return id;
  }

  #port(index: number, config: NodeConfig, counts: Map<string, number>): ApiBackend {
    const { store } = this;
    const port: ApiBackend = {
      config,
      view: store.view,
      log: { write: (level, message, fields) => this.log.push({ level, message, fields }) },
      metrics: countInto(counts),
      status: () => this.#status(index),
      isLeader: () => this.leader === index,
      leaderId: () => this.#status(index).leader?.nodeId,
      linearize: async () => {
        await this.beforeRead?.();
        return this.leader === index ? ok(undefined) : notLeader();
      },
      propose: (command, request) => this.#propose(index, command, request),
      dialLeader: () =>
        this.leader === this.frozen ? new Promise(() => undefined) : Promise.resolve(this.#dial()),
      dialNode: (node) => Promise.resolve(this.dialNode(node)),
      logCopies: {
        listDeleted: () => [],
        read: (_node, task) => Promise.resolve(this.logCopies.get(task) ?? []),
      },
      dialCalls: (receiver) => this.#dialCalls(receiver),
      dialLogs: (node, receiver) => this.#dialLogs(node, receiver),
      newId: fakeId,
      wall: () => Date.now(),
      metricsText: () => "skein_term 1\n",
      checkPort: (port) => Promise.resolve(this.busyPorts.get(port)),
      rehearse: (command) => store.rehearse(command),
      findResult: (request) => store.requests.find(request),
      snapshot: () => store.snapshotSlices(),
      changes: () => store.changes(),
      storeNow: () => storeTime(Math.round(performance.now() - this.#time)),
      watch: (onChange) => ({ cancel: store.onChange(onChange) }),
    };
    const trust = this.#caServer(port);
    this.#offices.push(trust);
    return Object.defineProperties(
      { ...port, trust },
      { bundles: { get: () => this.bundles }, images: { get: () => this.images } },
    );
  }

  /** A certificate authority service that can seal secrets. It signs after `addAuthority`. */
  #caServer(backend: ApiBackend): CaServer {
    return new CaServer({
      backend,
      config: backend.config,
      log: backend.log,
      metrics: backend.metrics,
      clock: { after: () => ({ cancel: () => undefined }) },
      storeKeys: {
        read: () => (this.#storeKey === undefined ? [] : [this.#storeKey]),
        write: () => undefined,
        drop: () => undefined,
      },
      seed: () => this.#authority,
      seeded: () => undefined,
      denyListChanged: () => undefined,
    });
  }

  #status(index: number): ReturnType<ApiBackend["status"]> {
    const leader = this.leader === undefined ? undefined : this.managers[this.leader];
    const voters = this.managers.length;
    const base = {
      role: this.leader === index ? "leader" : "follower",
      term: 1,
      ready: this.leader === index,
      reachable: new Map(this.managers.map((manager) => [manager.nodeId, true])),
      members: this.managers.map(({ nodeId }, at) => ({
        raftId: `r${at}`,
        nodeId,
        address: `127.0.1.${at + 1}:2377`,
        voter: true,
        answers: true,
      })),
      quorum: { voters, contact: voters },
      commit: this.#index,
      applied: this.#index,
    };
    if (leader === undefined) return base;
    return { ...base, leader: { nodeId: leader.nodeId, address: "127.0.1.1:2377" } };
  }

  async #propose(index: number, command: Command, request: RequestId | undefined) {
    const failure = this.nextFailures.shift();
    if (failure !== undefined) return { ok: false as const, error: failure };
    if (this.leader !== index) return notLeader();
    const result = this.apply(command, request);
    return result.ok ? ok({ ...result.value, index: this.#index }) : result;
  }

  #dial(): Duplex | undefined {
    const leader = this.leader === undefined ? undefined : this.managers[this.leader];
    if (leader === undefined) return undefined;
    const [near, far] = duplexPair();
    this.dials += 1;
    far.on("error", () => undefined);
    this.#streams.add(near);
    leader.server.accept(far);
    if (this.breakAfterDelivery > 0) {
      this.breakAfterDelivery -= 1;
      // The leader receives and handles the request, but its answer is lost.
      far.once("data", () => setTimeout(() => near.destroy(new Error("connection reset")), 50));
      far.write = () => true;
    }
    return near;
  }

  #dialCalls(near: LinkReceiver): { cancel(): void } | undefined {
    const leader = this.leader === undefined ? undefined : this.managers[this.leader];
    if (leader === undefined) return undefined;
    const breaks = this.breakAfterDelivery > 0;
    if (breaks) this.breakAfterDelivery -= 1;
    this.dials += 1;
    const link = new FakeLink(near, leader.server.calls(), breaks);
    this.#links.add(link);
    if (this.leader !== this.frozen) setImmediate(() => link.open());
    return { cancel: () => link.close("cancelled") };
  }

  #dialLogs(node: string, near: LinkReceiver): { cancel(): void } {
    this.logDials.push(node);
    let far: Link | undefined;
    const link = new FakeLink(
      near,
      {
        opened: (opened) => {
          far = opened;
        },
        message: (bytes) => {
          const request = decode(logRequestSchema, bytes);
          if (!request.ok) return;
          for (const message of this.#logMessages(request.value)) far?.send(encode(message));
        },
        closed: () => undefined,
      },
      false,
    );
    if (this.silentNodes.has(node)) link.close("connection refused");
    else setImmediate(() => link.open());
    return { cancel: () => link.close("cancelled") };
  }

  #logMessages(request: LogRequest): readonly LogMessage[] {
    const messages = request.taskIds.flatMap((id): LogMessage[] => {
      const task = this.store.view.tasks.get(id);
      if (task === undefined) return [];
      const lines = this.lines(task).filter(([stream]) => request[stream]);
      const shown = request.tail === undefined ? lines : lines.slice(-request.tail || lines.length);
      return shown.map(([stream, text]) => ({
        kind: "line",
        taskId: id,
        stream,
        atNs: "1795372036937110346",
        line: Buffer.from(text),
      }));
    });
    return request.follow ? messages : [...messages, { kind: "end" }];
  }

  /** Runs the controllers and fake agents until nothing changes, for at most 20 rounds. */
  settle(): void {
    if (this.leader === undefined) return;
    for (let round = 0; round < 20; round += 1) {
      const before = this.#index;
      for (const { decide } of controllers) {
        const now = storeTime(Math.round(performance.now() - this.#time));
        const { commands } = decide({
          view: this.store.view,
          now,
          wall: Date.now(),
          newId: fakeId,
        });
        for (const command of commands) this.apply(command);
      }
      this.#oblige();
      if (this.#index === before) return;
    }
  }

  #oblige(): void {
    for (const service of this.store.view.services.list().filter(isUpdateRunning)) {
      const { id: serviceId, specIndex } = service;
      const items = listPrefetchingNodes(this.store.view, service).map(({ id }) => ({
        nodeId: id,
      }));
      if (items.length > 0) this.apply({ kind: "report-prefetch", serviceId, specIndex, items });
    }

    for (const task of this.store.view.tasks.list()) {
      const { desired, status } = task;
      if (task.nodeId === undefined || isTerminal(status.state)) continue;
      if (desired === "shutdown" || desired === "remove") {
        this.#report(task, { state: "shutdown", message: "shutdown" });
      } else if (desired === "running" && status.state !== "running") {
        const started = this.start(task);
        // A repeated report would keep `settle` busy for as long as the task is slow to start.
        if (started.state === status.state && started.message === status.message) continue;
        this.#pid += 1;
        this.#report(task, { pid: this.#pid, ...started });
      } else if (desired === "ready" && status.state === "assigned") {
        this.#report(task, { state: "ready", message: "prepared" });
      }
    }
  }

  #report(task: Task, status: Omit<TaskStatus, "at">): void {
    if (task.nodeId === undefined) return;
    const items = [{ taskId: task.id, status: { at: Date.now(), ...status } }];
    this.apply({ kind: "report-tasks", nodeId: task.nodeId, items });
  }
}

/** Returns a random id of 25 characters, like Docker's. */
export function fakeId(): string {
  return BigInt(`0x${randomBytes(20).toString("hex")}`)
    .toString(36)
    .padStart(25, "0")
    .slice(0, 25);
}

function notLeader(): { readonly ok: false; readonly error: ReplicationError } {
  return { ok: false, error: { code: "not-leader", message: "this manager is not the leader" } };
}

function countInto(counts: Map<string, number>): Metrics {
  return {
    count: (name, by = 1) => void counts.set(name, (counts.get(name) ?? 0) + by),
    gauge: () => undefined,
    observeMs: () => undefined,
  };
}

function description(hostname: string, address: string): NodeDescription {
  return {
    hostname,
    architecture: "x86_64",
    os: "linux",
    nanoCpus: 2_000_000_000,
    memoryBytes: 8 * 1024 ** 3,
    engineVersion: "0.1.0",
    address,
    controlAddress: `${address}:7946`,
    dataAddress: `${address}:4789`,
    hostKey: "test",
    namespaces: ["mounts"],
  };
}
