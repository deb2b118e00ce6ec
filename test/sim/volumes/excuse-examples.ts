/** For each excuse, a script that needs it. They run the real cluster under the usual checks. */
import { must } from "@skein/common/assert";
import type { ServiceSpec } from "@skein/common/model/service";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { ExcuseExample } from "../excuse-tests.ts";
import { serviceSpec } from "../world/operator.ts";
import type { SimNode } from "../world/sim-node.ts";
import type { ExcuseName } from "./excuses.ts";
import { prune, retire } from "./node-actions.ts";
import { checkProgress } from "./progress-checks.ts";
import { startCluster } from "./run-volume-seed.ts";
import { ScriptedUser } from "./scripted-user.ts";
import { create } from "./service-actions.ts";
import { SLOT_TEMPLATE, toggleSharing, withSources } from "./specs.ts";
import type { Directory } from "./volume-disk.ts";
import { VolumeWorld } from "./volume-world.ts";

type User = ScriptedUser<VolumeWorld>;

const BESIDE_GLOBAL = "placed together with a global task";
const GLOBAL = { kind: "global" } as const;
const TWO = { kind: "replicated", replicas: 2 } as const;

/** `where` is the end of a constraint on the host name, such as "==worker-1". */
function build(name: string, sources: readonly string[], where?: string): ServiceSpec {
  const spec = withSources(serviceSpec(name, 1, 0), sources);
  const process = { ...spec.task.process, env: ["STOP_MS=0"] };
  const constraints = where === undefined ? [] : [`node.hostname${where}`];
  return { ...spec, task: { ...spec.task, process, constraints } };
}

/** Waits until a task has appended to the service's volumes, and its node has reported that. */
function deploy(user: User, spec: ServiceSpec): void {
  const { sim } = user;
  const before = sim.writtenBy.size;
  user.put(spec);
  user.until(`${spec.name} starts`, () => sim.writtenBy.size > before);
  sim.world.run(200);
  for (const { liveWorker } of sim.world.workers) liveWorker?.volumeReporter?.report(() => {});
  sim.world.run(100);
}

function findDirectory({ sim }: User, node: SimNode, name: string): Directory {
  return must(sim.disk(node.name).present.get(name), name);
}

function findCopy({ sim }: User, name: string): VolumeCopy {
  return must(sim.history.view.copiesOfVolume(name)[0], name);
}

function hide(user: User, node: SimNode, name: string): Directory {
  const directory = findDirectory(user, node, name);
  user.sim.disk(node.name).hide(directory);
  return directory;
}

function endTasks({ machine }: SimNode): void {
  for (const { spec } of machine.running()) machine.end(spec.taskId, 1);
}

function play(script: (user: User) => void): ExcuseExample {
  return () => {
    const sim = new VolumeWorld(1);
    startCluster(sim);
    script(new ScriptedUser(sim));
    return sim.excuses.report;
  };
}

const severalNodes = play((user) => {
  deploy(user, build("db", ["data"], "==worker-1"));
  deploy(user, build("report", ["data"], "==worker-2"));
  user.remove("db");
  user.remove("report");
  deploy(user, { ...build("agent", ["data"], "==worker-3"), mode: GLOBAL });

  deploy(user, build("web", ["uploads"]));
  deploy(user, { ...build("web", ["uploads"]), mode: TWO });

  const own = `queue-${SLOT_TEMPLATE}`;
  deploy(user, build("cron", ["spool"], "==worker-1"));
  deploy(user, { ...build("mail", [own], "!=worker-1"), mode: TWO });
  deploy(user, { ...build("mail", [own, "spool"]), mode: TWO });
});

const overlap = play((user) => {
  const update = {
    parallelism: 1,
    delayMs: 0,
    failureAction: "pause",
    monitorMs: 0,
    maxFailureRatioMilli: 0,
    order: "start-first",
  } as const;
  const spec = { ...toggleSharing(build("web", ["uploads"])), update };
  deploy(user, spec);
  deploy(user, { ...spec, task: { ...spec.task, forceUpdate: 1 } });
});

const rename = play((user) => {
  deploy(user, build("db", ["data"], "==worker-1"));
  deploy(user, build("report", ["data"], "==worker-2"));
  user.remove("db");
  user.remove("report");
  user.sim.renamedFrom.set("postgres", "db");
  deploy(user, build("postgres", ["data"]));
});

/** The copy on the second worker is still empty when the user forgets it. */
const forgetAfterPlacement = play((user) => {
  const { history } = user.sim;
  const node = user.worker(2);
  const countPlaced = (): number => history.listPlacements("data", node.name).length;
  deploy(user, build("db", ["data"], "==worker-1"));
  user.cutOff(node);
  user.put(build("report", ["data"], "==worker-2"));
  user.until("report has a node", () => countPlaced() === 1);
  user.remove("report");
  user.put(toggleSharing(build("export", ["data"])));
  user.until("export has a node", () => countPlaced() === 2);
  user.sim.world.run(1);

  const copy = history.view.copiesOfVolume("data").find(({ nodeName }) => nodeName === node.name);
  user.request((done) => retire(user, must(copy, "the copy"), undefined, done));
  user.cutOff();
  user.until("export starts", () => user.listMachines("export").length > 0);
});

/** Both tasks must reach the scheduler at once, so the script tries several short delays. */
const besideGlobalTask = play((user) => {
  const { world, excuses } = user.sim;
  deploy(user, build("db", ["data"], "==worker-1"));
  user.remove("db");
  const isDone = (): boolean => excuses.report.needed.includes(BESIDE_GLOBAL);
  for (let attempt = 0; attempt < 40 && !isDone(); attempt += 1) {
    const log = `log${attempt}`;
    const agent = { ...build(`agent${attempt}`, [log], "==worker-2"), mode: GLOBAL };
    const db = build(`db${attempt}`, ["data", log]);
    world.run(200);

    // The global task starts first.
    user.cutOff(user.worker(1));
    user.send(create(user, agent), () => {});
    world.run(attempt % 4);
    user.send(create(user, db), () => {});
    world.run(100);
    user.cutOff();
    world.run(500);
    for (const { name } of [agent, db]) user.remove(name);
  }
});

const unreportedFiles = play((user) => {
  const node = user.worker(1);
  user.cutOff(node);
  user.sim.disk(node.name).open("data").lines.push({ replica: "", at: 0 });
  deploy(user, build("db", ["data"], "==worker-2"));
});

const unreportedDirectory = play((user) => {
  const { sim } = user;
  const node = user.worker(1);
  const disk = sim.disk(node.name);
  user.put(build("db", ["data"], "==worker-1"));
  user.until("the directory exists", () => disk.present.has("data"));
  user.cutOff(node);
  user.until("db starts", () => user.listMachines("db").length > 0);
  node.lose();
  hide(user, node, "data");
  const empty = disk.open("data");
  user.waitForState(node, "down");
  user.cutOff();
  node.startAll();
  user.until("db starts again", () => empty.lines.length > 0);
});

const removedNode = play((user) => {
  const node = user.worker(3);
  deploy(user, build("web", ["uploads"], "==worker-1"));
  deploy(user, { ...build("agent", ["uploads", "cache"], "==worker-3"), mode: GLOBAL });
  user.sim.removedMachines.add(node.name);
  user.removeNode(node);
  deploy(user, { ...build("web", ["uploads"]), mode: TWO });

  hide(user, node, "cache");
  user.rejoin(node);
  user.until("agent starts again", () => user.listMachines("agent").length > 0);
});

const prunes = play((user) => {
  const { sim } = user;
  const node = user.worker(1);
  deploy(user, build("db", ["data"], "==worker-1"));
  user.request((done) => retire(user, findCopy(user, "data"), undefined, done));
  endTasks(node);
  user.until("db starts again", () => findDirectory(user, node, "data").lines.length > 1);
  user.remove("db");

  deploy(user, build("web", ["uploads"], "==worker-1"));
  user.remove("web");
  const directory = hide(user, node, "uploads");
  user.until("it is missing", () => findCopy(user, "uploads").isMissing === true);
  user.request((done) => retire(user, findCopy(user, "uploads"), undefined, done));
  sim.disk(node.name).reveal(directory);
  user.request((done) => prune(user, node, done));
});

const waits = play((user) => {
  const [first, second, third] = [user.worker(1), user.worker(2), user.worker(3)];
  deploy(user, build("excluded", ["one"], "==worker-1"));
  deploy(user, build("drained", ["two"], "==worker-2"));
  deploy(user, build("removed", ["three"], "==worker-3"));
  deploy(user, build("missing", ["four"], "==worker-1"));

  user.put(build("nowhere", ["five"], "==worker-4"));
  user.put(build("excluded", ["one"], "!=worker-1"));
  user.put(build("apart", ["one", "two"]));
  hide(user, first, "four");
  endTasks(first);
  user.setAvailability(second, "drain");
  user.sim.removedMachines.add(third.name);
  user.removeNode(third);
  checkProgress(user.sim);
});

export const EXCUSE_EXAMPLES: Readonly<Record<ExcuseName, ExcuseExample>> = {
  "copy given up after the placement": forgetAfterPlacement,
  "directory vanished before a report": unreportedDirectory,
  "files not reported yet": unreportedFiles,
  "machine joined again": removedNode,
  "rename is ambiguous": rename,
  "global task": severalNodes,
  [BESIDE_GLOBAL]: besideGlobalTask,
  "sibling has the copy": severalNodes,
  "replicas beside a removed node": removedNode,
  "replicas with two volumes": severalNodes,
  "constraints rule the copy out": severalNodes,
  "volume is shared": overlap,
  "retired copy used again": prunes,
  "retired copy was out of sight": prunes,
  "no node meets the constraints": waits,
  "data is on an excluded node": waits,
  "data is on a drained node": waits,
  "data is on a removed node": waits,
  "directory is missing": waits,
  "volumes are on different nodes": waits,
};
