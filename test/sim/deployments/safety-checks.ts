/**
 * What must hold throughout a round. Each check runs at every event that could break it, and
 * excuses.ts has the exceptions.
 *
 *   - Two singletons never run at once, whatever their names.
 *   - Nothing stops a migration.
 *   - No version starts before its migration has succeeded.
 *   - Until a migration has ended, deploying stops no server and costs no request.
 *   - A faulty version takes at most one slot from a good one, goes back soon, and never succeeds.
 */
import { assert, must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { slotKey } from "@skein/common/model/task";
import { listActiveServices } from "@skein/manager/leader/orchestrator/slot-state";
import type { ClusterView } from "@skein/manager/store/view";
import type { RunSpec } from "@skein/worker/engine/engine";
import type { SimTaskProcess } from "../world/sim-engine.ts";
import { DeploymentExcuses, type FaultyVersion, type RoundFacts } from "./excuses.ts";
import { repeat } from "./ingress.ts";
import { TRIAL_MS } from "./rounds.ts";
import { type ShopOperator, VERSION_BY_HAND } from "./shop-operator.ts";
import { readRevisionVersion, readRole, readVersion, type ShopVersions } from "./shop-versions.ts";
import type { Role, SimShop } from "./sim-shop.ts";

/** A trial, and the time in which a rollback collects its evidence. */
const VERDICT_MS_MAX = TRIAL_MS + 8000;
const STOP_MS_MAX = 400;

export class SafetyChecks {
  /** When each task's process began. */
  readonly startTimes = new Map<TaskId, number>();
  readonly excuses: DeploymentExcuses;
  readonly #shop: SimShop;
  readonly #operator: ShopOperator;
  readonly #versions: ShopVersions;
  readonly #migrations: SimTaskProcess[] = [];
  /** When each faulty version that is in force began to run. */
  readonly #badSince = new Map<number, number>();
  /** The version of each slot's task, and whether it took the slot from a good version. */
  #slots = new Map<string, { readonly version: number; readonly isTaken: boolean }>();
  /** The versions of the web service that have run with no other beside them. */
  readonly #loners = new Set<number>();
  /** By revision number. */
  readonly #outcomes = new Map<number, string | undefined>();
  /** The role and version of each process that began, and was not stopped: "web 1". */
  readonly #starts = new Map<TaskId, string>();
  /** That of the manager which has applied the most. */
  #view: ClusterView | undefined;
  #index = 0;
  #round: { readonly migrations: number; readonly lost: number } | undefined;

  constructor(shop: SimShop, operator: ShopOperator, versions: ShopVersions) {
    this.#shop = shop;
    this.#operator = operator;
    this.#versions = versions;
    this.excuses = new DeploymentExcuses(
      () => this.#readFacts(),
      (line) => shop.world.note(line),
    );

    const random = shop.random.fork("stops");
    for (const { machine } of shop.world.workers) {
      const { began } = machine;
      machine.began = (spec) => {
        began?.(spec);
        this.#checkStart(spec);
      };
      machine.workload = {
        prepare: () => undefined,
        start: () => undefined,
        getStopMs: (spec) => {
          if (machine.processes.get(spec.taskId)?.state === "running") this.#checkStop(spec);
          return random.below(STOP_MS_MAX);
        },
      };
    }
    repeat(
      shop.world.clock,
      () => 250,
      () => this.#checkTimes(),
    );
  }

  beginRound(): void {
    this.#round = { migrations: this.#migrations.length, lost: this.#shop.lost };
    this.excuses.beginRound();
  }

  endRound(): void {
    this.#round = undefined;
  }

  #readFacts(): RoundFacts {
    const starts = [...this.#starts.values()];
    return {
      now: this.#shop.world.clock.now(),
      attempts: this.#operator.attempts,
      revisions: this.#view?.stacks.list()[0]?.revisions ?? [],
      versions: this.#versions,
      hasLostMigration: this.#migrations.slice(this.#round?.migrations).some((row) => row.isLost),
      isSiteDown: this.#shop.isDown,
      hasRunAlone: (version) => this.#loners.has(version),
      countStarts: (role, version) => starts.filter((row) => row === `${role} ${version}`).length,
    };
  }

  /** For each log entry, on the manager that applies it first. */
  checkStore(view: ClusterView): void {
    if (view.index <= this.#index) return;
    this.#index = view.index;
    this.#view = view;

    for (const revision of view.stacks.list()[0]?.revisions ?? []) {
      if (this.#outcomes.get(revision.number) === revision.outcome) continue;
      this.#outcomes.set(revision.number, revision.outcome);
      const version = readRevisionVersion(revision);
      const { number, outcome, failure = {} } = revision;
      this.#shop.world.note(
        `revision ${number}, v${version}: ${outcome} ${JSON.stringify(failure)}`,
      );

      const role = this.#versions.getBadRole(version);
      if (outcome !== "succeeded" || role === undefined) continue;
      this.excuses.require(
        { kind: "a faulty version succeeds", ...findVersion(view, role, version) },
        `revision ${number} succeeded with faulty v${version}`,
      );
    }
    this.#checkSlots(view);
  }

  #checkSlots(view: ClusterView): void {
    const before = this.#slots;
    this.#slots = new Map();
    for (const { serviceId, slot, taskId } of view.slots.list()) {
      const task = taskId && view.tasks.get(taskId);
      if (task === undefined || readRole(task.spec) !== "web") continue;
      const version = readVersion(task.spec);
      const id = slotKey(serviceId, slot);
      const last = before.get(id);
      const isTaken = last !== undefined && this.#versions.getBadRole(last.version) !== "web";
      this.#slots.set(id, last?.version === version ? last : { version, isTaken });
    }

    const taken = [...this.#slots.values()]
      .filter(({ version, isTaken }) => isTaken && this.#versions.getBadRole(version) === "web")
      .map(({ version }) => version);
    for (const version of taken.filter((row, at) => taken.indexOf(row) < at)) {
      this.excuses.require(
        { kind: "a faulty version stays", ...findVersion(view, "web", version) },
        `faulty v${version} of web got past its trial slot`,
      );
    }
  }

  #checkStart(spec: RunSpec): void {
    const { world } = this.#shop;
    const [role, version] = [spec.env["ROLE"], Number(spec.env["V"])];
    world.note(`${role} v${version} starts: ${spec.taskId}`);
    this.#starts.set(spec.taskId, `${role} ${version}`);
    this.startTimes.set(spec.taskId, world.clock.now());
    if (this.#versions.getBadRole(version) === role && !this.#badSince.has(version))
      this.#badSince.set(version, world.clock.now());

    const peers = world.workers
      .flatMap(({ machine }) => machine.running())
      .filter((process) => process.spec.env["ROLE"] === role);
    assert(role !== "worker" || peers.length === 1, () => "two singletons run at once");

    if (role === "migrate") {
      this.#migrations.push(...peers.filter((process) => process.spec === spec));
      return;
    }
    const isMigrated = this.#migrations.some(
      (process) => hasSucceeded(process) && Number(process.spec.env["V"]) === version,
    );
    assert(
      isMigrated || version > VERSION_BY_HAND,
      () => `${role} v${version} started before its migration had ended`,
    );
  }

  #checkStop({ env, taskId }: RunSpec): void {
    const what = `${env["ROLE"]} v${env["V"]}`;
    this.#shop.world.note(`${what} is stopped: ${taskId}`);
    this.#starts.delete(taskId);

    if (env["ROLE"] !== "migrate") {
      assert(!this.#isOnlyMigrating(), () => `${what} was stopped before a migration had ended`);
      return;
    }
    this.excuses.require({ kind: "a migration is stopped" }, `${what} was cut short`);
  }

  #checkTimes(): void {
    const { view, world, lost } = this.#shop;
    const isClosed = this.#isOnlyMigrating() && lost !== this.#round?.lost;
    assert(!isClosed, () => "a request failed before a migration had ended");
    if (view === undefined) return;

    const [only, other] = new Set(this.#shop.listVersions().filter((row) => row.startsWith("web")));
    if (only !== undefined && other === undefined) this.#loners.add(Number(only.split(" ")[1]));

    for (const [version, since] of this.#badSince) {
      const role = must(this.#versions.getBadRole(version), "a faulty role");
      const faulty = findVersion(view, role, version);
      const ms = world.clock.now() - since;
      if (faulty.service === undefined) this.#badSince.delete(version);
      else if (role !== "migrate" && ms > VERDICT_MS_MAX) this.#checkOverdue(faulty, ms);
    }
  }

  #checkOverdue(faulty: FaultyVersion, ms: number): void {
    const message = `faulty v${faulty.version} of ${faulty.role} is in force after ${ms} ms`;
    const late = { overdueMs: ms - VERDICT_MS_MAX, dueMs: VERDICT_MS_MAX };
    if (this.excuses.maybeExcuse({ kind: "a faulty version stays", ...faulty }, message)) return;
    this.excuses.require({ kind: "a verdict is late", ...late }, message);
  }

  #isOnlyMigrating(): boolean {
    if (this.#round === undefined) return false;
    const isDeploying = this.#operator.attempts.every(
      ({ action }) => action.kind === "deploy" || action.kind === "same file",
    );
    return isDeploying && !this.#migrations.slice(this.#round.migrations).some(hasSucceeded);
  }
}

function findVersion(view: ClusterView, role: Role, version: number): FaultyVersion {
  const service = listActiveServices(view).find(
    ({ spec }) => readRole(spec.task) === role && readVersion(spec.task) === version,
  );
  return { role, version, service };
}

function hasSucceeded({ state, exitCode }: SimTaskProcess): boolean {
  return state === "exited" && exitCode === 0;
}
