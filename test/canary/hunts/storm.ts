import { runChaos } from "@skein/raft/testing/chaos";
import { reportAndExit, trySeeds } from "./report.ts";

reportAndExit(trySeeds("storm", (seed) => runChaos(seed)));
