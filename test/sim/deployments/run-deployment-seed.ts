/**
 * Runs one seed of the deployment simulator. In each round, an operator starts two or three
 * commands or faults without waiting for the earlier ones. The stack is then checked at rest.
 * A good deployment must repair whatever the operator has left broken.
 */
import type { Service } from "@skein/common/model/service";
import { isSupervised } from "@skein/common/model/stack";
import { isTrialOpen } from "@skein/common/model/trial";
import { countRunningTasks } from "@skein/manager/leader/orchestrator/dependencies";
import { getRollout } from "@skein/manager/leader/orchestrator/rollout";
import { listActiveServices } from "@skein/manager/leader/orchestrator/slot-state";
import type { Manager } from "@skein/manager/manager";
import { SeedError, type SeedReport } from "../report.ts";
import { SimRandom } from "../sim-random.ts";
import { SafetyChecks as ClusterChecks } from "../world/checks.ts";
import { nodesReady } from "../world/run-seed.ts";
import type { SimTaskProcess } from "../world/sim-engine.ts";
import type { DeploymentExcuses } from "./excuses.ts";
import { checkRepeatedRollback, checkRest } from "./outcome-checks.ts";
import { isDuringTrial, isLeaving } from "./round-facts.ts";
import { drawRound, drawShape, type Round, type ShopShape, type Step } from "./rounds.ts";
import { SafetyChecks } from "./safety-checks.ts";
import { type Attempt, ShopOperator } from "./shop-operator.ts";
import { countReplicas, readRole, readVersion, ShopVersions } from "./shop-versions.ts";
import { SimShop } from "./sim-shop.ts";

const ROUNDS = 4;
const VISIT_PAUSE_MS = 100;
/** How long nothing must be in progress. */
const REST_MS = 1500;

const SITUATIONS = [
  "changes that joined a trial",
  "services that left a trial",
  "deployments during a trial",
  "faults during a deployment",
  "renames",
  "rollbacks joined",
  "rollbacks undone",
] as const;
type Situation = (typeof SITUATIONS)[number];

export interface DeploymentSeedOptions {
  readonly seed: number;
  /** In place of the drawn ones, to shrink a failure. */
  readonly shape?: ShopShape;
  readonly rounds?: readonly Round[];
}

export function runDeploymentSeed(options: DeploymentSeedOptions): SeedReport {
  const { seed } = options;
  const random = new SimRandom(seed).fork("rounds");
  const drawn = {
    shape: drawShape(random),
    rounds: Array.from({ length: ROUNDS }, () => drawRound(random)),
  };
  const { shape, rounds } = { ...drawn, ...options };

  const run = new DeploymentRun(seed, shape);
  const { trace, clock } = run.shop.world;
  const begun: Round[] = [];
  try {
    run.start();
    for (const round of rounds) {
      begun.push(round);
      run.play(round);
    }
    run.deployGoodVersion();
  } catch (cause) {
    const error = new SeedError(cause, trace);
    const lines = [{ seed, shape }, ...begun].map((row) => JSON.stringify(row));
    error.message = [error.message, ...lines].join("\n");
    throw error;
  }

  const operations = rounds.flat().length;
  const { counts, excuses } = run;
  const size = { events: clock.ran(), virtualMs: clock.now(), operations };
  return { seed, trace, ...size, counts, excuses: excuses.report };
}

class DeploymentRun {
  readonly shop: SimShop;
  readonly counts = Object.fromEntries(SITUATIONS.map((name) => [name, 0]));
  readonly excuses: DeploymentExcuses;
  readonly #versions: ShopVersions;
  readonly #operator: ShopOperator;
  readonly #safety: SafetyChecks | undefined;
  readonly #cluster = new ClusterChecks();

  constructor(seed: number, shape: ShopShape) {
    this.#versions = new ShopVersions(shape);
    this.shop = new SimShop(seed, {
      getProgram: (role, version) => this.#versions.getProgram(role, version),
      follow: ({ store, view }: Manager) => store.onChange(() => this.#safety?.checkStore(view)),
    });
    this.#operator = new ShopOperator(this.shop, this.#versions);
    this.#safety = new SafetyChecks(this.shop, this.#operator, this.#versions);
    this.excuses = this.#safety.excuses;
  }

  start(): void {
    this.deployGoodVersion();
    this.shop.startVisitors(VISIT_PAUSE_MS);
    this.shop.world.run(REST_MS);
  }

  play(round: Round): void {
    this.#operator.attempts = [];
    this.#safety?.beginRound();
    for (const step of round) {
      this.#waitForMoment(step);
      this.#count(this.#operator.perform(step.action));
      const repeat = checkRepeatedRollback(this.#operator.attempts);
      if (repeat) this.#add(`rollbacks ${repeat}`);
    }
    this.#checkAtRest();
    this.#safety?.endRound();

    const isBroken = (service: Service): boolean =>
      this.#isFaulty(service) || service.updateStatus?.state === "paused";
    const services = listActiveServices(this.#operator.waitForLeader());
    const needsRepair = this.#operator.attempts.some(isLeaving) || services.some(isBroken);
    this.#operator.activateNodes();
    if (needsRepair) this.deployGoodVersion();
  }

  deployGoodVersion(): void {
    this.#operator.perform({ kind: "deploy", migrationMs: 100 });
    this.#checkAtRest();
  }

  #waitForMoment({ from, afterMs }: Step): void {
    const { shop } = this;
    const tried = ["web", "worker"].map((role) => `${role} ${this.#versions.newest}`);
    const isTried = (): boolean => shop.listVersions().some((row) => tried.includes(row));
    if (from === "trial") shop.waitFor("a trial", () => isTried() || this.#isIdle());
    if (from === "rest") this.#waitForRest();
    shop.world.run(afterMs);
  }

  #checkAtRest(): void {
    this.#waitForRest();
    const { world } = this.shop;
    this.#cluster.checkDigests(world);
    checkRest({
      view: this.#operator.waitForLeader(),
      attempts: this.#operator.attempts,
      versions: this.#versions,
      processes: world.workers.flatMap(({ machine }) => machine.running().map(({ spec }) => spec)),
      startTimes: this.#safety?.startTimes ?? new Map(),
      excuses: this.excuses,
    });
  }

  #waitForRest(): void {
    const { clock } = this.shop.world;
    let busyAt = clock.now();
    this.shop.waitFor("rest", () => {
      if (!this.#isIdle()) busyAt = clock.now();
      return clock.now() - busyAt >= REST_MS;
    });
  }

  #isIdle(): boolean {
    const { world } = this.shop;
    const manager = world.leader()?.liveManager;
    if (!manager || !nodesReady(world) || !world.nodes.every((node) => node.hasSession))
      return false;

    const { view } = manager;
    if (view.stacks.list().some(isSupervised)) return false;
    const isEnding = ({ spec }: SimTaskProcess): boolean =>
      spec.env["ROLE"] === "migrate" || view.tasks.get(spec.taskId)?.desired !== "running";
    if (world.workers.some(({ machine }) => machine.running().some(isEnding))) return false;
    return listActiveServices(view).every((service) => {
      const rollout = getRollout(view, service, manager.storeNow());
      const { state } = rollout.current ?? rollout;
      // A replaced task runs on for a few seconds after its rollout is complete.
      const running = countRunningTasks(view, service);
      const hasSpare = state === "complete" && running > countReplicas(service.spec);
      return this.#isFaulty(service) || (state !== "progressing" && !hasSpare);
    });
  }

  #isFaulty({ spec: { task } }: Service): boolean {
    return this.#versions.getBadRole(readVersion(task)) === readRole(task);
  }

  #count(attempt: Attempt): void {
    const { action, revision } = attempt;
    const isDeploying = revision?.outcome === "deploying";
    const isTried = this.shop.view?.services.list().some(({ trial }) => isTrialOpen(trial));

    if (isDuringTrial(attempt))
      this.#add(isLeaving(attempt) ? "services that left a trial" : "changes that joined a trial");
    if (action.kind === "deploy" && isDeploying && isTried) this.#add("deployments during a trial");
    if (action.kind === "deploy" && action.renames) this.#add("renames");
    if (["drain", "reboot", "election"].includes(action.kind) && isDeploying)
      this.#add("faults during a deployment");
  }

  #add(situation: Situation): void {
    this.counts[situation] = (this.counts[situation] ?? 0) + 1;
  }
}
