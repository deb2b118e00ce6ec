/** All experiments, in the order in which they are best done. */
import type { Experiment } from "../experiment.ts";
import { deadOrSlow } from "./dead-or-slow.ts";
import { majority } from "./majority.ts";
import { networkHeals } from "./network-heals.ts";
import { oddManagers } from "./odd-managers.ts";
import { partition } from "./partition.ts";
import { rollingUpdate } from "./rolling-update.ts";
import { roundRobin } from "./round-robin.ts";
import { staleRead } from "./stale-read.ts";

export const EXPERIMENTS: readonly Experiment[] = [
  majority,
  oddManagers,
  partition,
  deadOrSlow,
  networkHeals,
  roundRobin,
  rollingUpdate,
  staleRead,
];
