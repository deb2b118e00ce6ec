/**
 * Decides what an automatic rollback does with each service. `npm run reference` writes the table
 * in docs/reference/deployments.md from `RULES`.
 *
 * Invariants:
 *   L4. It rolls back only the deployment's changes, and none that a user made by hand.
 *   L5. It runs no job, stops none that has started, and removes nothing but services.
 *   L6. It never replaces what works with what is unproven. A deployment may have changed a schema,
 *       a password or a database's address, so only a task that still runs proves an old version.
 */
import { must } from "@skein/common/assert";
import { runsOnce } from "./changes.ts";
import type { ServiceFacts, StackFacts } from "./facts.ts";
import { isOnlyHeld } from "./observe.ts";
import type { Obstacle } from "./obstacles.ts";

/** A held change is discarded, unless its service is kept and `mayRelease` holds. */
export type Result =
  /** It gets its old spec, or is removed if it is new. */
  | "roll-back"
  /** The new version is not in force, so there is nothing to roll back. */
  | "discard"
  /** The new version is the safer one, and its update finishes. It may still fail. */
  | "keep"
  | "keep-paused"
  /** It should be rolled back, but only a user may decide that. Its update pauses. */
  | "block";

interface Facts extends ServiceFacts, StackFacts {
  /** The first changed service that is kept or blocked. Known only for the added services. */
  readonly remaining?: Decision | undefined;
}

export interface Rule {
  readonly name: string;
  /** The manual's words for `applies`. They continue "The service". */
  readonly when: string;
  readonly applies: (it: Facts) => boolean;
  readonly result: Result;
  /** Why it is kept or blocked, for the user. */
  readonly explain?: (it: Facts) => string | undefined;
  /** Its held change is discarded although `mayRelease` holds. */
  readonly discardsHeld?: true;
}

export interface Decision extends ServiceFacts {
  readonly rule: Rule;
  readonly reason: string;
}

/** The first rule that applies decides. */
export const RULES: readonly Rule[] = [
  {
    name: "never-started",
    when: "Is new, and its first start is still held",
    applies: (it) => it.isUnstarted,
    result: "roll-back",
  },
  {
    name: "held-with-kept",
    when: "Has a held change that needs no failed service, and the services are kept together",
    applies: (it) => isOnlyHeld(it) && it.mayRelease && it.keptFor !== undefined,
    result: "keep",
    explain: (it) => it.keptFor,
  },
  {
    name: "held",
    when: "Has a held change, and still runs its old version",
    applies: isOnlyHeld,
    result: "discard",
  },
  {
    name: "replaced-by-hand",
    when: "Got another image or version by hand during the deployment",
    applies: (it) => it.isReplacedByHand,
    result: "block",
    explain: () => "it was updated by hand during the deployment",
  },
  {
    name: "already-back",
    when: "Has its old version again",
    applies: (it) => it.isBack,
    result: "discard",
  },
  {
    name: "scaled-up",
    when: "Was scaled to 0 before, and it, its dependencies and the site have not failed",
    applies: (it) => it.isScaledUp && !it.hasFailed && !it.needsFailed && !it.hasSiteFailed,
    result: "keep",
    explain: () => "its old version was scaled to 0",
    discardsHeld: true,
  },
  {
    name: "scaled-up-failing",
    when: "Was scaled to 0 before",
    applies: (it) => it.isScaledUp,
    result: "keep-paused",
    explain: () => "its old version was scaled to 0",
  },
  {
    name: "unproven",
    when: "Works, and its old tasks have ended, or requests fail while they serve",
    applies: (it) => works(it) && it.unproven !== undefined,
    result: "keep",
    explain: (it) => it.unproven,
  },
  {
    name: "risky-needs-failed",
    when: "Works, is a risk to roll back, has old tasks, and needs a failed service",
    applies: (it) => works(it) && isRisk(it) && it.hasOldTasks && it.needsFailed,
    result: "keep-paused",
    explain: (it) => `${explainRisk(it)}; its update is paused, and its old tasks serve`,
  },
  {
    name: "risky",
    when: "Works, and is a risk to roll back",
    applies: (it) => works(it) && isRisk(it),
    result: "keep",
    explain: explainRisk,
  },
  blockFor("needed-by-next", "Belongs to a superseded deployment, and the next one needs it"),
  blockFor("pauses-on-failure", "Has paused, and its `failure_action` asks for no rollback"),
  blockFor("written", "May have changed a file in a writable named volume or bind mount"),
  blockFor(
    "unsafe",
    "Would revive a replaced secret, open a port, end a protection, or lack a config or secret",
  ),
  {
    name: "needed-by-kept",
    when: "Is new, and a kept service may need it",
    applies: (it) => mayBeNeeded(it) && it.remaining?.rule.result !== "block",
    result: "keep",
    explain: explainNeed,
  },
  {
    name: "needed-by-blocked",
    when: "Is new, and a blocked service may need it",
    applies: mayBeNeeded,
    result: "block",
    explain: explainNeed,
  },
  { name: "any-other", when: "Any other", applies: () => true, result: "roll-back" },
];

function blockFor(name: Obstacle["kind"], when: string): Rule {
  const applies = (it: Facts): boolean => it.obstacle?.kind === name;
  return { name, when, applies, result: "block", explain: explainRisk };
}

/** True if neither the service nor the site has failed, and it waits for no failed service. */
function works(it: Facts): boolean {
  const willNeverStart = it.needsFailed && it.rollout.cause === "dependency";
  return !it.hasFailed && !it.hasSiteFailed && !willNeverStart;
}

function isRisk(it: Facts): boolean {
  return explainRisk(it) !== undefined;
}

function explainRisk(it: Facts): string | undefined {
  return it.obstacle?.reason ?? it.keptFor;
}

/** True for an added service that has started, beside a changed one that is not rolled back. */
function mayBeNeeded({ change, service, rollout, failure, isHeld, remaining }: Facts): boolean {
  const isAdded = change.before === undefined && !runsOnce(service.spec);
  const hasStarted = rollout.cause !== "dependency" && !isHeld;
  return remaining !== undefined && isAdded && hasStarted && change.name !== failure.service;
}

function explainNeed({ remaining }: Facts): string {
  return `the new version of ${remaining?.change.name} may need it`;
}

export function decideRollback(stack: StackFacts): readonly Decision[] {
  const decideAll = (remaining?: Decision): readonly Decision[] =>
    stack.services.map((service) => {
      const it = { ...stack, ...service, remaining };
      const rule = must(
        RULES.find(({ applies }) => applies(it)),
        "a rule",
      );
      return { ...service, rule, reason: rule.explain?.(it) ?? "" };
    });

  // The changed services are decided first, because the added ones follow them.
  return decideAll(decideAll().find((row) => row.change.before && remains(row)));
}

/** True if the service is kept or blocked. */
export function remains({ rule }: Decision): boolean {
  return rule.result !== "roll-back" && rule.result !== "discard";
}
