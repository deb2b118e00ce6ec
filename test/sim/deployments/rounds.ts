/** Draws a shop and the rounds of its operator. They are plain data, so a run can be shrunk. */
import type { SimRandom } from "../sim-random.ts";
import type { Role } from "./sim-shop.ts";

/** Shorter than the default, to save simulated time. Every crash comes well within it. */
export const TRIAL_MS = 8000;

export interface ShopShape {
  readonly replicas: number;
  readonly order: "start-first" | "stop-first";
  readonly entry: "domain" | "port";
  /** The file states `failure_action: rollback`. */
  readonly statesRollback: boolean;
}

/** The roles that run for good. */
export type ServerRole = Exclude<Role, "migrate">;

export interface Deploy {
  readonly kind: "deploy";
  readonly migrationMs: number;
  readonly fault?: { readonly role: Role; readonly crashesAfterMs?: number };
  /** The service that gets another name. */
  readonly renames?: ServerRole;
}

export type ServiceAction =
  | { readonly kind: "restart"; readonly role: Role }
  | { readonly kind: "scale"; readonly role: ServerRole; readonly replicas: number }
  | {
      /** `overwrite` sets the variable that each deployment changes, and `env` another one. */
      readonly kind: "env" | "label" | "overwrite" | "service rollback" | "remove";
      readonly role: ServerRole;
    };

export type Action =
  | Deploy
  | ServiceAction
  | { readonly kind: "same file" | "stack rollback" | "election" }
  | { readonly kind: "drain" | "reboot"; readonly worker: number };

export interface Step {
  readonly action: Action;
  /** What `afterMs` counts from: the last step, the first task of the newest version, or rest. */
  readonly from: "step" | "trial" | "rest";
  readonly afterMs: number;
}

export type Round = readonly Step[];

export function drawShape(random: SimRandom): ShopShape {
  return {
    replicas: random.pick([1, 3, 3]),
    order: random.pick(["start-first", "stop-first"] as const),
    entry: random.pick(["domain", "port"] as const),
    statesRollback: random.once(4),
  };
}

export function drawRound(random: SimRandom): Round {
  const first = random.once(8) ? drawRollback(random) : drawDeploy(random);
  const steps: Step[] = [{ action: first, from: "step", afterMs: 0 }];

  for (let left = random.between(1, 2); left > 0; left -= 1) {
    const last = steps.at(-1)?.action ?? first;
    const isRepeated = last.kind.endsWith("rollback") && random.once(2);
    steps.push({ action: isRepeated ? last : drawAction(random), ...drawMoment(random, last) });
  }
  return steps;
}

function drawMoment(random: SimRandom, last: Action): Omit<Step, "action"> {
  if (random.once(8)) return { from: "rest", afterMs: 0 };
  const spanMs = random.pick([300, 2000, TRIAL_MS + 2000]);
  const from = last.kind === "deploy" && !random.once(4) ? "trial" : "step";
  return { from, afterMs: random.below(spanMs) };
}

function drawAction(random: SimRandom): Action {
  const role = drawRole(random);
  const worker = random.below(3);
  const replicas = role === "web" ? random.below(6) : 0;
  return random.pick<Action>([
    drawDeploy(random),
    drawDeploy(random),
    drawDeploy(random),
    drawDeploy(random),
    { kind: "same file" },
    { kind: "stack rollback" },
    { kind: "stack rollback" },
    { kind: "service rollback", role },
    { kind: "restart", role },
    { kind: "restart", role: random.pick([role, "migrate"] as const) },
    { kind: "env", role },
    { kind: "label", role },
    { kind: "overwrite", role },
    { kind: "scale", role, replicas },
    { kind: "remove", role },
    { kind: "drain", worker },
    { kind: "reboot", worker },
    { kind: "election" },
  ]);
}

function drawDeploy(random: SimRandom): Deploy {
  const crashesAfterMs = random.between(50, TRIAL_MS / 2);
  const fault = random.pick<NonNullable<Deploy["fault"]>>([
    { role: "web" },
    { role: "web" },
    { role: "web", crashesAfterMs },
    { role: "worker", crashesAfterMs },
    { role: "migrate", crashesAfterMs },
  ]);
  const isFaulty = !random.once(3);
  // A long migration outlasts the trial of an earlier deployment, and its rollback.
  const migrationMs = random.once(3) ? random.between(25_000, 40_000) : random.between(100, 4000);
  const renames = random.once(5) ? random.pick(["web", "worker"] as const) : undefined;
  return { kind: "deploy", migrationMs, ...(isFaulty && { fault }), ...(renames && { renames }) };
}

function drawRollback(random: SimRandom): Action {
  return random.once(2)
    ? { kind: "stack rollback" }
    : { kind: "service rollback", role: drawRole(random) };
}

function drawRole(random: SimRandom): ServerRole {
  return random.pick(["web", "web", "worker"] as const);
}
