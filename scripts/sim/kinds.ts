/** The simulators by kind. */
import { runDeploymentSeed } from "../../test/sim/deployments/run-deployment-seed.ts";
import { runRaftSeed } from "../../test/sim/raft/run-raft-seed.ts";
import type { SeedReport } from "../../test/sim/report.ts";
import { runRecoverySeed } from "../../test/sim/sets/run-recovery-seed.ts";
import { runSetSeed } from "../../test/sim/sets/run-set-seed.ts";
import { runVolumeSeed } from "../../test/sim/volumes/run-volume-seed.ts";
import { runSeed } from "../../test/sim/world/run-seed.ts";

/** docs/internals/testing.md describes them. */
const KINDS = {
  raft: runRaftSeed,
  cluster: runSeed,
  volumes: runVolumeSeed,
  sets: runSetSeed,
  recovery: runRecoverySeed,
  deployments: runDeploymentSeed,
};
export type SimulationKind = keyof typeof KINDS;

export function isSimulationKind(kind: string): kind is SimulationKind {
  return Object.hasOwn(KINDS, kind);
}

export function runSimulation(kind: SimulationKind, seed: number): SeedReport {
  return KINDS[kind]({ seed });
}
