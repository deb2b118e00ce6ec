/** Every exception to the deployment simulator's checks. ../excuses.ts has the rules. */
import type { Service } from "@skein/common/model/service";
import type { StackRevision, UndoRow } from "@skein/common/model/stack";
import { type BreachOf, type Excuse, ExcuseLedger, type Quote } from "../excuses.ts";
import {
  hasAction,
  isAbout,
  isLeaving,
  lacksBaseline,
  readWrittenVersion,
  writesStack,
} from "./round-facts.ts";
import { type Attempt, VERSION_BY_HAND } from "./shop-operator.ts";
import { countReplicas, readRole, readVersion, type ShopVersions } from "./shop-versions.ts";
import type { Role } from "./sim-shop.ts";

/** Covers a reboot, an election and a singleton's lease. */
const RECOVERY_MS_MAX = 40_000;
const CRASH_LOOP_STARTS = 3;

export interface FaultyVersion {
  readonly role: Role;
  readonly version: number;
  /** The service that has the version, if one has. */
  readonly service: Service | undefined;
  /** At rest: the version of each process. */
  readonly running?: readonly number[];
}

/** What each kind of failed check knows. */
interface Breaches {
  readonly "a faulty version succeeds": FaultyVersion;
  /** It takes a second slot, outlasts its verdict, or is in force at rest. */
  readonly "a faulty version stays": FaultyVersion;
  readonly "a verdict is late": { readonly overdueMs: number; readonly dueMs: number };
  readonly "a migration is stopped": object;
  readonly "a service is missing": { readonly role: Role };
  /** `running` has the version of each process. */
  readonly "other versions run": { readonly service: Service; readonly running: readonly number[] };
  readonly "a change by hand is lost": { readonly attempt: Attempt };
  readonly "a good version fails": object;
  readonly "a service lacks the version": { readonly service: Service; readonly attempt: Attempt };
}
export type Breach = BreachOf<Breaches>;

/** What the simulator has seen. The attempts and the migrations are those of the current round. */
export interface RoundFacts {
  readonly now: number;
  readonly attempts: readonly Attempt[];
  readonly revisions: readonly StackRevision[];
  readonly versions: ShopVersions;
  readonly hasLostMigration: boolean;
  /** A visitor's request has just failed. */
  readonly isSiteDown: boolean;
  /** Whether a version of the web service has run with no other version beside it. */
  hasRunAlone(version: number): boolean;
  /** The processes of a version that began, and that Skein did not stop. */
  countStarts(role: Role, version: number): number;
}

/** Quotes the first cell of a row of a table. */
function quoteRow(cell: string): Quote {
  return { page: "reference/deployments.md", text: `| ${cell} |` };
}

const LEAVES_ROW = "`service rollback` to the old version, `service rm`, a scale to 0";

/** excuse-examples.ts has a round that needs each. */
export const EXCUSES = [
  {
    name: "rolled back to a fault",
    reason: "The user chose that version, and a rollback has no trial.",
    manual: quoteRow("You roll back to a faulty version"),
    applies: (breach, { attempts }) =>
      breach.kind === "a faulty version stays" && attempts.some((row) => rollsBackTo(row, breach)),
  },
  {
    name: "scaled to 0 on trial",
    reason: "A service without tasks cannot show its fault.",
    manual: quoteRow(LEAVES_ROW),
    applies: (breach, facts) =>
      breach.kind === "a faulty version stays" &&
      listVersionsScaledToZero(breach, facts).includes(breach.version),
  },
  {
    name: "old version scaled to 0",
    reason: "A rollback would scale the service to 0 again.",
    manual: quoteRow("`scaled-up-failing`"),
    applies: (breach, facts) =>
      breach.kind === "a faulty version stays" &&
      listVersionsScaledToZero(breach, facts).some((version) => version < breach.version),
  },
  {
    name: "paused with a fault that no visitor meets",
    reason: "A rollback is a risk, and the old tasks get all requests.",
    manual: quoteRow("`risky-needs-failed`"),
    applies: (breach, facts) => breach.kind === "a faulty version stays" && isIdle(breach, facts),
  },
  {
    name: "paused with two versions",
    reason: "A rollback is a risk, and the update needs a service that has failed.",
    manual: quoteRow("`risky-needs-failed`"),
    applies: (breach, facts) => breach.kind === "other versions run" && isServed(breach, facts),
  },
  {
    name: "new service crashes",
    reason: "A new service has no trial, so only a crash loop fails it.",
    manual: quoteRow("The service is new or renamed"),
    applies: (breach, facts) => isFaulty(breach) && crashesWithoutTrial(breach, facts),
  },
  {
    name: "site was down",
    reason: "Nothing shows that the errors began with the new version.",
    manual: quoteRow(
      "The site is down when the deployment starts, as during a stop-first restart, " +
        "and no old task serves",
    ),
    applies: (breach, facts) =>
      isFaulty(breach) &&
      failsAlone(breach, facts) &&
      facts.attempts.some((row) => lacksBaseline(row) && readWrittenVersion(row) <= breach.version),
  },
  {
    name: "node went down",
    reason: "The lost node may be the cause of the errors.",
    manual: quoteRow(
      "A node or an unchanged service goes down during the deployment, and no old task serves",
    ),
    applies: (breach, facts) =>
      isFaulty(breach) && failsAlone(breach, facts) && hasAction(facts.attempts, "reboot"),
  },
  {
    name: "trial restarted by hand",
    reason: "The new tasks need a trial of their own.",
    manual: quoteRow("`scale`, `restart`, `service update`, `secret update`"),
    applies: (breach, { attempts, now }) =>
      breach.kind === "a verdict is late" &&
      attempts.some(
        (row) => row.command?.kind === "update-service" && now - row.at <= breach.dueMs,
      ),
  },
  {
    name: "trial restarted by a fault",
    reason: "Nobody has watched the whole trial.",
    manual: quoteRow("The leader changes, or the node of the task on trial goes down"),
    applies: (breach, { attempts }) =>
      breach.kind === "a verdict is late" &&
      hasAction(attempts, "reboot", "election") &&
      breach.overdueMs <= RECOVERY_MS_MAX,
  },
  {
    name: "migration lost its node",
    reason: "Half a migration may have run, and its policy forbids another run.",
    manual: quoteRow("A node goes down while it runs a migration"),
    applies: (breach, facts) => breach.kind === "a good version fails" && facts.hasLostMigration,
  },
  {
    name: "migration forced",
    reason: "The user asked to stop it.",
    manual: quoteRow("`service update --force` of the migration"),
    applies: (breach, { attempts }) =>
      breach.kind === "a migration is stopped" && attempts.some((row) => isAbout(row, "migrate")),
  },
  {
    name: "service left",
    reason: "The user took a service out, so the deployment cannot be completed.",
    manual: quoteRow(LEAVES_ROW),
    applies: (breach, { attempts }) =>
      breach.kind === "a good version fails" &&
      attempts.slice(attempts.findLastIndex(writesStack)).some(isLeaving),
  },
  {
    name: "service removed by hand",
    reason: "The user removed it.",
    manual: quoteRow(LEAVES_ROW),
    applies: (breach, { attempts }) =>
      breach.kind === "a service is missing" &&
      attempts.some((row) => row.action.kind === "remove" && isAbout(row, breach.role)),
  },
  {
    name: "held change replaces an update",
    reason: "The update changed the old version, which the held one replaces.",
    manual: quoteRow("The same, while the service's change waits for a migration"),
    applies: (breach) =>
      breach.kind === "a change by hand is lost" && breach.attempt.service?.held !== undefined,
  },
  {
    name: "rollback stays on trial",
    reason: "The version that it returns to is the one on trial.",
    manual: quoteRow("`service rollback` after a restart or a scale"),
    applies: (breach) =>
      breach.kind === "a change by hand is lost" &&
      breach.attempt.action.kind === "service rollback" &&
      !isLeaving(breach.attempt),
  },
  {
    name: "new service removed with its update",
    reason: "The rollback removes a service that the deployment added.",
    manual: quoteRow("`any-other`"),
    applies: (breach, { revisions }) =>
      breach.kind === "a change by hand is lost" &&
      findResult(breach.attempt.service, revisions)?.action === "removed",
  },
  {
    name: "rollback does not go back twice",
    reason: "The automatic rollback has already dealt with the service.",
    manual: quoteRow("`stack rollback` after an automatic rollback"),
    applies: (breach, { revisions }) =>
      breach.kind === "a service lacks the version" &&
      breach.attempt.action.kind === "stack rollback" &&
      isLeftByRollback(breach.service, revisions),
  },
] as const satisfies readonly Excuse<Breach, RoundFacts>[];

export type ExcuseName = (typeof EXCUSES)[number]["name"];

function isFaulty(breach: Breach): breach is Breach & FaultyVersion {
  return breach.kind === "a faulty version succeeds" || breach.kind === "a faulty version stays";
}

/** A service that never had another version has no trial, so only a crash loop fails it. */
function crashesWithoutTrial(
  { role, version, service }: FaultyVersion,
  facts: RoundFacts,
): boolean {
  if (!service || !facts.versions.getProgram(role, version).crashesAfterMs) return false;
  const isNew = (service.history ?? []).every(({ spec }) => readVersion(spec.task) === version);
  const startsMax = CRASH_LOOP_STARTS * countReplicas(service.spec);
  return isNew && facts.countStarts(role, version) <= startsMax;
}

/** The version answers with errors, and no old task was there to compare it with. */
function failsAlone({ role, version }: FaultyVersion, facts: RoundFacts): boolean {
  const { onRequest } = facts.versions.getProgram(role, version);
  return onRequest !== undefined && facts.hasRunAlone(version);
}

function rollsBackTo(attempt: Attempt, { role, version }: FaultyVersion): boolean {
  const { command } = attempt;
  if (!isAbout(attempt, role) || command?.kind !== "update-service") return false;
  return command.rollback && readVersion(command.spec.task) === version;
}

function listVersionsScaledToZero({ role }: FaultyVersion, { attempts }: RoundFacts): number[] {
  return attempts.flatMap(({ action, service }) => {
    const isZero = action.kind === "scale" && action.role === role && action.replicas === 0;
    return isZero && service ? readVersion(service.spec.task) : [];
  });
}

/** What the last automatic rollback did with the service. */
function findResult(
  service: Service | undefined,
  revisions: readonly StackRevision[],
): UndoRow | undefined {
  const { undo = [] } = revisions.findLast(({ failure }) => failure?.undo)?.failure ?? {};
  return undo.find((row) => row.service === service?.spec.name);
}

/** The automatic rollback has kept the service, or has given it a version that was set by hand. */
function isLeftByRollback(service: Service, revisions: readonly StackRevision[]): boolean {
  const result = findResult(service, revisions);
  if (result?.isKept) return true;
  return result?.action === "returned" && readVersion(service.spec.task) > VERSION_BY_HAND;
}

function isKeptPaused(service: Service | undefined, { revisions }: RoundFacts): boolean {
  const isPaused = service?.updateStatus?.state === "paused";
  return isPaused && findResult(service, revisions)?.isKept === true;
}

/** The fault shows only in requests, and the old tasks get them all. A crash has no such excuse. */
function isIdle({ role, version, service, running }: FaultyVersion, facts: RoundFacts): boolean {
  const { onRequest } = facts.versions.getProgram(role, version);
  if (!service || !isKeptPaused(service, facts) || !onRequest || facts.isSiteDown) return false;
  if (running === undefined) return true;

  // Only the slot on trial may have the version.
  const others = running.filter((other) => facts.versions.getBadRole(other) !== role).length;
  return (
    others > 0 && running.length - others === 1 && running.length >= countReplicas(service.spec)
  );
}

/** Every replica of a paused service runs, and none of them is faulty. */
function isServed(
  { service, running }: Breaches["other versions run"],
  facts: RoundFacts,
): boolean {
  const role = readRole(service.spec.task);
  const areGood = running.every((version) => facts.versions.getBadRole(version) !== role);
  return isKeptPaused(service, facts) && areGood && running.length >= countReplicas(service.spec);
}

export class DeploymentExcuses extends ExcuseLedger<Breach, RoundFacts> {
  /** The faulty versions that have succeeded. They stay excused, since no later trial sees them. */
  readonly #versions = new Set<number>();

  constructor(readFacts: () => RoundFacts, note: (line: string) => void) {
    super(EXCUSES, readFacts, note);
  }

  override maybeExcuse(breach: Breach, message: string): boolean {
    if (isFaulty(breach) && this.#versions.has(breach.version)) return true;
    if (!super.maybeExcuse(breach, message)) return false;
    if (breach.kind === "a faulty version succeeds") this.#versions.add(breach.version);
    return true;
  }
}
