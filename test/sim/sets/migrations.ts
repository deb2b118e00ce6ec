/** A migration job that runs beside moves and drains. It needs a database, maybe through a pool. */
import { assert } from "@skein/common/assert";
import { serviceId, type TaskId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { buildDrainReport } from "@skein/manager/api/drain/report";
import { describeVolumeSet } from "@skein/manager/api/volumes/set-status/listing";
import { labelTask } from "../volumes/history.ts";
import type { Action, Done } from "../volumes/operator.ts";
import { serviceSpec } from "../world/operator.ts";
import type { SimMachine } from "../world/sim-engine.ts";
import { admitEverywhere } from "./constraints.ts";
import { moveCopy, type Operator } from "./set-actions.ts";
import { describeSet, type SetWorld } from "./set-world.ts";

const JOB = "migrate";
const POOL = "pool";
const DEPENDS_ON = "skein.depends_on";
const RUN_MS = [2000, 5000, 5000, 10_000, 10_000, 30_000];
/** Covers a move for each set, and a move's wait for its tasks to serve. */
const MOVES_END_MS = 420_000;

export const MIGRATION_ACTIONS: Readonly<Record<string, Action<SetWorld>>> = {
  migrations: { weight: 4, run: migrate },
  "forced migrations": { weight: 1, run: force },
};

export function listDatabases({ history }: SetWorld): readonly Service[] {
  return history.services.filter(({ spec }) => spec.name !== JOB && spec.name !== POOL);
}

export function listReplicated(sim: SetWorld): readonly Service[] {
  return listDatabases(sim).filter(({ spec }) => spec.mode.kind === "replicated");
}

/** One in four fails every time, so it is retried for as long as it exists. */
function migrate(operator: Operator, done: Done): void {
  const { sim, random } = operator;
  const database = operator.choose(listReplicated(sim))?.spec.name;
  if (database === undefined || listRunningMigrations(sim).length > 0) return done(false);

  const env = [`V=${random.below(1000)}`, `EXIT=${random.once(4) ? 1 : 0}`];
  const run = (needed: string): void =>
    put(operator, buildMigration(needed, env), (isAccepted) => {
      if (random.once(2)) done(isAccepted);
      else sim.world.clock.after(300, () => disturb(operator, database, () => done(isAccepted)));
    });

  if (random.once(2)) run(database);
  else put(operator, buildSpec(POOL, database, []), () => run(POOL));
}

/** Moves the database, or drains its node. By chance alone, few moves would meet a migration. */
function disturb(operator: Operator, database: string, done: Done): void {
  const { view } = operator.sim.history;
  const copy = view.volumes.list().find(({ slots }) => slots.includes(`${database}.1`));
  const node = copy && view.nodes.get(copy.nodeId);
  if (copy === undefined || node === undefined) return done(false);
  const hasDrain = operator.sim.servers.some(
    ({ config }) => view.nodes.get(config.nodeId)?.spec.availability === "drain",
  );
  if (hasDrain || operator.random.once(2)) return moveCopy(operator, copy, done);

  const spec = { ...node.spec, availability: "drain" } as const;
  operator.note(`set ${node.id} to drain`);
  operator.send({ kind: "update-node", nodeId: node.id, version: node.version, spec }, done);
}

export function buildMigration(needed: string, env: readonly string[]): ServiceSpec {
  const mode = { kind: "replicated-job", completions: 1, concurrent: 1 } as const;
  return { ...buildSpec(JOB, needed, env), mode };
}

function buildSpec(name: string, needed: string, env: readonly string[]): ServiceSpec {
  const spec = serviceSpec(name, 1, 0);
  const process = { ...spec.task.process, env: [...env, "STOP_MS=0"] };
  const labels = { [DEPENDS_ON]: `${needed}=service_started` };
  return { ...spec, labels, task: { ...spec.task, process } };
}

function put(operator: Operator, spec: ServiceSpec, done: Done): void {
  const found = operator.sim.history.view.serviceByName(spec.name);
  operator.note(`run ${spec.name} with ${spec.labels[DEPENDS_ON]} ${spec.task.process.env}`);
  if (found === undefined) {
    operator.send({ kind: "create-service", serviceId: serviceId(spec.name), spec }, done);
    return;
  }

  const { id, version } = found;
  operator.send({ kind: "update-service", serviceId: id, version, spec, rollback: false }, done);
}

/** The command that a waiting move names. */
export function force(operator: Operator, done: Done): void {
  const spec = operator.sim.history.view.serviceByName(JOB)?.spec;
  if (spec === undefined || listRunningMigrations(operator.sim).length === 0) return done(false);
  put(operator, { ...spec, task: { ...spec.task, forceUpdate: spec.task.forceUpdate + 1 } }, done);
}

/** Lets a job's process exit after a while. Other processes run until they are stopped. */
export function scheduleMigrationExit(sim: SetWorld, machine: SimMachine, id: TaskId): void {
  const { EXIT: code, RUN_MS: runMs } = machine.processes.get(id)?.spec.env ?? {};
  if (code === undefined) return;
  const delayMs = Number(runMs ?? sim.random.pick(RUN_MS));
  sim.world.clock.after(delayMs, () => machine.end(id, Number(code)));
}

/** The job's tasks whose process runs. */
export function listRunningMigrations({ world, history: { view } }: SetWorld): readonly Task[] {
  return world.workers
    .flatMap(({ machine }) => machine.running())
    .flatMap(({ spec }) => view.tasks.get(spec.taskId) ?? [])
    .filter((task) => task.serviceName === JOB);
}

/** No move or drain stops a running migration, or a running task that it needs. */
export function checkTaskStop(sim: SetWorld, before: Task | undefined, task: Task): void {
  const { view } = sim.history;
  const isStopped = before?.desired === "running" && task.desired === "shutdown";
  if (!isStopped || task.status.state !== "running") return;

  const reason = view.slots.get(slotKey(task.serviceId, task.slot))?.reason ?? "";
  if (!/is being moved|is drained/.test(reason)) return;

  const findNeeded = (name = "") =>
    view.serviceByName(name)?.spec.labels[DEPENDS_ON]?.split("=")[0];
  if (![JOB, findNeeded(JOB), findNeeded(findNeeded(JOB))].includes(task.serviceName)) return;

  for (const migration of listRunningMigrations(sim)) {
    // Its own shutdown has passed this check.
    if (migration.desired === "shutdown" && migration.id !== task.id) continue;
    sim.excuses.require(
      { kind: "a task is stopped under a migration", migration },
      `${labelTask(task)} is stopped under a migration: ${reason}`,
    );
  }
}

export function countMigrationWait(sim: SetWorld, { operation }: VolumeSet): void {
  if (!operation?.waitingFor?.includes(`migration ${JOB}`)) return;
  sim.count(`${operation.isDrain ? "drains" : "moves"} that wait for a migration`);
}

/** Every move and drain ends, also beside a migration that keeps failing. Then the job goes. */
export function finishMigrations(sim: SetWorld): void {
  const { world, history } = sim;
  const end = world.clock.now() + MOVES_END_MS;
  for (let fault = findUnfinished(sim); fault !== undefined; fault = findUnfinished(sim)) {
    assert(world.clock.now() < end, fault);
    admitEverywhere(sim);
    world.run(500);
  }

  for (const name of [JOB, POOL]) {
    const service = history.view.serviceByName(name);
    if (service !== undefined) world.write({ kind: "remove-service", serviceId: service.id });
  }
}

function findUnfinished(sim: SetWorld): string | undefined {
  const { view } = sim.history;
  const moving = sim.sets.find(({ operation }) => operation?.kind === "move");
  if (moving !== undefined) return `a move does not end: ${describeSet(moving)}`;

  const node = view.nodes
    .list()
    .find(({ spec }) => spec.role === "worker" && spec.availability === "drain");
  if (node === undefined) return undefined;

  const describe = (set: VolumeSet) =>
    describeVolumeSet(view, set, { wall: sim.wall, progress: [] });
  const context = { view, now: view.time, members: [], describeSet: describe };
  const { outcome, items } = buildDrainReport(context, node);
  if (outcome === "draining") return `a drain does not end: ${items.map(({ text }) => text)}`;
  if (node.status.state !== "ready") return `the drained node ${node.id} is not ready`;

  const [process] = sim.node(node.description.hostname).machine.running();
  if (process !== undefined) {
    const message = `${process.spec.name} runs on a node whose drain has ended`;
    sim.excuses.require({ kind: "a process outlasts its drain", process }, message);
    return message;
  }
  sim.count("drains that end");
  return undefined;
}
