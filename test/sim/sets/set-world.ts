/** A simulated cluster whose tasks keep writing to volumes, and whose nodes run volume jobs. */
import { assert, must } from "@skein/common/assert";
import type { NodeId, TaskId } from "@skein/common/ids";
import type { Task } from "@skein/common/model/task";
import type { VolumeJob } from "@skein/common/model/volume-job";
import type { Standby, VolumeSet } from "@skein/common/model/volume-set";
import { fail, ok } from "@skein/common/result";
import type { Manager } from "@skein/manager/manager";
import type { AccessResolver } from "@skein/manager/replication/dependencies";
import type { RunSpec } from "@skein/worker/engine/engine";
import { ExcuseLedger } from "../excuses.ts";
import type { SimProcessClock } from "../sim-clock.ts";
import type { SimRandom } from "../sim-random.ts";
import { History } from "../volumes/history.ts";
import type { SimNode } from "../world/sim-node.ts";
import { World, type WorldOptions } from "../world/world.ts";
import { BackupChecks } from "./backup-checks.ts";
import { Destination } from "./destination.ts";
import { type Breach, EXCUSES } from "./excuses.ts";
import { Ledger } from "./ledger.ts";
import { checkTaskStop, countMigrationWait, scheduleMigrationExit } from "./migrations.ts";
import { ModelHost } from "./model-host.ts";
import { OldDisks } from "./old-disks.ts";
import { PhaseFaults } from "./phase-faults.ts";
import { RecentStates } from "./recent-states.ts";
import { RestoreChecks } from "./restore-checks.ts";
import { type Content, type Directory, SetDisk } from "./set-disk.ts";
import type { Situation } from "./situations.ts";
import { StandbyChecks } from "./standby-checks.ts";
import { StartChecks } from "./start-checks.ts";

export const PASSWORD = "the repository's password";
export const HOUR_MS = 3_600_000;
/** Several times what a run needs. */
const ENTRIES_MAX = 6000;
const RETIRED_MAX = 100;
const WRITE_MS = 300;
const STATUS_TABLES = ["volume-set", "volume", "service", "cluster"];

export type Layout = Pick<WorldOptions, "seed" | "managers" | "workers" | "configure" | "restore">;

export class SetWorld {
  readonly world: World;
  readonly history: History;
  readonly random: SimRandom;
  readonly ledger = new Ledger(this);
  readonly excuses: ExcuseLedger<Breach, SetWorld> = new ExcuseLedger<Breach, SetWorld>(
    EXCUSES,
    () => this,
    (line) => this.world.note(line),
  );
  readonly faults: PhaseFaults;
  /** The nodes that run tasks and volume jobs. */
  readonly servers: readonly SimNode[];
  readonly disks: readonly SetDisk[];
  readonly counts: Record<string, number> = {};
  /** The latest worker process of each node. */
  readonly hosts = new Map<NodeId, ModelHost>();
  readonly destination: Destination;
  readonly recent = new RecentStates();
  readonly backups = new BackupChecks(this);
  readonly standbys = new StandbyChecks(this);
  readonly restores = new RestoreChecks(this);
  readonly starts = new StartChecks(this);
  readonly oldDisks: OldDisks;
  /** What each capture has read, by the standby's ID and the snapshot's time. */
  readonly captured = new Map<string, Content>();
  /** The machines whose node was removed. Some have joined again. */
  readonly removedMachines = new Set<string>();
  /** Jobs fail at random, and operations meet faults. */
  isFaulty = true;
  /** The ID of a set whose captures take an hour. */
  slowSet: string | undefined;
  /** Jobs of these kinds make no progress. */
  readonly stalled = new Set<VolumeJob["kind"]>();
  /** `engine` is the one that was asked to start the task. */
  readonly #mounts = new Map<TaskId, { directories: readonly Directory[]; engine: unknown }>();
  #index = 0;
  #entries = 0;

  constructor(layout: Layout, destination = new Destination()) {
    this.destination = destination;
    this.world = new World({
      ...layout,
      follow: (manager) => this.#follow(manager),
      extras: {
        manager: (_name, clock) => ({
          resolveAccess: this.#createResolver(clock),
          digestEvery: 100,
        }),
        worker: (name, clock) => {
          const node = this.node(name);
          if (!this.servers.includes(node)) return {};
          const volumeJobs = new ModelHost(this, node, clock);
          this.hosts.set(node.config.nodeId, volumeJobs);
          return { volumeDisk: this.disk(name).attach(clock), volumeJobs };
        },
      },
    });
    this.random = this.world.random.fork("sets");
    this.history = new History(this.world);
    this.faults = new PhaseFaults(this);
    this.servers = this.world.nodes.filter(({ config }) => config.availability === "active");
    this.disks = this.servers.map(({ name, config }) => new SetDisk(name, config.nodeId));
    this.oldDisks = new OldDisks(this);
    for (const node of this.servers) this.#equip(node);
    this.#write();
  }

  get sets(): readonly VolumeSet[] {
    return this.history.view.volumeSets.list();
  }

  get wall(): number {
    return this.world.leader()?.wall ?? this.world.clock.wall();
  }

  /** True if the leader waits to repeat a capture or a backup. */
  get isRetrying(): boolean {
    const attempts = this.sets.flatMap(({ captures, backups }) => [captures, backups]);
    return attempts.some((one) => one && one.failures > 0 && one.jobId === undefined);
  }

  /** Schedules follow the wall clock, so hours can pass without their heartbeats. */
  skip(milliseconds: number): void {
    this.world.note(`${milliseconds / 60_000} minutes pass`);
    this.world.clock.skipWall(milliseconds);
  }

  count(situation: Situation): void {
    this.counts[situation] = (this.counts[situation] ?? 0) + 1;
  }

  node(machine: string): SimNode {
    const node = this.world.nodes.find(({ name }) => name === machine);
    return must(node, machine);
  }

  disk(machine: string): SetDisk {
    const disk = this.disks.find((one) => one.machine === machine);
    return must(disk, machine);
  }

  /** True if a process has the volume mounted, or is about to. */
  isUsed({ machine }: SimNode, name: string): boolean {
    return [...machine.processes.values()].some(({ spec, state }) => {
      const mounts = this.#mounts.get(spec.taskId);
      const isLive =
        state === "running" || (state === "prepared" && mounts?.engine === machine.engine);
      return isLive && mounts?.directories.some((directory) => directory.name === name);
    });
  }

  #follow(manager: Manager): void {
    this.history.follow(manager);
    manager.store.onChange((changes) => {
      const index = changes[0]?.index ?? 0;
      if (index <= this.#index) return;
      this.#index = index;
      this.#entries += 1;
      assert(this.#entries < ENTRIES_MAX, "the leader writes without end");
      this.recent.record(manager.view, this.world.clock.now());
      for (const change of changes.filter(({ table }) => table === "volume-set")) {
        // A change has the rows of its table.
        const { before, after } = change as { before?: VolumeSet; after?: VolumeSet };
        this.world.note(after ? describeSet(after) : `set ${change.id} is deleted`);
        if (after === undefined) continue;
        assert(after.retired.length < RETIRED_MAX, "the leader replaces standbys without end");
        assert(!JSON.stringify(after).includes(PASSWORD), "a credential was stored");
        this.ledger.setChanged(before, after);
        this.oldDisks.setChanged(before, after);
        this.backups.setChanged(before, after);
        this.standbys.setChanged(before, after);
        this.restores.setChanged(before, after);
        countMigrationWait(this, after);
        if (after.operation?.phase !== before?.operation?.phase) this.faults.phaseBegan(after);
      }
      for (const change of changes.filter(({ table }) => table === "task")) {
        const { before, after } = change as { before?: Task; after?: Task };
        if (after === undefined) continue;
        checkTaskStop(this, before, after);
        this.starts.taskChanged(before, after);
      }
      this.standbys.entryApplied();
      this.restores.entryApplied(index);
      if (changes.some(({ table }) => STATUS_TABLES.includes(table))) this.backups.checkStatus();
    });
  }

  #createResolver(clock: SimProcessClock): AccessResolver {
    return ({ kind, repository: url }, done) => {
      const fails = this.isFaulty && this.random.once(10);
      if (kind === "backup" && !fails) this.destination.prepare(url);
      clock.deliver(this.random.between(0, this.isFaulty && this.random.once(8) ? 5000 : 100), () =>
        done(fails ? fail("the bucket is away") : ok({ url, password: PASSWORD, environment: {} })),
      );
    };
  }

  #equip({ name, machine }: SimNode): void {
    const disk = this.disk(name);
    const open = ({ mounts = [] }: RunSpec): readonly Directory[] =>
      mounts.flatMap((mount) => (mount.kind === "volume" ? disk.open(mount.name) : []));
    machine.workload = {
      capabilities: ["volume-jobs", "volume-snapshots", "local-restarts"],
      prepare: (spec) => {
        this.#mounts.delete(spec.taskId);
        open(spec);
      },
      start: (spec) => {
        this.#mounts.set(spec.taskId, { directories: open(spec), engine: machine.engine });
      },
      getStopMs: ({ env }) => Number(env["STOP_MS"]),
    };
    machine.began = ({ taskId, name: task }) => {
      const { directories } = must(this.#mounts.get(taskId), "the mounts");
      const found = directories.map((one) => `${one.name} (${one.identity})`);
      this.world.note(
        `${task} starts on ${name} with ${found}, at write ${this.ledger.latest + 1}`,
      );
      this.starts.taskBegan(taskId, directories);
      this.ledger.write(directories);
      scheduleMigrationExit(this, machine, taskId);
    };
  }

  #write(): void {
    this.world.clock.after(WRITE_MS, () => this.#write());
    for (const { spec } of this.servers.flatMap(({ machine }) => machine.running())) {
      this.ledger.write(this.#mounts.get(spec.taskId)?.directories ?? []);
    }
  }
}

export function describeSet(set: VolumeSet): string {
  const { volumes, epoch, owner, directories, standby, nextStandby, retired, operation } = set;
  const list = (all: VolumeSet["directories"]) => all.map(({ identity }) => identity).join("+");
  const place = (one: Standby): string =>
    `${one.id.slice(0, 5)} on ${one.nodeName} at write ${one.snapshot?.bytes}`;
  const { kind, phase, target, isLocked, waitingFor, failure } = operation ?? {};
  return [
    `set ${set.id.slice(0, 5)} ${volumes} epoch ${epoch} on ${owner?.nodeName}`,
    list(directories),
    standby && `standby ${place(standby)}`,
    nextStandby && `next ${place(nextStandby)}`,
    ...retired.map((one) =>
      [
        "retired",
        place({ ...one, volumes: [], ...one.standby }),
        list(one.volumes),
        one.discard ?? (one.isNewer && "newer"),
      ].join(" "),
    ),
    kind && [kind, phase, target && place(target), isLocked && "locked", waitingFor].join(" "),
    failure?.error ?? set.snapshotFailure?.error,
    set.captures?.jobId && "capturing",
    set.backups?.jobId && "backing up",
    set.offsite && `saved ${set.offsite.takenAt} for ${set.offsite.settings?.slice(-5)}`,
    set.offsiteFailure?.error,
    !operation && set.lastOperation?.error,
  ]
    .filter(Boolean)
    .join("; ");
}
