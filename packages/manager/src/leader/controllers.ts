/**
 * The leader's controllers, in the order in which they run. Their names appear in logs and metrics.
 * Each is level-triggered and may run at any time and in any order. A decision made from a stale
 * view is skipped when it is applied.
 */

import type { Decider } from "../store/decision.ts";
import { allocator } from "./orchestrator/allocator.ts";
import { claimVolumes } from "./orchestrator/claim-volumes.ts";
import { cron } from "./orchestrator/cron.ts";
import { enforce } from "./orchestrator/enforce.ts";
import { settleFallbacks } from "./orchestrator/fallback.ts";
import { global } from "./orchestrator/global.ts";
import { jobs } from "./orchestrator/job.ts";
import { promote } from "./orchestrator/promote.ts";
import { reap } from "./orchestrator/reaper.ts";
import { replicated } from "./orchestrator/replicated.ts";
import { restart } from "./orchestrator/restart.ts";
import { retire } from "./orchestrator/retire.ts";
import { rotateRoot } from "./orchestrator/rotate-root.ts";
import { update } from "./orchestrator/update.ts";
import { schedule } from "./scheduler/schedule.ts";

export interface Controller {
  readonly name: string;
  readonly decide: Decider;
}

export const controllers: readonly Controller[] = [
  { name: "volumes", decide: claimVolumes },
  { name: "replicated", decide: replicated },
  { name: "global", decide: global },
  { name: "jobs", decide: jobs },
  { name: "cron", decide: cron },
  { name: "fallback", decide: settleFallbacks },
  { name: "restart", decide: restart },
  { name: "update", decide: update },
  { name: "promote", decide: promote },
  { name: "retire", decide: retire },
  { name: "enforce", decide: enforce },
  { name: "reaper", decide: reap },
  { name: "allocator", decide: allocator },
  { name: "scheduler", decide: schedule },
  { name: "rotate-root", decide: rotateRoot },
];
