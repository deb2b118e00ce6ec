import { runVolumeSeed } from "../../sim/volumes/run-volume-seed.ts";
import { reportAndExit, trySeeds } from "./report.ts";

reportAndExit(trySeeds("volume simulator", (seed) => runVolumeSeed({ seed })));
