import { runSetSeed } from "../../sim/sets/run-set-seed.ts";
import { reportAndExit, trySeeds } from "./report.ts";

reportAndExit(trySeeds("set simulator", (seed) => runSetSeed({ seed })));
