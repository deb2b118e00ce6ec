/**
 * A wall clock that jumps ahead and back, or is behind after a boot, and a job that is due every
 * minute. No time of its schedule may run twice, and the job must run once the clocks are right.
 */
import { assert } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import { getJobPosition } from "@skein/manager/store/job-times";
import type { SimRandom } from "../sim-random.ts";
import { serviceSpec } from "./operator.ts";
import type { World } from "./world.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const AHEAD_MS = [3 * DAY_MS, 365 * DAY_MS];
const BEHIND_MS = [5 * HOUR_MS, 3 * DAY_MS, 55 * 365 * DAY_MS];
/** More than the usual difference between two simulated clocks, which a job may wait out. */
const SKEW_MS = 3 * HOUR_MS;
const JOB = serviceId("service-tick");
const POLL_MS = 25;
/** How many times of earlier runs the leader's clock is set to at the end. */
const REVISITS_MAX = 4;

/** The checks of the other simulators compare the wall times of different machines. */
const worldsWithJob = new WeakSet<World>();

export function setWrongClock(world: World, random: SimRandom): (() => void) | undefined {
  if (!worldsWithJob.has(world)) return undefined;
  const node = (random.once(4) ? undefined : world.leader()) ?? random.pick(world.nodes);
  if (random.once(3)) {
    node.lose();
    node.wallShift.ms = -random.pick(BEHIND_MS);
    node.startAll();
  } else {
    node.wallShift.ms = random.pick(AHEAD_MS);
  }
  world.note(`the clock of ${node.name} is off by ${node.wallShift.ms / HOUR_MS} hours`);
  return () => {
    node.wallShift.ms = 0;
  };
}

export class ScheduledJob {
  readonly #world: World;
  /** The run that each scheduled time has started. */
  readonly #runs = new Map<number, number>();
  readonly #seen = new Set<number>();
  #isRemoved = false;

  constructor(world: World) {
    this.#world = world;
    worldsWithJob.add(world);
    const schedule = { cron: "* * * * *", missed: "latest", overlap: "replace" } as const;
    const mode = { kind: "replicated-job", completions: 1, concurrent: 0, schedule } as const;
    const spec = { ...serviceSpec("tick", 1, 0), mode };
    world.write({ kind: "create-service", serviceId: JOB, spec });
    this.#poll();
  }

  /** Call when all faults have healed. */
  finish(): void {
    const world = this.#world;
    const earlier = [...this.#runs.keys()].sort((a, b) => a - b);
    world.clock.skipWall(SKEW_MS);
    this.#wakeControllers();
    const isRecent = (time: number): boolean => Math.abs(time - world.clock.wall()) < SKEW_MS / 2;
    world.until("the job runs after the correction", 70_000, () =>
      [...this.#runs.keys()].some(isRecent),
    );

    for (const time of earlier.slice(-REVISITS_MAX)) {
      for (const { wall, wallShift } of world.managers) wallShift.ms += time - (wall ?? time);
      this.#wakeControllers();
      world.run(300);
    }
    for (const { wallShift } of world.managers) wallShift.ms = 0;
    world.write({ kind: "remove-service", serviceId: JOB });
    this.#isRemoved = true;
  }

  /** Any write saves the wait for the leader's next look at its clock. */
  #wakeControllers(): void {
    const [node] = this.#world.leader()?.manager?.view.nodes.list() ?? [];
    if (node === undefined) return;
    const { id, version, spec } = node;
    this.#world.propose({ kind: "update-node", nodeId: id, version, spec }, () => undefined);
  }

  #poll(): void {
    if (this.#isRemoved) return;
    for (const { manager } of this.#world.managers) {
      const { job } = manager?.view.services.get(JOB) ?? {};
      const time = getJobPosition(job);
      if (job?.startedAt === undefined || this.#seen.has(job.iteration)) continue;
      // The schedule has resumed elsewhere since that run began.
      if (job.startedAt < time || job.startedAt - time >= 61_000 || time % 60_000 !== 0) continue;
      this.#seen.add(job.iteration);
      const first = this.#runs.get(time);
      assert(first === undefined, () => `runs ${first} and ${job.iteration} are both for ${time}`);
      this.#runs.set(time, job.iteration);
    }
    this.#world.clock.after(POLL_MS, () => this.#poll());
  }
}
