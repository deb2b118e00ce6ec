/** For each excuse, a script that needs it. They run the real cluster under the usual checks. */
import { must } from "@skein/common/assert";
import type { ServiceSpec } from "@skein/common/model/service";
import { planCancel, planMove, planSnapshot } from "@skein/manager/leader/volumes/sets/requests";
import type { ExcuseExample } from "../excuse-tests.ts";
import { ScriptedUser } from "../volumes/scripted-user.ts";
import { withSources } from "../volumes/specs.ts";
import type { SimNode } from "../world/sim-node.ts";
import { drawRequest, passTime, planLabels } from "./backup-actions.ts";
import { ADMITTING, EXCLUDING, labelServer, ON_SSD } from "./constraints.ts";
import { backUpWithout, bringBack, waitFor } from "./drills.ts";
import type { ExcuseName } from "./excuses.ts";
import { findUnsaved, settle } from "./final-checks.ts";
import { buildMigration, finishMigrations, force } from "./migrations.ts";
import { createRebuiltWorld, findNewestUpload, runRebuild } from "./rebuild.ts";
import { restore } from "./restore-actions.ts";
import { setDestination, startCluster } from "./run-set-seed.ts";
import { ask, type Plan, promote } from "./set-actions.ts";
import { PER_NODE } from "./set-disk.ts";
import { SetWorld } from "./set-world.ts";
import { backUpShop, countRuns, createJob, findSet, putService } from "./shop.ts";

type User = ScriptedUser<SetWorld>;

const DB = "db";

/** Only these workers meet the services' constraint from now on. */
function admit({ sim }: User, ...nodes: SimNode[]): void {
  for (const node of nodes) labelServer(sim, node, ADMITTING);
  for (const node of sim.servers) if (!nodes.includes(node)) labelServer(sim, node, EXCLUDING);
}

/** Starts the service on the first worker, and then admits both. */
function deploy(user: User, name: string, { isLabeled }: { readonly isLabeled: boolean }): void {
  const { sim } = user;
  admit(user, user.worker(1));
  putService(sim, name, { constraints: [ON_SSD], isLabeled });
  user.until(`${name} runs`, () => user.listMachines(name).length > 0);
  sim.world.run(200);
  admit(user, ...sim.servers);
  if (isLabeled) waitForSnapshot(user, name);
}

function waitForSnapshot(user: User, name: string, after = 0): void {
  user.until(`${name} has a snapshot`, () =>
    user.sim.sets.some(
      ({ volumes, standby }) => volumes.includes(name) && (standby?.snapshot?.bytes ?? 0) > after,
    ),
  );
}

function readSpec({ sim }: User, name: string): ServiceSpec {
  return must(sim.history.view.serviceByName(name), name).spec;
}

function request(user: User, what: string, plan: Plan): void {
  user.request((done) => ask(user, { what, set: findSet(user.sim, DB), plan }, done));
}

function waitForOperation(user: User): void {
  user.until("the operation ends", () => user.sim.sets.every(({ operation }) => !operation));
}

function mount(user: User, ...sources: string[]): void {
  user.put(withSources(readSpec(user, DB), sources));
  user.until("the set follows", () => findSet(user.sim, DB).volumes.length === sources.length);
}

function moveToSecond(user: User): void {
  const to = user.worker(2).config.nodeId;
  request(user, "move", (context, selector) => planMove(context, selector, { to }));
  waitForOperation(user);
}

function putDiskBack({ sim }: User, node: SimNode): void {
  node.lose();
  sim.oldDisks.putBack(sim.disk(node.name));
}

function restoreNewest(user: User): void {
  const set = findSet(user.sim, DB);
  user.request((done) => restore(user, { set, saved: findNewestUpload(user.sim, set.id) }, done));
}

/** The migration runs on this node for an hour. */
function migrate(user: User, node: SimNode): void {
  const { servers, history } = user.sim;
  const others = servers.filter((one) => one !== node);
  for (const other of others) user.setAvailability(other, "pause");
  user.put(buildMigration(DB, ["EXIT=0", "RUN_MS=3600000"]));
  user.until("the migration runs", () =>
    history.view.tasks
      .list()
      .some(({ iteration, status }) => iteration !== undefined && status.state === "running"),
  );
  for (const other of others) user.setAvailability(other, "active");
}

/** A script that ends in another cluster returns it. */
function play(script: (user: User) => SetWorld | void): ExcuseExample {
  return () => {
    const sim = new SetWorld({ seed: 1, managers: 1, workers: 2 });
    sim.isFaulty = false;
    startCluster(sim);
    return (script(new ScriptedUser(sim)) ?? sim).excuses.report;
  };
}

const promotion = play((user) => {
  deploy(user, DB, { isLabeled: true });
  user.cutOff(user.worker(1));
  user.waitForState(user.worker(1), "down");
  const word = { isOwnerOff: true, mayBeSplit: true };
  user.request((done) => promote(user, findSet(user.sim, DB), word, done));
  waitForOperation(user);
  user.sim.world.run(500);
});

const restoreOverOlderDisk = play((user) => {
  const { sim } = user;
  deploy(user, DB, { isLabeled: true });
  setDestination(sim, true);
  backUpShop(sim);
  sim.oldDisks.renewImages();
  const { latest } = sim.ledger;
  user.until("db writes", () => sim.ledger.latest > latest + 2);
  request(user, "snapshot", planSnapshot);
  waitForSnapshot(user, DB, latest + 2);

  // No capture notices the older disk before the restore has replaced its files.
  sim.stalled.add("capture");
  putDiskBack(user, user.worker(1));
  user.worker(1).startAll();
  user.until("db runs again", () => user.listMachines(DB).length > 0);
  restoreNewest(user);
  waitForOperation(user);
  sim.stalled.clear();
  waitForSnapshot(user, DB, sim.ledger.latest - 1);
});

const olderDiskInTransfer = play((user) => {
  const { sim } = user;
  const { standbys } = sim.disk(user.worker(2).name);
  deploy(user, DB, { isLabeled: false });
  sim.oldDisks.renewImages();
  sim.world.run(1000);
  putService(sim, DB, { constraints: [ON_SSD], isLabeled: true });
  user.until("the files arrive", () => standbys.size > 0);
  putDiskBack(user, user.worker(1));
  putService(sim, DB, { constraints: [ON_SSD], isLabeled: false });
  user.worker(1).startAll();
  user.until("the standby is deleted", () => standbys.size === 0);
});

const cancelledInstall = play((user) => {
  const { sim } = user;
  deploy(user, DB, { isLabeled: true });
  sim.stalled.add("install");
  const to = user.worker(2).config.nodeId;
  request(user, "move", (context, selector) => planMove(context, selector, { to }));
  user.until("the switch", () => findSet(sim, DB).operation?.phase === "installing");
  request(user, "cancel", planCancel);
  waitForOperation(user);
  sim.stalled.clear();
  sim.world.run(2000);
  bringBack(sim);
});

const forcedMigration = play((user) => {
  deploy(user, DB, { isLabeled: false });
  migrate(user, user.worker(1));
  user.setAvailability(user.worker(1), "drain");
  user.request((done) => force(user, done));
  user.until("db has stopped", () => user.listMachines(DB).length === 0);
});

const lostMigration = play((user) => {
  deploy(user, DB, { isLabeled: false });
  migrate(user, user.worker(2));
  user.setAvailability(user.worker(1), "drain");
  user.cutOff(user.worker(2));
  user.waitForState(user.worker(2), "down");
  user.setAvailability(user.worker(2), "drain");
  user.until("db has stopped", () => user.listMachines(DB).length === 0);
});

const drainAfterRestart = play((user) => {
  const { sim } = user;
  const node = user.worker(1);
  deploy(user, DB, { isLabeled: false });
  const spec = readSpec(user, DB);
  const process = { ...spec.task.process, env: ["STOP_MS=3000"] };
  user.put({ ...spec, task: { ...spec.task, process } });
  const findSlow = () => node.machine.running().find(({ spec }) => spec.env["STOP_MS"] !== "0");
  user.until("db is updated", () => findSlow() !== undefined);
  sim.world.run(200);

  // The leader hears of the crash, and the node does not hear its answer.
  const { taskId } = must(findSlow(), "a process").spec;
  node.machine.end(taskId, 1);
  user.until("db has failed", () => sim.history.view.tasks.get(taskId)?.status.state === "failed");
  user.cutOff(node);
  user.setAvailability(node, "drain");
  user.until("the node starts db again", () => findSlow() !== undefined);
  user.cutOff();
  user.until("the node stops db", () => findSlow()?.stopped === true);
  finishMigrations(sim);
});

const unsaved = play((user) => {
  const { sim } = user;
  deploy(user, DB, { isLabeled: true });
  deploy(user, "files", { isLabeled: false });
  setDestination(sim, false);
  backUpShop(sim);
  sim.destination.damage(findSet(sim, DB).offsite?.repository ?? "", false);
  sim.backups.checkStatus();

  user.worker(1).switchOff();
  sim.world.write(planLabels(sim, drawRequest(sim)));
  waitFor(sim, "a backup without the owner", () => findUnsaved(sim));
});

const refusedCopy = play((user) => {
  deploy(user, DB, { isLabeled: true });
  moveToSecond(user);
  mount(user, DB, "log");
  bringBack(user.sim);
});

const splitSet = play((user) => {
  deploy(user, DB, { isLabeled: true });
  setDestination(user.sim, true);
  mount(user, DB, "log");
  moveToSecond(user);
  user.put({ ...withSources(readSpec(user, DB), ["log"]), name: "tail" });
  mount(user, DB);
  bringBack(user.sim);
  waitForOperation(user);
  user.put({ ...withSources(readSpec(user, DB), [DB, "log"]), name: "export" });
  settle(user.sim);
  user.remove("export");
  bringBack(user.sim);
});

const removedNode = play((user) => {
  const { sim } = user;
  const node = user.worker(2);
  deploy(user, DB, { isLabeled: true });
  setDestination(sim, true);
  admit(user, node);
  putService(sim, "files", { constraints: [ON_SSD], isLabeled: false });
  user.until("the directory exists", () => sim.disk(node.name).present.has("files"));
  sim.removedMachines.add(node.name);
  user.removeNode(node);
  user.rejoin(node);
  settle(sim);
});

const excludedNodes = play((user) => {
  const { sim } = user;
  const [first, second] = [user.worker(1), user.worker(2)];
  deploy(user, DB, { isLabeled: false });
  setDestination(sim, true);
  backUpShop(sim);
  admit(user, first);
  backUpShop(sim);

  // The standby gives way to the owner's disk, and returns.
  second.switchOff();
  user.waitForState(second, "down");
  backUpWithout(sim, second);
  user.until("the standby returns", () => findSet(sim, DB).standby?.nodeName === second.name);

  putService(sim, "files", { constraints: [ON_SSD], isLabeled: false });
  putService(sim, "mail", { constraints: [ON_SSD], isLabeled: true });
  backUpShop(sim);
  admit(user);
  for (const { spec } of first.machine.running()) first.machine.end(spec.taskId, 1);
  backUpShop(sim);
});

const excludedInPartition = play((user) => {
  const { sim } = user;
  const [first, second] = [user.worker(1), user.worker(2)];
  deploy(user, DB, { isLabeled: false });
  sim.stalled.add("capture");
  setDestination(sim, true);
  user.until("the first copy begins", () => sim.sets.some(({ captures }) => captures?.jobId));
  sim.world.run(500);
  user.cutOff(first, second);
  user.waitForState(first, "down");
  admit(user, first);
  // Enough time and entries for a node that is connected to have heard.
  for (let left = 5; left > 0; left -= 1) {
    sim.world.run(100);
    passTime(sim, 0);
  }
  sim.stalled.clear();
  user.until("the files arrive", () => sim.disk(second.name).standbys.size > 0);
});

const runBeforeRestore = play((user) => {
  const { sim } = user;
  const node = user.worker(2);
  deploy(user, DB, { isLabeled: true });
  setDestination(sim, true);
  backUpShop(sim);

  // The job's node is slow to hear of the run.
  user.setAvailability(user.worker(1), "pause");
  createJob(sim);
  user.cutOff(node);
  passTime(sim, 60_000);
  user.until("the run has a node", () => countRuns(sim) > 0);
  user.setAvailability(user.worker(1), "active");
  sim.stalled.add("restore");
  restoreNewest(user);
  user.cutOff();
  user.until("the run starts", () => node.machine.running().length > 0);
});

const smallerCluster = play(({ sim }) => {
  putService(sim, PER_NODE, { constraints: [], isLabeled: false });
  createJob(sim);
  setDestination(sim, true);
  backUpShop(sim);
  const rebuilt = createRebuiltWorld(sim, { keepsNames: false, workers: 0 });
  runRebuild(rebuilt);
  return rebuilt;
});

export const EXCUSE_EXAMPLES: Readonly<Record<ExcuseName, ExcuseExample>> = {
  "owner was not off": promotion,
  "user went back in time": promotion,
  "disk was put back": olderDiskInTransfer,
  "snapshot was in transfer": olderDiskInTransfer,
  "user replaced the older disk's files": restoreOverOlderDisk,
  "migration forced": forcedMigration,
  "migration's node is down": lostMigration,
  "node had restarted the task": drainAfterRestart,
  "damage before the next check": unsaved,
  "volume's server is off": unsaved,
  "volume is uncovered": unsaved,
  "volumes are on different nodes": splitSet,
  "node removed before it reported": removedNode,
  "data is on an excluded node": excludedNodes,
  "machine joined again": removedNode,
  "install was cancelled": cancelledInstall,
  "promotion would displace or split volumes": refusedCopy,
  "volume has left the set": splitSet,
  "label asks for the standby": excludedNodes,
  "no other node qualifies": excludedNodes,
  "standby's node was excluded later": excludedNodes,
  "standby's node has not heard": excludedInPartition,
  "standby returns": excludedNodes,
  "run had its node": runBeforeRestore,
  "run beside a surplus copy": smallerCluster,
  "fewer nodes than copies": smallerCluster,
};
