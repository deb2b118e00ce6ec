/**
 * The launcher of a local cluster starts the node processes, binds 127.0.0.1 for them, keeps
 * `cluster.json` and the cluster's API socket current, and serves the commands that act on nodes.
 * It restarts no failed process without `--restart-after`, so that an experiment shows its effects.
 * The cluster keeps running if the launcher dies.
 */

import type { ChildProcess } from "node:child_process";
import type { LinkFault } from "@skein/common/model/link-faults";
import { LinkFiles } from "@skein/common/system/config/link-files";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import type { MessageFromLauncher } from "@skein/common/wire/local-messages";
import { CLUSTER_STOP_GRACE_MS, READY_POLL_MS } from "../limits.ts";
import { ApiSocketSymlink } from "./api-symlink.ts";
import {
  type ClusterFile,
  findManagerPid,
  type LocalClusterNode,
  toSocketPath,
  withDemotion,
  writeClusterFile,
} from "./cluster-file.ts";
import { readNodeConfig } from "./create.ts";
import { chooseEntryNodes, type EntryCandidate } from "./entry-nodes.ts";
import { recordNodeState } from "./fault-record.ts";
import { buildLinkFaultTable, describeLinkFault } from "./link-faults.ts";
import { expandListenAddress } from "./machine-addresses.ts";
import {
  forkNodeProcess,
  type NodeProcessKind,
  parseNodeMessage,
  sendToNode,
} from "./node-process.ts";
import {
  getPartitionAddress,
  isRunning,
  listMinority,
  type NodeNetworkPartition,
} from "./node-state.ts";
import type { StartFailure } from "./nodes-ready.ts";
import { listNodeProcessKinds } from "./own-manager.ts";
import { formatSystemError } from "./paths.ts";
import { cleanUpNodeNetworking } from "./planes.ts";
import { PortForwarder } from "./port-forwarder.ts";
import { PortHandover } from "./port-handover.ts";
import { cleanUpTasks } from "./processes.ts";
import { ReplicaAccess } from "./replica-access.ts";
import { readOwnBuild } from "./running-build.ts";
import { describeSlowNodes, NO_DELAYS, type NodeDelays } from "./slow-nodes.ts";
import { type UnservedPort } from "./unserved-port.ts";

/** How often the launcher retries ports, and looks for frozen nodes and new addresses. */
const PORT_CHECK_MS = 1000;
/** A node drains its clients within 2 s, unless the machine is overloaded. */
const CONFIRM_TIMEOUT_MS = 5000;

interface NodeProcess {
  readonly node: LocalClusterNode;
  readonly kind: NodeProcessKind;
  readonly child: ChildProcess;
  ready: boolean;
  error: string | undefined;
  /** It has not yet confirmed the withdrawal of its sockets. */
  isDraining?: boolean;
  /** It has not yet confirmed the last partition or delay. */
  isApplying?: boolean;
  /** It is a manager that ends in order to join as a new Raft member. */
  isRejoining?: boolean;
}

export interface LauncherOptions {
  readonly stateDir: string;
  readonly file: ClusterFile;
  readonly restartAfterMs: number | undefined;
  /** Reports processes that exit unexpectedly, and ports that cannot be served. */
  readonly warn: (line: string) => void;
  readonly progress: (ready: number, all: number) => void;
}

export class Launcher {
  /** The ids of the managers on other machines, as of the last partition. */
  joinedManagers: readonly string[] = [];
  /** Describes the partition, if there is one. */
  partition: string | undefined;
  /** The faults of single links. `applyFaults` applies them. */
  links: readonly LinkFault[] = [];
  /** The partition in force. It follows `cuts` when the clients have been moved away. */
  appliedCuts: ReadonlyMap<string, NodeNetworkPartition> = new Map();
  readonly access: ReplicaAccess;
  #options: LauncherOptions;
  #self: NonNullable<ClusterFile["launcher"]> = { pid: process.pid, build: readOwnBuild() };
  #lastChange: Promise<unknown> = Promise.resolve();
  readonly #running = new Map<string, NodeProcess>();
  readonly #handover: PortHandover;
  readonly #forwarder = new PortForwarder();
  /** Nodes that are about to be frozen. */
  readonly #pausing = new Set<string>();
  readonly #apiLink: ApiSocketSymlink;
  #cuts: ReadonlyMap<string, NodeNetworkPartition> = new Map();
  #isolated: readonly string[] = [];
  /** The nodes that a partition keeps from the majority, in one direction or both. */
  #cutOff: readonly string[] = [];
  #slowNodes: NodeDelays = new Map();
  #waiters: (() => void)[] = [];
  #stopping = false;

  constructor(options: LauncherOptions) {
    this.#options = options;
    this.#handover = new PortHandover(options.stateDir, options.warn);
    this.access = new ReplicaAccess({
      ...options,
      handover: this.#handover,
      balance: () => this.#balance(),
      isCutOff: (node) => this.#cutOff.includes(node),
    });
    this.#apiLink = new ApiSocketSymlink(toSocketPath(options.file.api), () =>
      this.#managerSockets(),
    );
    this.#resetLinks();
    this.#checkPortsLater();
  }

  get file(): ClusterFile {
    const nodes = this.#options.file.nodes.map((node) =>
      withDemotion(this.#options.stateDir, { ...node, pids: this.#pids(node) }),
    );
    const file = { ...this.#options.file, nodes };
    return this.#stopping ? file : { ...file, launcher: this.#self };
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  get cuts(): ReadonlyMap<string, NodeNetworkPartition> {
    return this.#cuts;
  }

  get slowNodes(): NodeDelays {
    return this.#slowNodes;
  }

  listUnserved(): readonly UnservedPort[] {
    return [...this.#handover.listUnserved(), ...this.#forwarder.listUnserved()];
  }

  problems(): readonly string[] {
    const ports = this.listUnserved().map(({ problem }) => problem);
    const links = this.links.map((fault) => `${describeLinkFault(fault)}: skein heal`);
    return [...ports, ...describeSlowNodes(this.#slowNodes), ...links];
  }

  /** Adds nodes whose files exist, and starts them. */
  addNodes(nodes: readonly LocalClusterNode[]): void {
    const { file } = this.#options;
    this.#options = { ...this.#options, file: { ...file, nodes: [...file.nodes, ...nodes] } };
    if (this.#stopping) this.save();
    else for (const node of nodes) this.startNode(node);
  }

  /** Forgets nodes whose processes have ended. */
  removeNodes(removed: readonly LocalClusterNode[]): void {
    const { file } = this.#options;
    const nodes = file.nodes.filter(({ id }) => !removed.some((node) => node.id === id));
    this.#options = { ...this.#options, file: { ...file, nodes } };
    this.save();
  }

  /** Serves the published ports at this address too, instead of the previous one. */
  listenAt(listen: string): void {
    this.#self = { ...this.#self, listen };
    this.#forward();
    this.save();
  }

  broadcast(message: MessageFromLauncher): void {
    for (const { child } of this.#running.values()) sendToNode(child, message);
  }

  /** Runs one change at a time, so that two `up` do not add the same node. */
  inTurn<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#lastChange.then(change, change);
    this.#lastChange = result;
    return result;
  }

  /** Starts the node's missing processes, and returns their kinds. */
  startNode(node: LocalClusterNode): readonly NodeProcessKind[] {
    const kinds = listNodeProcessKinds(this.#options.stateDir, node);
    const missing = kinds.filter((kind) => {
      // A process that failed to start may still be listed, so that its error can be read.
      const known = this.#running.get(`${node.name}/${kind}`);
      return known === undefined || !isAlive(known.child);
    });
    for (const kind of missing) this.#start(node, kind);
    this.save();
    return missing;
  }

  /** Waits until each process of these nodes is ready or has failed. Returns the failures. */
  async ready(
    nodes: readonly LocalClusterNode[],
    timeoutMs: number,
  ): Promise<readonly StartFailure[]> {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      // A manager that learns of its removal meanwhile is no longer listed.
      const all = nodes.flatMap((node) =>
        listNodeProcessKinds(this.#options.stateDir, node).map((kind) => ({
          node,
          kind,
          entry: this.#running.get(`${node.name}/${kind}`),
        })),
      );
      const pending = all.filter(({ entry }) => entry?.ready === false && !entry.error);
      this.#options.progress(all.length - pending.length, all.length);

      if (pending.length === 0 || this.#stopping || performance.now() > deadline) {
        return all
          .filter(({ entry }) => !entry?.ready || entry.error)
          .map(({ node, kind, entry }) => {
            const cause = this.#takeStartFailure(entry, timeoutMs);
            return { node: node.name, reason: `${kind}: ${cause}; see ${node.log}` };
          });
      }
      await this.#waitForChange(deadline - performance.now());
    }
  }

  /** Writes the current state to `cluster.json`. */
  save(): void {
    try {
      writeClusterFile(this.#options.stateDir, this.file);
    } catch (error) {
      // The disk may be full or the directory gone. The cluster itself can keep running.
      this.#options.warn(`cluster.json is out of date: ${formatSystemError(error)}`);
    }
  }

  /** Cuts the links of these nodes, and heals those of all others. */
  async cut(
    cuts: ReadonlyMap<string, NodeNetworkPartition>,
    isolated: readonly string[],
  ): Promise<void> {
    this.#cuts = cuts;
    this.#isolated = isolated;
    await this.#drain();
    const { stateDir, file } = this.#options;
    const before = listMinority(file, this.appliedCuts, this.joinedManagers);
    this.appliedCuts = this.#cuts;
    for (const name of listMinority(file, this.#cuts, this.joinedManagers)) {
      if (!before.includes(name)) recordNodeState(stateDir, name, "cut");
    }
    await this.applyFaults();
    // The dashboard reads the nodes' states whenever this file is replaced.
    this.save();
  }

  /** Sends the partition, and waits until all faults hold for the next request. */
  async applyFaults(): Promise<void> {
    // A node reads this file again when it gets the partition.
    const { stateDir, file } = this.#options;
    const faults = { links: this.links, isolated: this.#isolated, slowNodes: this.#slowNodes };
    new LinkFiles(stateDir).writeFaults(buildLinkFaultTable(file.nodes, faults));

    for (const entry of this.#running.values()) {
      entry.isApplying = entry.kind === "worker" && entry.ready && isRunning(entry.child.pid);
      this.#sendPartition(entry);
    }
    await this.#waitWhileAny("isApplying");
  }

  /** Moves a node's clients away, and calls `pause`. The node finds its sockets when it resumes. */
  async withoutClients<T>(name: string, pause: () => Promise<T>): Promise<T> {
    this.#pausing.add(name);
    try {
      await this.#drain();
      return await pause();
    } finally {
      this.#pausing.delete(name);
      this.#balance();
    }
  }

  /** Sets the delays of these nodes, and ends those of all others. */
  slow(slowNodes: NodeDelays): void {
    this.#slowNodes = slowNodes;
    for (const entry of this.#running.values()) this.#sendDelays(entry);
  }

  /** Stops every process and task. Workers go first, so that tasks get their grace period. */
  async stop(reason: string): Promise<void> {
    this.#stopping = true;
    this.#notifyWaiters();
    // A paused process cannot shut down, so resume it first.
    for (const { child } of this.#running.values()) child.kill("SIGCONT");
    this.slow(new Map());
    // A task may need its database in order to stop.
    this.#resetLinks();
    for (const entry of this.#running.values()) this.#sendPartition(entry);
    await this.#stopKind("worker", reason);
    await this.#stopKind("manager", reason);
    this.#killOrphans();
    await cleanUpTasks(this.#options.stateDir, this.#options.file.nodes);
    cleanUpNodeNetworking(this.#options.stateDir, this.#options.file);
    this.#handover.retain([]);
    this.#forward();
    this.#apiLink.close();
    this.save();
  }

  /** Ends the faults. The record of used links stays as long as the tasks may. */
  #resetLinks(): void {
    const files = new LinkFiles(this.#options.stateDir);
    try {
      files.clearFaults();
      if (this.#stopping) files.clearUsed();
      else files.makeDirectory();
    } catch (error) {
      this.#options.warn(`cannot reset the faults of links: ${formatSystemError(error)}`);
    }
  }

  #start(node: LocalClusterNode, kind: NodeProcessKind): void {
    const child = forkNodeProcess({ stateDir: this.#options.stateDir, node, kind });
    const running: NodeProcess = { node, kind, child, ready: false, error: undefined };
    this.#running.set(`${node.name}/${kind}`, running);
    child.on("message", (message) => this.#onMessage(running, message));
    child.on("error", (error) => {
      if (child.pid === undefined) this.#onExit(running, error.message);
    });
    child.on("exit", (code, name) => this.#onExit(running, name ?? `exit ${code}`));
    // Zeros too: a data plane process that outlived the previous worker may still have a delay.
    this.#sendDelays(running);
    if (kind === "worker") sendToNode(child, { kind: "binds-loopback" });
  }

  /** Gives the published ports to the entry nodes, and takes them from all others. */
  #balance({ unbinds = false } = {}): void {
    const all = [...this.#running.values()];
    const names = this.#cuts.size > 0 ? chooseEntryNodes(this.#listCandidates()) : undefined;
    const chosen = all.filter(({ node }) => names?.includes(node.name) ?? true);
    const serving = chosen.filter(({ node }) => !this.#pausing.has(node.name));

    const minority = names && listMinority(this.file, this.#cuts, this.joinedManagers);
    const others = all.filter((entry) => !chosen.includes(entry)).map(({ node }) => node.name);
    this.#cutOff = [...(minority ?? []), ...others];

    for (const entry of all) {
      if (!serving.includes(entry) && this.#handover.maybeWithdraw(entry.child))
        entry.isDraining = isRunning(entry.child.pid);
    }
    if (unbinds) this.#handover.retain(chosen.map(({ child }) => child));
    this.#handover.offer(serving.map(({ child }) => child));
    this.access.takeover.passWaiting();
    this.#forward();
  }

  #listCandidates(): readonly EntryCandidate[] {
    const { nodes } = this.file;
    const local = nodes.map((node): EntryCandidate => {
      const { addresses = [], deafTo = [] } = this.#cuts.get(node.name) ?? {};
      const config = readNodeConfig(this.#options.stateDir, node.name);
      const { role } = config.ok ? config.value : node;
      const manager = isRunning(node.pids.manager) ? "running" : "stopped";
      return {
        name: node.name,
        address: getPartitionAddress(node, nodes),
        blocked: [...addresses, ...deafTo],
        canServe: isRunning(node.pids.worker),
        manager: role === "manager" ? manager : undefined,
      };
    });
    const remote = { blocked: [], canServe: false, manager: "running" } as const;
    return [...local, ...this.joinedManagers.map((id) => ({ name: id, address: id, ...remote }))];
  }

  async #drain(): Promise<void> {
    this.#balance();
    await this.#waitWhileAny("isDraining");
  }

  async #waitWhileAny(state: "isDraining" | "isApplying"): Promise<void> {
    const isDone = () => ![...this.#running.values()].some((entry) => entry[state]);
    await pollUntil(isDone, { timeoutMs: CONFIRM_TIMEOUT_MS, intervalMs: READY_POLL_MS });
  }

  #forward(): void {
    this.#forwarder.update(
      expandListenAddress(this.#self.listen),
      this.#handover.listPublicPorts(),
    );
  }

  #checkPortsLater(): void {
    setTimeout(async () => {
      if (this.#stopping) return;
      try {
        await this.#handover.check();
        this.#balance();
      } catch (error) {
        this.#options.warn(`cannot check the published ports: ${formatSystemError(error)}`);
      }
      this.#checkPortsLater();
    }, PORT_CHECK_MS).unref();
  }

  #onMessage(running: NodeProcess, raw: unknown): void {
    const message = parseNodeMessage(raw);
    if (message === undefined) return;
    if (message.kind === "ready") {
      running.ready = true;
      // A fault may have changed while the node started.
      this.#sendPartition(running);
      if (running.kind === "manager") this.#apiLink.update();
    } else if (message.kind === "failed") {
      running.error = message.error;
    } else if (message.kind === "rejoin") {
      running.isRejoining = true;
    } else if (message.kind === "published") {
      const ports = new Map<number, string | undefined>(message.loopbackPorts);
      for (const port of message.ports) ports.set(port, undefined);
      this.#handover.setServed(running.child, ports);
      this.access.connections.setTakesConnections(running.child, message.takesConnections === true);
      this.#balance({ unbinds: true });
    } else if (message.kind === "replica") {
      // A message may be read after its sender's exit.
      if (isAlive(running.child))
        this.access.replicas.setTask(running, message.taskId, message.task);
    } else if (message.kind === "withdrawn") {
      running.isDraining = false;
    } else if (message.kind === "cut-applied") {
      running.isApplying = false;
    }
    this.#notifyWaiters();
  }

  #onExit(running: NodeProcess, how: string): void {
    const key = `${running.node.name}/${running.kind}`;
    this.access.forget(running.child);
    if (this.#running.get(key) !== running) return;
    this.#handover.setServed(running.child, undefined);
    this.#balance();
    // A process that failed to start stays listed until the caller has read its error.
    if (running.ready || running.isRejoining || this.#stopping) this.#running.delete(key);
    else running.error ??= `exited during startup (${how})`;
    if (running.isRejoining && !this.#stopping) this.#rejoin(running.node);
    this.save();
    this.#apiLink.update();
    this.#notifyWaiters();
    if (this.#stopping || !running.ready || running.isRejoining) return;
    this.#options.warn(`${running.node.name}: its ${running.kind} process exited (${how})`);
    this.#restartLater(running.node);
  }

  /** After `force-new-cluster` elsewhere, or a demotion. The latter leaves nothing to start. */
  #rejoin(node: LocalClusterNode): void {
    if (!listNodeProcessKinds(this.#options.stateDir, node).includes("manager")) return;
    try {
      this.#start(node, "manager");
    } catch (error) {
      this.#options.warn(`${node.name}: cannot be restarted: ${formatSystemError(error)}`);
    }
  }

  #restartLater(node: LocalClusterNode): void {
    const { restartAfterMs, warn } = this.#options;
    if (restartAfterMs === undefined) return;
    setTimeout(() => {
      if (this.#stopping) return;
      try {
        const started = this.startNode(node);
        if (started.length > 0) warn(`${node.name}: restarted: ${started.join(", ")}`);
        void this.ready([node], CLUSTER_STOP_GRACE_MS);
      } catch (error) {
        warn(`${node.name}: cannot be restarted: ${formatSystemError(error)}`);
      }
    }, restartAfterMs).unref();
  }

  #takeStartFailure(failed: NodeProcess | undefined, timeoutMs: number): string {
    if (this.#stopping) return "the cluster was stopped during startup";
    if (failed === undefined) return "exited during startup";
    if (failed.error === undefined) return `not ready after ${timeoutMs / 1000} s`;

    if (failed.child.exitCode !== null || failed.child.signalCode !== null) {
      this.#running.delete(`${failed.node.name}/${failed.kind}`);
    }
    return failed.error.replace(/^Cannot start (manager|worker): /, "");
  }

  #sendPartition({ node, child }: NodeProcess): void {
    sendToNode(child, { kind: "cut", addresses: [], ...this.#cuts.get(node.name) });
  }

  #sendDelays({ node, child }: NodeProcess): void {
    sendToNode(child, { kind: "slow", ...(this.#slowNodes.get(node.name) ?? NO_DELAYS) });
  }

  async #stopKind(kind: NodeProcessKind, reason: string): Promise<void> {
    const listAlive = (): NodeProcess[] =>
      [...this.#running.values()].filter((entry) => entry.kind === kind && isAlive(entry.child));
    for (const { child } of listAlive()) {
      if (child.connected) sendToNode(child, { kind: "stop", reason });
      else if (child.pid !== undefined) killProcess(child.pid, "SIGTERM");
    }
    const deadline = performance.now() + CLUSTER_STOP_GRACE_MS;
    while (listAlive().length > 0 && performance.now() < deadline)
      await this.#waitForChange(deadline - performance.now());
    for (const { child } of listAlive()) child.kill("SIGKILL");
    while (listAlive().length > 0) await this.#waitForChange(1000);
  }

  /** Kills manager processes that a worker started and that outlived that worker. */
  #killOrphans(): void {
    const { stateDir, file } = this.#options;
    for (const { name } of file.nodes) {
      const pid = findManagerPid(stateDir, name);
      if (pid !== undefined) killProcess(pid, "SIGKILL");
    }
  }

  #managerSockets(): readonly string[] {
    const { stateDir, file } = this.#options;
    const managers = file.nodes.filter(({ name }) => {
      const ours = this.#running.get(`${name}/manager`);
      return ours === undefined ? findManagerPid(stateDir, name) !== undefined : ours.ready;
    });
    return managers.map(({ api }) => toSocketPath(api));
  }

  #pids({ name }: LocalClusterNode): LocalClusterNode["pids"] {
    const findPid = (kind: NodeProcessKind): number | undefined => {
      const child = this.#running.get(`${name}/${kind}`)?.child;
      return child === undefined || !isAlive(child) ? undefined : child.pid;
    };
    const manager = findPid("manager") ?? findManagerPid(this.#options.stateDir, name);
    const worker = findPid("worker");
    return {
      ...(manager === undefined ? {} : { manager }),
      ...(worker === undefined ? {} : { worker }),
    };
  }

  #notifyWaiters(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const wake of waiters) wake();
  }

  #waitForChange(withinMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, Math.max(1, withinMs));
      this.#waiters.push(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }
}

function isAlive(child: ChildProcess): boolean {
  return child.pid !== undefined && child.exitCode === null && child.signalCode === null;
}
