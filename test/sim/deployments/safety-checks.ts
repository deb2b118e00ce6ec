/**
 * What must hold throughout a round. Each check runs at every event that could break it.
 *
 *   - Two singletons never run at once, whatever their names.
 *   - Only a forced restart or a drain of its own node stops a migration.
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
import { repeat } from "./ingress.ts";
import { hasAction, isAbout, isChosen, isKeptPaused, lacksBaseline } from "./round-facts.ts";
import { TRIAL_MS } from "./rounds.ts";
import { findService, type ShopOperator, VERSION_BY_HAND } from "./shop-operator.ts";
import {
  countReplicas,
  readRevisionVersion,
  readRole,
  readVersion,
  type ShopVersions,
} from "./shop-versions.ts";
import type { Role, SimShop } from "./sim-shop.ts";

/** A trial, and the time in which a rollback collects its evidence. */
const VERDICT_MS_MAX = TRIAL_MS + 8000;
/** Covers a reboot, an election and a singleton's lease. */
const RECOVERY_MS_MAX = 40_000;
const CRASH_LOOP_STARTS = 3;
const STOP_MS_MAX = 400;

export class SafetyChecks {
  /** When each task's process began. */
  readonly startTimes = new Map<TaskId, number>();
  readonly #shop: SimShop;
  readonly #operator: ShopOperator;
  readonly #versions: ShopVersions;
  readonly #migrations: SimTaskProcess[] = [];
  /** When each faulty version that is in force began to run. */
  readonly #badSince = new Map<number, number>();
  /** The version of each slot's task, and whether it took the slot from a good version. */
  #slots = new Map<string, { readonly version: number; readonly isTaken: boolean }>();
  /** The migrations that a drain has stopped. */
  readonly #drained = new Set<TaskId>();
  /** By revision number. */
  readonly #outcomes = new Map<number, string | undefined>();
  /** The role and version of each process that began, and was not stopped: "web 1". */
  readonly #starts = new Map<TaskId, string>();
  #index = 0;
  #round: { readonly migrations: number; readonly lost: number } | undefined;

  constructor(shop: SimShop, operator: ShopOperator, versions: ShopVersions) {
    this.#shop = shop;
    this.#operator = operator;
    this.#versions = versions;

    const random = shop.random.fork("stops");
    for (const [worker, { machine }] of shop.world.workers.entries()) {
      const { began } = machine;
      machine.began = (spec) => {
        began?.(spec);
        this.#checkStart(spec);
      };
      machine.workload = {
        prepare: () => undefined,
        start: () => undefined,
        getStopMs: (spec) => {
          if (machine.processes.get(spec.taskId)?.state === "running")
            this.#checkStop(spec, worker);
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
  }

  endRound(): void {
    this.#round = undefined;
  }

  hasLostMigration(): boolean {
    return this.#migrations
      .slice(this.#round?.migrations)
      .some(({ isLost, spec }) => isLost || this.#drained.has(spec.taskId));
  }

  /** For each log entry, on the manager that applies it first. */
  checkStore(view: ClusterView): void {
    if (view.index <= this.#index) return;
    this.#index = view.index;

    for (const revision of view.stacks.list()[0]?.revisions ?? []) {
      if (this.#outcomes.get(revision.number) === revision.outcome) continue;
      this.#outcomes.set(revision.number, revision.outcome);
      const version = readRevisionVersion(revision);
      const { number, outcome, failure = {} } = revision;
      this.#shop.world.note(
        `revision ${number}, v${version}: ${outcome} ${JSON.stringify(failure)}`,
      );

      const isLeftInPlace = outcome === "failed" && !revision.failure?.undo;
      if (outcome === "succeeded" || isLeftInPlace) this.#excuseCrashes(view, version);

      const isWrong = outcome === "succeeded" && this.#mustFail(version);
      assert(!isWrong, () => `revision ${number} succeeded with faulty v${version}`);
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
      .filter(({ version, isTaken }) => isTaken && this.#mustGoBack("web", version))
      .map(({ version }) => version);
    const twice = taken.find((version, at) => taken.indexOf(version) < at);
    assert(twice === undefined, () => `faulty v${twice} of web got past its trial slot`);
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

  #checkStop({ env, taskId }: RunSpec, worker: number): void {
    const what = `${env["ROLE"]} v${env["V"]}`;
    this.#shop.world.note(`${what} is stopped: ${taskId}`);
    this.#starts.delete(taskId);

    if (env["ROLE"] !== "migrate") {
      assert(!this.#isOnlyMigrating(), () => `${what} was stopped before a migration had ended`);
      return;
    }
    const { attempts } = this.#operator;
    const isDrained = attempts.some(
      ({ action }) => action.kind === "drain" && action.worker === worker,
    );
    const isForced = attempts.some((attempt) => isAbout(attempt, "migrate"));
    assert(isDrained || isForced, () => `${what} was cut short`);
    if (isDrained) this.#drained.add(taskId);
  }

  #checkTimes(): void {
    const { view, world, lost } = this.#shop;
    const isClosed = this.#isOnlyMigrating() && lost !== this.#round?.lost;
    assert(!isClosed, () => "a request failed before a migration had ended");
    if (view === undefined) return;

    const { attempts } = this.#operator;
    if (hasAction(attempts, "reboot") || attempts.some(lacksBaseline)) this.#excuseErrors();

    const limitMs =
      VERDICT_MS_MAX + (hasAction(attempts, "reboot", "election") ? RECOVERY_MS_MAX : 0);
    for (const [version, since] of this.#badSince) {
      const role = must(this.#versions.getBadRole(version), "a faulty role");
      const service = listActiveServices(view).find(
        ({ spec }) => readRole(spec.task) === role && readVersion(spec.task) === version,
      );
      if (service === undefined) {
        this.#badSince.delete(version);
        continue;
      }
      if (role === "migrate" || !this.#mustGoBack(role, version)) continue;
      if (isKeptPaused(view, service) && !this.#shop.isDown) continue;

      const ms = world.clock.now() - Math.max(since, attempts.at(-1)?.at ?? 0);
      assert(ms <= limitMs, () => `faulty v${version} of ${role} is in force after ${ms} ms`);
    }
  }

  /** Without an old task to compare with, errors count only if the site and its nodes were up. */
  #excuseErrors(): void {
    const running = new Set(this.#shop.listVersions().filter((row) => row.startsWith("web")));
    for (const version of this.#badSince.keys()) {
      const isAlone = running.size === 1 && running.has(`web ${version}`);
      if (isAlone && this.#versions.getProgram("web", version).onRequest)
        this.#versions.excuse(version);
    }
  }

  /** A new or renamed service has no trial, so only a crash loop fails it. */
  #excuseCrashes(view: ClusterView, version: number): void {
    const role = this.#versions.getBadRole(version);
    if (!role || role === "migrate" || !this.#versions.getProgram(role, version).crashesAfterMs)
      return;

    const service = findService(view, role);
    const specs = service ? [service, ...(service.history ?? [])] : [];
    if (!service || specs.some(({ spec }) => readVersion(spec.task) !== version)) return;

    const startsMax = CRASH_LOOP_STARTS * countReplicas(service.spec);
    const starts = [...this.#starts.values()].filter((row) => row === `${role} ${version}`);
    if (starts.length <= startsMax) this.#versions.excuse(version);
  }

  #isOnlyMigrating(): boolean {
    if (this.#round === undefined) return false;
    const isDeploying = this.#operator.attempts.every(
      ({ action }) => action.kind === "deploy" || action.kind === "same file",
    );
    return isDeploying && !this.#migrations.slice(this.#round.migrations).some(hasSucceeded);
  }

  #mustFail(version: number): boolean {
    return this.#versions.getBadRole(version) !== undefined && !this.#versions.isExcused(version);
  }

  #mustGoBack(role: Role, version: number): boolean {
    const isBad = this.#versions.getBadRole(version) === role;
    return isBad && this.#mustFail(version) && !isChosen(this.#operator.attempts, role, version);
  }
}

function hasSucceeded({ state, exitCode }: SimTaskProcess): boolean {
  return state === "exited" && exitCode === 0;
}
