/** What the operator does to the settings of backups, to their destination and to disks. */
import { must } from "@skein/common/assert";
import type { Command } from "@skein/manager/store/command";
import type { Action, Done } from "../volumes/operator.ts";
import type { Operator } from "./set-actions.ts";
import { HOUR_MS, type SetWorld } from "./set-world.ts";

type Labels = Readonly<Record<string, string>>;

export const HOURLY = { "skein.backup.offsite": "0 * * * *" };
/** Leaves the daily check to a job of its own. */
export const MONTHLY = { "skein.backup.offsite": "0 0 28 * *" };
export const NO_KEY = { key: "none", box: new Uint8Array(1) };

export const BACKUP_ACTIONS: Readonly<Record<string, Action<SetWorld>>> = {
  "requests for a backup of everything": labeling(2, ({ sim }) => drawRequest(sim)),
  "changes of the coverage": labeling(1, ({ random }) => ({
    "skein.backup.coverage": random.once(3) ? "labeled" : "all",
  })),
  "changes of the backups' schedule": labeling(1, ({ random }) => random.pick([HOURLY, MONTHLY])),
  "hours that pass": labeling(1, ({ sim, random }) => {
    sim.skip(random.pick([1, 1, 2, 28]) * HOUR_MS);
    return {};
  }),
  "damaged repositories": { weight: 1, run: damage },
  "full disks": { weight: 1, run: fillDisk },
  "old disks": { weight: 2, run: putDiskBack },
  "standalone containers": { weight: 1, run: runContainer },
};

/** As `skein backup --now`. */
export function drawRequest({ random }: SetWorld): Labels {
  return { "skein.backup.offsite-request": random.id() };
}

/** Cluster labels are written together with the certificate authority, which nothing here uses. */
export function planLabels({ history }: SetWorld, added: Labels): Command {
  const { specIndex = 0, taskHistoryLimit, labels } = must(history.view.cluster, "the cluster");
  const keys = { rootKey: NO_KEY, workerSecret: NO_KEY, managerSecret: NO_KEY };
  const lives = { certificateLifeMs: 1, longestLifeMs: 1 };
  const trust = { rootPem: "root", forceRotate: 0, ...lives, ...keys };
  return { kind: "set-trust", specIndex, taskHistoryLimit, labels: { ...labels, ...added }, trust };
}

/** The write wakes the leader, which would take a minute to notice the new time. */
export function passTime(sim: SetWorld, milliseconds: number): void {
  sim.skip(milliseconds);
  sim.world.write(planLabels(sim, {}));
}

function labeling(weight: number, draw: (operator: Operator) => Labels): Action<SetWorld> {
  return {
    weight,
    run: (operator, done) => {
      const labels = draw(operator);
      operator.note(`label the cluster ${JSON.stringify(labels)}`);
      operator.send(planLabels(operator.sim, labels), done);
    },
  };
}

function damage(operator: Operator, done: Done): void {
  const { destination } = operator.sim;
  const path = operator.choose([...destination.repositories.keys()]);
  if (path === undefined) return done(false);
  const vanishes = operator.random.once(2);
  operator.note(`${vanishes ? "delete" : "damage"} ${path}`);
  destination.damage(path, vanishes);
  done(true);
}

function fillDisk(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const disk = random.pick(sim.disks);
  const forMs = random.between(2000, 20_000);
  operator.note(`fill the disk of ${disk.machine} for ${forMs} ms`);
  disk.fullUntil = sim.world.clock.now() + forMs;
  done(true);
}

/** Sometimes it is only a power cut. */
function putDiskBack(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const node = random.pick(sim.world.workers);
  if (node.isSwitchedOff) return done(false);
  const isPutBack = !random.once(4);
  operator.note(`${isPutBack ? "put back the disk" : "cut the power"} of ${node.name}`);
  node.lose();
  if (isPutBack) sim.oldDisks.putBack(sim.disk(node.name));
  sim.world.clock.after(random.between(50, random.once(4) ? 8000 : 1000), () => node.startAll());
  done(isPutBack);
}

function runContainer(operator: Operator, done: Done): void {
  const set = operator.choose(operator.sim.sets.filter(({ captures }) => !captures));
  const name = set?.volumes[0];
  if (set?.owner === undefined || name === undefined) return done(false);
  operator.note(`run a container with ${name}`);
  operator.sim.disk(set.owner.nodeName).containers.add(name);
  done(true);
}
