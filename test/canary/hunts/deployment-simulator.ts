import { runDeploymentSeed } from "../../sim/deployments/run-deployment-seed.ts";
import { reportAndExit, trySeeds } from "./report.ts";

reportAndExit(trySeeds("deployment simulator", (seed) => runDeploymentSeed({ seed })));
