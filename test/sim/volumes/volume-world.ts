/** A simulated cluster whose tasks append to volumes, and a record of what the user gave up. */
import { must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { RunSpec } from "@skein/worker/engine/engine";
import { ExcuseLedger } from "../excuses.ts";
import type { SimNode } from "../world/sim-node.ts";
import { World } from "../world/world.ts";
import { type Breach, EXCUSES } from "./excuses.ts";
import { History, labelTask, type Placement } from "./history.ts";
import { type Directory, type Line, SimVolumeDisk } from "./volume-disk.ts";

/** Each must occur in some seed, or the checks were not put to the test. */
const SITUATIONS = [
  "replicas that found their data",
  "renamed replicas that found their data",
  "starts on another service's data",
  "starts on files that a node had before",
  "starts on a restored copy",
  "starts with two volumes",
  "starts with a volume per slot",
  "starts of global tasks",
  "starts of jobs",
  "starts of one-off jobs",
  "starts without a leader",
  "starts of outdated assignments",
  "further copies",
  "allowed overlaps",
  "stops beyond the leader's deadline",
  "stop-first releases",
  "start-first releases",
  "blue-green releases",
  "volumes pruned",
  "volumes kept by prune",
  "directories replaced by empty ones",
  "directories that returned",
  "runs that ended with a task waiting",
  "waits for a removed node",
  "waits for a missing directory",
  "waits for a node that is ruled out",
] as const;
export type Situation = (typeof SITUATIONS)[number];

export type Copy = Pick<Directory, "name" | "machine">;

/** The user gave up a directory, but left its files. */
export interface Retirement {
  readonly at: number;
  /** A task was running on it, and went on. */
  readonly isInUse: boolean;
  /** Then or since, it was not reported yet, or was missing, or its node was removed. */
  wasOutOfSight: boolean;
}

export class VolumeWorld {
  readonly world: World;
  readonly history: History;
  readonly counts: Record<string, number> = Object.fromEntries(SITUATIONS.map((key) => [key, 0]));
  readonly excuses: ExcuseLedger<Breach, VolumeWorld> = new ExcuseLedger<Breach, VolumeWorld>(
    EXCUSES,
    () => this,
    (line) => this.world.note(line),
  );
  /** The earlier name of each renamed service. */
  readonly renamedFrom = new Map<string, string>();
  /** The machines whose node was removed. Some have joined again. */
  readonly removedMachines = new Set<string>();
  readonly retirements = new Map<Directory, Retirement>();
  /** The directory that each task has appended to, by "task/volume". */
  readonly writtenBy = new Map<string, Directory>();
  readonly restored = new Set<Directory>();
  /** Called before a task appends to a directory. */
  appending: ((placement: Placement, directory: Directory) => void) | undefined;
  readonly #disks = new Map<string, SimVolumeDisk>();
  readonly #mounts = new Map<TaskId, readonly Directory[]>();
  readonly #givenUp = new Map<string, { from: number; until: number } | undefined>();

  constructor(seed: number) {
    this.world = new World({
      seed,
      managers: seed % 4 === 0 ? 3 : 1,
      workers: 3,
      follow: (manager) => this.history.follow(manager),
      extras: {
        manager: () => ({}),
        worker: (name, clock) => ({ volumeDisk: this.disk(name).attach(clock) }),
      },
    });
    this.history = new History(this.world);
    for (const node of this.world.nodes) this.#equip(node);
  }

  count(situation: Situation): void {
    this.counts[situation] = (this.counts[situation] ?? 0) + 1;
  }

  disk(machine: string): SimVolumeDisk {
    return must(this.#disks.get(machine), machine);
  }

  /** Also those that are hidden, or on a machine that is switched off. */
  listDirectories(name: string): readonly Directory[] {
    return [...this.#disks.values()]
      .flatMap(({ present, hidden }) => [present.get(name), hidden.get(name)])
      .filter((directory) => directory !== undefined);
  }

  listRunning(directory: Directory): readonly Placement[] {
    return this.world.workers
      .flatMap(({ machine }) => machine.running())
      .filter(({ spec }) => this.#mounts.get(spec.taskId)?.includes(directory))
      .flatMap(({ spec }) => this.history.placements.get(spec.taskId) ?? []);
  }

  /**
   * The user asks to give up a copy. That takes effect at some time until the returned function is
   * called, and covers what the tasks placed by then will write.
   */
  giveUp({ name, machine }: Copy): (isAccepted: boolean) => void {
    const key = `${name}/${machine}`;
    const before = this.#givenUp.get(key);
    const from = this.world.clock.now();
    this.#givenUp.set(key, { from, until: Infinity });
    return (isAccepted) => {
      this.#givenUp.set(key, isAccepted ? { from, until: this.world.clock.now() } : before);
    };
  }

  getAskedAt({ name, machine }: Copy): number {
    return this.#givenUp.get(`${name}/${machine}`)?.from ?? -1;
  }

  getGivenUpAt({ name, machine }: Copy): number {
    return this.#givenUp.get(`${name}/${machine}`)?.until ?? -1;
  }

  listWantedLines(directory: Directory): readonly Line[] {
    return directory.lines.filter(({ at }) => at > this.getGivenUpAt(directory));
  }

  #equip({ name, machine }: SimNode): void {
    const { world } = this;
    const random = world.random.fork(`jobs of ${name}`);
    const disk = new SimVolumeDisk(world, name);
    this.#disks.set(name, disk);
    machine.workload = {
      prepare: (spec) => {
        for (const source of listVolumes(spec)) disk.open(source);
      },
      start: (spec) => {
        const found = listVolumes(spec).map(
          (source) => disk.present.get(source) ?? disk.open(source),
        );
        this.#mounts.set(spec.taskId, found);
      },
      getStopMs: ({ env }) => Number(env["STOP_MS"]),
    };
    machine.began = ({ taskId }) => {
      const placement = must(this.history.placements.get(taskId), "the placement");
      const { task, replica, at, order } = placement;
      for (const directory of must(this.#mounts.get(taskId), "the mounts")) {
        world.note(`${labelTask(task)} appends to ${directory.name} (${directory.identity})`);
        this.appending?.(placement, directory);
        directory.lines.push({ replica, at, order });
      }
      if (task.iteration === undefined) return;
      world.clock.after(random.between(100, 4000), () => machine.end(taskId, 0));
    };
  }
}

function listVolumes({ mounts = [] }: RunSpec): readonly string[] {
  return mounts.flatMap((mount) => (mount.kind === "volume" ? mount.name : []));
}
