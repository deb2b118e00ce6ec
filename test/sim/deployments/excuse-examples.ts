/** For each excuse, a round that needs it. */
import type { ExcuseExample } from "../excuse-tests.ts";
import type { ExcuseName } from "./excuses.ts";
import type { Action, Deploy, ShopShape, Step } from "./rounds.ts";
import { runDeploymentSeed } from "./run-deployment-seed.ts";

const THREE = { replicas: 3, order: "start-first", entry: "port", statesRollback: false } as const;
const ONE = { ...THREE, replicas: 1, order: "stop-first" } as const;

const GOOD: Deploy = { kind: "deploy", migrationMs: 200 };
const SLOW: Deploy = { ...GOOD, migrationMs: 4000 };
const ERRORS: Deploy = { ...GOOD, fault: { role: "web" } };
const CRASHES: Deploy = { ...GOOD, fault: { role: "web", crashesAfterMs: 3900 } };
const BAD_MIGRATION: Deploy = { ...GOOD, fault: { role: "migrate", crashesAfterMs: 100 } };
const TO_ZERO: Action = { kind: "scale", role: "web", replicas: 0 };
const RESTART: Action = { kind: "restart", role: "web" };
const ROLL_BACK: Action = { kind: "service rollback", role: "web" };
const ELECTION: Action = { kind: "election" };

const after = (afterMs: number, action: Action): Step => ({ action, from: "step", afterMs });
const onTrial = (afterMs: number, action: Action): Step => ({ action, from: "trial", afterMs });
const atRest = (action: Action): Step => ({ action, from: "rest", afterMs: 0 });
const rebootAll = (): Step[] => [0, 1, 2].map((worker) => after(0, { kind: "reboot", worker }));

function play(shape: ShopShape, first: Action, ...steps: Step[]): ExcuseExample {
  return () => runDeploymentSeed({ seed: 1, shape, rounds: [[after(0, first), ...steps]] }).excuses;
}

export const EXCUSE_EXAMPLES: Readonly<Record<ExcuseName, ExcuseExample>> = {
  "rolled back to a fault": play(THREE, ERRORS, atRest(ROLL_BACK)),
  "scaled to 0 on trial": play(THREE, CRASHES, onTrial(100, TO_ZERO)),
  "old version scaled to 0": play(THREE, TO_ZERO, atRest(CRASHES)),
  "paused with a fault that no visitor meets": play(THREE, ERRORS, onTrial(1000, BAD_MIGRATION)),
  "paused with two versions": play(THREE, GOOD, onTrial(1000, BAD_MIGRATION)),
  "new service crashes": play(ONE, { ...CRASHES, renames: "web" }),
  "site was down": play(ONE, RESTART, after(250, ERRORS)),
  "node went down": play(ONE, ERRORS, onTrial(2000, { kind: "same file" }), ...rebootAll()),
  "trial restarted by hand": play(ONE, ERRORS, onTrial(6000, RESTART), after(6000, RESTART)),
  "trial restarted by a fault": play(ONE, ERRORS, onTrial(6000, ELECTION), after(7000, ELECTION)),
  "migration lost its node": play(THREE, SLOW, after(1000, { kind: "same file" }), ...rebootAll()),
  "migration forced": play(THREE, SLOW, after(1000, { kind: "restart", role: "migrate" })),
  "service left": play(THREE, GOOD, onTrial(1000, ROLL_BACK)),
  "service removed by hand": play(THREE, { kind: "remove", role: "worker" }),
  "held change replaces an update": play(THREE, SLOW, after(500, { kind: "env", role: "web" })),
  "rollback stays on trial": play(THREE, CRASHES, onTrial(500, RESTART), after(500, ROLL_BACK)),
  "new service removed with its update": play(
    THREE,
    { ...ERRORS, renames: "web" },
    onTrial(3000, { kind: "env", role: "web" }),
  ),
  "rollback does not go back twice": play(
    THREE,
    GOOD,
    onTrial(1000, { kind: "overwrite", role: "worker" }),
    after(500, BAD_MIGRATION),
    atRest({ kind: "stack rollback" }),
  ),
};
