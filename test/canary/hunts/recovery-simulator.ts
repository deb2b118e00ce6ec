import { runRecoverySeed } from "../../sim/sets/run-recovery-seed.ts";
import { reportAndExit, trySeeds } from "./report.ts";

reportAndExit(trySeeds("recovery simulator", (seed) => runRecoverySeed({ seed })));
