/**
 * One simulated machine: its disks, its task processes, and the manager and worker process on it.
 */
import { assert } from "@skein/common/assert";
import { type ClusterId, type NodeId, type RaftId, raftId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { RefusalCause } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import { Manager } from "@skein/manager/manager";
import type { ManagerDeps } from "@skein/manager/replication/dependencies";
import type { Suspect } from "@skein/manager/replication/suspects";
import { openRaftStorage } from "@skein/raft/wal/open-storage";
import { Worker, type WorkerDeps } from "@skein/worker/agent/worker";
import type { SimClock, SimProcessClock, SimProcessOptions } from "../sim-clock.ts";
import type { SimEndpoint, SimNetwork } from "../sim-network.ts";
import type { SimRandom } from "../sim-random.ts";
import {
  followDenyList,
  forceStorage,
  openRestoredStorage,
  type Restore,
} from "./manager-shell.ts";
import { NodeDisk } from "./node-disk.ts";
import { SimDataPlane } from "./sim-data-plane.ts";
import { SimEngine, SimMachine } from "./sim-engine.ts";
import { SimWatchdog } from "./sim-watchdog.ts";

/** Compare digests often, because a run has only a few hundred entries. */
const DIGEST_EVERY = 8;

/** Ports that most simulations do without. Each is made for one process of the named node. */
export interface ExtraDeps {
  manager(name: string, clock: SimProcessClock): Partial<ManagerDeps>;
  worker(name: string, clock: SimProcessClock): Partial<WorkerDeps>;
}

export interface SimNodeOptions {
  readonly extras: ExtraDeps | undefined;
  readonly restore?: Restore | undefined;
  readonly config: NodeConfig;
  readonly clusterId: ClusterId;
  readonly clock: SimClock;
  readonly network: SimNetwork;
  readonly random: SimRandom;
  readonly note: (line: string) => void;
  readonly createRaft: NonNullable<ManagerDeps["createRaft"]>;
  /** Called when a manager increments a counter metric. */
  readonly count: (metric: string, by: number) => void;
  /** Called when a manager has been created, just before it starts. */
  readonly managerMade: (name: string, manager: Manager) => void;
}

interface Process {
  readonly clock: SimProcessClock;
  readonly endpoint: SimEndpoint;
}

export class SimNode {
  config: NodeConfig;
  readonly machine = new SimMachine();
  /** How far a fault has set the wall clock of this machine. */
  readonly wallShift = { ms: 0 };
  readonly #options: SimNodeOptions;
  #managerDisk: NodeDisk;
  #workerDisk: NodeDisk;
  readonly #offsets: SimProcessOptions;
  readonly #watchdog: SimWatchdog;
  #managerProcess: Process | undefined;
  #workerProcess: Process | undefined;
  #manager: Manager | undefined;
  #worker: Worker | undefined;
  #dataPlane: SimDataPlane | undefined;
  #lives = 0;
  #hasWorkerStarted = false;
  #isSwitchedOff = false;
  /** How often the manager's disk was wiped. Each wipe gives the manager a new Raft id. */
  #wipes = 0;
  /** The members that a forced new cluster dropped. The list is lost with the log. */
  #dropped: Suspect[] = [];
  /** The worker's saved deny list. */
  #denied: readonly string[] = [];
  /** The mark of a removed node. No manager starts while it is set. */
  isRemoved = false;
  /** Whether a trial has dropped this manager from the configuration. */
  mayBeExpelled = false;

  constructor(options: SimNodeOptions) {
    this.config = options.config;
    this.#options = options;
    const { random } = options;
    this.#managerDisk = new NodeDisk(random.fork("manager-disk"));
    this.#workerDisk = new NodeDisk(random.fork("worker-disk"));
    // Wall clocks are off by up to an hour either way, so nothing may depend on them.
    const wallOffsetMs = random.between(-3_600_000, 3_600_000);
    // Half of the clocks run up to 3 % fast or slow.
    const pace = random.once(2) ? 1 : random.between(97, 103) / 100;
    const { wallShift } = this;
    this.#offsets = {
      wallOffsetMs,
      wallShift,
      instantOffsetMs: random.between(0, 1_000_000),
      pace,
    };
    this.#watchdog = new SimWatchdog(options.clock.process(this.#offsets), (taskId) =>
      this.machine.end(taskId, 137),
    );
  }

  get name(): string {
    return this.config.name;
  }

  get manager(): Manager | undefined {
    return this.#manager;
  }

  /** The manager, unless it is stopped (SIGSTOP). */
  get liveManager(): Manager | undefined {
    return this.#managerProcess?.clock.state() === "running" ? this.#manager : undefined;
  }

  /**
   * Runs `what` in the manager process after the delay and after any pause, unless the process dies
   * first. `manager` is undefined if it is not listening yet. Returns false if no manager process
   * is running.
   */
  toManager(delayMs: number, what: (manager: Manager | undefined) => void): boolean {
    this.#managerProcess?.clock.deliver(delayMs, () => what(this.#manager));
    return this.#managerProcess !== undefined;
  }

  /** The wall time of the manager process. */
  get wall(): number | undefined {
    return this.#managerProcess?.clock.wall();
  }

  get managerLives(): boolean {
    return this.#managerProcess !== undefined;
  }

  get workerLives(): boolean {
    return this.#workerProcess !== undefined;
  }

  get hasSession(): boolean {
    return this.#worker?.info().connected === true;
  }

  /** The worker, unless it is still starting or is stopped (SIGSTOP). */
  get liveWorker(): Worker | undefined {
    const isLive = this.#hasWorkerStarted && this.#workerProcess?.clock.state() === "running";
    return isLive ? this.#worker : undefined;
  }

  get isSwitchedOff(): boolean {
    return this.#isSwitchedOff;
  }

  get dataPlane(): SimDataPlane | undefined {
    return this.#dataPlane;
  }

  startAll(): void {
    if (this.config.role === "manager") this.startManager();
    this.startWorker();
  }

  /** The current Raft id of this node's manager. Undefined on a worker. */
  get raftId(): RaftId | undefined {
    const first = this.config.raftId;
    return first === undefined || this.#wipes === 0 ? first : raftId(`${first}-${this.#wipes}`);
  }

  /** Wipes the manager's disk. The next manager process here is a new Raft member. */
  wipeManager(): void {
    this.killManager(true);
    this.#wipes += 1;
    this.#dropped = [];
    this.#managerDisk = new NodeDisk(this.#options.random.fork(`manager-disk-${this.#wipes}`));
  }

  /** With `isForced`, as after `force-new-cluster`. */
  startManager(isForced = false): void {
    const id = this.raftId;
    if (this.#managerProcess !== undefined || id === undefined || this.isRemoved) return;
    const process = this.#newProcess();
    this.#managerProcess = process;
    this.#managerDisk.attach(process.clock);
    // A founding member has the initial configuration. A replacement starts with an empty one.
    const bootstrap = this.#wipes === 0 ? (this.config.bootstrap ?? []) : [];
    const random = this.#options.random.fork(`manager-${this.#lives}`);
    const log = this.#log("manager");
    const { restore } = this.#options;
    const open = restore ? openRestoredStorage(restore, this.config) : openRaftStorage;
    (isForced ? forceStorage(this.#dropped) : open)(
      {
        disk: this.#managerDisk.disk,
        directory: "raft",
        clusterId: this.#options.clusterId,
        raftId: id,
        bootstrap: buildConfiguration(bootstrap),
        random,
        log,
        metrics: noMetrics,
        clock: process.clock,
        segmentBytes: 64 * 1024,
      },
      (result) => {
        if (this.#managerProcess !== process) return;
        if (!result.ok) return this.#managerEnded(process, result.error.message);
        const { storage, recovered, state } = result.value;
        this.#manager = new Manager({
          config: this.config,
          raftId: id,
          incarnation: `${this.name}-${this.#wipes}`,
          announceTo: () => this.config.managers,
          dropped: this.#dropped,
          expelled: (why) => this.#expelled(process, why),
          clock: process.clock,
          random,
          network: process.endpoint,
          storage,
          recovered,
          state,
          log,
          metrics: { ...noMetrics, count: (name, by = 1) => this.#options.count(name, by) },
          // Compact often, so that returning followers need a snapshot to catch up.
          compaction: { everyEntries: random.between(20, 200), keepEntries: random.between(1, 30) },
          digestEvery: DIGEST_EVERY,
          snapshotChunkBytes: 64,
          fatal: (reason) => this.#managerEnded(process, reason),
          soon: (what) => void process.clock.after(0, what),
          createRaft: this.#options.createRaft,
          roleChanged: ({ raft }) =>
            this.#options.note(`${this.name} ${raft.role} term ${raft.term} of ${raft.leader}`),
          ...this.#options.extras?.manager(this.name, process.clock),
        });
        followDenyList(this.#manager, process.endpoint);
        this.#options.managerMade(this.name, this.#manager);
        this.#manager.start((error) => assert(error === undefined, () => `${this.name}: ${error}`));
      },
    );
  }

  startWorker(): void {
    if (this.#workerProcess !== undefined || this.#isSwitchedOff) return;
    const process = this.#newProcess();
    this.#workerProcess = process;
    this.#workerDisk.attach(process.clock);
    const random = this.#options.random.fork(`worker-${this.#lives}`);
    this.#dataPlane = new SimDataPlane(process.clock, this.machine);
    process.endpoint.setRemoved(this.#denied);
    this.#worker = new Worker({
      config: this.config,
      clock: process.clock,
      random,
      network: process.endpoint,
      disk: this.#workerDisk.disk,
      engine: new SimEngine(this.machine, process.clock, random),
      dataPlane: this.#dataPlane,
      watchdog: this.#watchdog,
      describe: () => describe(this.config, this.machine),
      taskDefaults: { env: { PATH: "/bin" } },
      startsMax: 2,
      log: this.#log("worker"),
      metrics: noMetrics,
      published: () => undefined,
      managersListed: (listed) =>
        (this.config = { ...this.config, managers: [...new Set(listed)] }),
      trusted: ({ removed }) => {
        this.#denied = removed;
        process.endpoint.setRemoved(removed);
      },
      listDroppedManagers: () => this.#dropped,
      removed: () => this.#expelled(process, "removed"),
      ...this.#options.extras?.worker(this.name, process.clock),
    });
    this.#hasWorkerStarted = false;
    this.#worker.start((error) => {
      if (error?.includes("simulated io")) return this.killWorker();
      assert(error === undefined, () => `${this.name}: ${error}`);
      this.#hasWorkerStarted = true;
    });
  }

  /** Kills the manager process. With `power`, unsynced data is lost as well. */
  killManager(power: boolean): void {
    if (this.#managerProcess === undefined) return;
    this.#end(this.#managerProcess);
    this.#managerProcess = undefined;
    this.#manager = undefined;
    this.#managerDisk.disk.observe(undefined);
    this.#managerDisk.disk.crash(power ? "random" : "process");
  }

  /** Restarts both processes with the same disks at another address. */
  move(address: string): void {
    this.killManager(false);
    this.killWorker();
    this.setAddress(address);
    this.startAll();
  }

  /** Changes `node.json`, for the next start. */
  setAddress(address: string): void {
    const { address: old, managerPort: port, managers } = this.config;
    const own = `${address}:${port}`;
    const known = managers.map((one) => (one === `${old}:${port}` ? own : one));
    this.config = { ...this.config, address, managers: known };
  }

  /** Makes the manager's synced disk calls fail, starting with call number `after` from now. */
  failSyncs(after: number): void {
    let left = after;
    this.#managerDisk.disk.setFault((call) => {
      if (call.isSynced) left -= 1;
      return call.isSynced && left <= 0 ? "io" : undefined;
    });
  }

  /** Cancels all current and scheduled faults of the manager's disk. */
  soundDisk(): void {
    this.#managerDisk.disk.setFault(undefined);
    this.#managerDisk.disk.observe(undefined);
  }

  /** Cuts the power during the manager's disk call number `calls` from now, before it completes. */
  crashAtCall(calls: number): void {
    let left = calls;
    this.#managerDisk.disk.observe(() => {
      left -= 1;
      if (left === 0) this.#options.clock.after(0, () => this.killManager(true));
    });
  }

  /** Kills the agent. Its tasks keep running. */
  killWorker(power = false): void {
    if (this.#workerProcess === undefined) return;
    this.#end(this.#workerProcess);
    this.#workerProcess = undefined;
    this.#worker = undefined;
    this.#dataPlane = undefined;
    this.machine.engine = undefined;
    this.#workerDisk.disk.crash(power ? "random" : "process");
  }

  /** Cuts the machine's power: its processes and tasks end, and unsynced data is lost. */
  lose(): void {
    this.killManager(true);
    this.killWorker(true);
    this.machine.lose();
  }

  /** Loses a worker's machine until `rejoin`. The end of a fault does not start it. */
  switchOff(): void {
    this.lose();
    this.#isSwitchedOff = true;
  }

  switchOn(): void {
    this.#isSwitchedOff = false;
    this.startWorker();
  }

  /** Starts a machine that was switched off as a new node, with no record of its tasks. */
  rejoin(nodeId: NodeId): void {
    this.config = { ...this.config, nodeId };
    this.#workerDisk = new NodeDisk(this.#options.random.fork(nodeId));
    this.machine.processes.clear();
    this.switchOn();
  }

  /** Slows the manager's syncs by this factor. 1 restores normal speed. */
  slowDisk(slowness: number): void {
    this.#managerDisk.slowness = slowness;
  }

  get disks(): readonly NodeDisk[] {
    return [this.#managerDisk, this.#workerDisk];
  }

  /** Makes every sync on this machine take the same time. */
  fixSyncs(syncMs: number): void {
    this.#managerDisk.syncMs = syncMs;
    this.#workerDisk.syncMs = syncMs;
  }

  /** Limits the manager's disk to the bytes it already holds, or lifts that limit. */
  fillDisk(isFull: boolean): void {
    const { disk } = this.#managerDisk;
    disk.setCapacity(isFull ? disk.usedBytes() : Number.POSITIVE_INFINITY);
  }

  stopManager(): void {
    this.#managerProcess?.clock.stop();
  }

  stop(): void {
    this.stopManager();
    this.#workerProcess?.clock.stop();
  }

  continue(): void {
    this.#managerProcess?.clock.continue();
    this.#workerProcess?.clock.continue();
  }

  /**
   * Handles a manager that stopped itself. An injected disk error is the only acceptable reason.
   */
  #managerEnded(process: Process, reason: string): void {
    assert(/simulated io/.test(reason), () => `${this.name}: ${reason}`);
    this.#options.clock.after(0, () => {
      if (this.#managerProcess === process) this.killManager(false);
    });
  }

  /** As in the real processes, a removed node stays stopped, and an expelled member rejoins. */
  #expelled(process: Process, cause: RefusalCause): void {
    const isExpected = this.mayBeExpelled && (cause === "removed" || cause === "expelled");
    assert(isExpected, () => `${this.name}: ${this.raftId} has no place: ${cause}`);
    this.isRemoved ||= cause === "removed";
    process.clock.after(0, () => {
      if (this.isRemoved) return this.killManager(false);
      this.wipeManager();
      this.startManager();
    });
  }

  #newProcess(): Process {
    const { clock, network } = this.#options;
    const { nodeId, role, clusterId } = this.config;
    this.#lives += 1;
    const process = clock.process(this.#offsets);
    const identity = { nodeId, role, clusterId };
    const endpoint = network.join({ identity, host: this.config.address, clock: process });
    return { clock: process, endpoint };
  }

  #end(process: Process): void {
    process.endpoint.kill();
    process.clock.kill();
  }

  #log(role: string): Log {
    return {
      write: (level, message, fields) => {
        if (level !== "warn" && level !== "error") return;
        this.#options.note(`${this.name} ${role} ${level}: ${message} ${JSON.stringify(fields)}`);
      },
    };
  }
}

function buildConfiguration(members: NonNullable<NodeConfig["bootstrap"]>) {
  const addresses = Object.fromEntries(
    members.map(({ raftId: member, nodeId, address }) => [member, { nodeId, address }]),
  );
  return { voters: members.map((member) => member.raftId).toSorted(), learners: [], addresses };
}

function describe(
  config: NodeConfig,
  { workload, boots }: SimMachine,
): ReturnType<WorkerDeps["describe"]> {
  return {
    hostname: config.name,
    architecture: "x86_64",
    os: "linux",
    nanoCpus: 2_000_000_000,
    memoryBytes: 4 * 2 ** 30,
    engineVersion: "sim",
    address: config.address,
    controlAddress: `${config.address}:${config.controlPort}`,
    dataAddress: `${config.address}:${config.dataPort}`,
    hostKey: `${boots}:${config.name}`,
    namespaces: ["leases", ...(workload ? ["mounts", ...(workload.capabilities ?? [])] : [])],
  };
}
