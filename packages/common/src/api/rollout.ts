/** How far a service is from the state that was last requested, as the manager decides it. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";

/** Why a rollout is not complete. Programs match on these, so they never change. */
export type RolloutCause =
  | "updating"
  | "update-paused"
  | "rollback-paused"
  | "rolled-back"
  | "held"
  | "change-rejected"
  | "dependency"
  | "running-job"
  | "no-node"
  | "no-address"
  | "node-down"
  | "majority"
  | "limits-unsupported"
  | "slow-start"
  | "not-serving"
  | "wrong-address"
  | "restarting"
  | "crash-loop"
  | "task-ended";

const trialProgressSchema = v.object({
  durationMs: v.number(),
  elapsedMs: v.number(),
  /** "0 of 21 requests failed, against 0 of 63 on the old version" */
  seen: v.string(),
  ended: v.exactOptional(v.literal(true)),
});
export type TrialProgress = Decoded<typeof trialProgressSchema>;

const specRolloutSchema = v.object({
  /** `blocked`: it needs outside help, such as a node. `failed`: waiting will not help. */
  state: v.picklist(["progressing", "blocked", "failed", "complete"]),
  /** Replicas, available nodes of a global service, or completions of a job. */
  desired: v.number(),
  /** Slots whose task runs the spec and is in rotation. */
  ready: v.number(),
  /** Slots whose task ran the spec to a successful end, and is not restarted. */
  completed: v.number(),
  /** A `RolloutCause`. Later releases may add more. */
  cause: v.exactOptional(v.string()),
  /** "web.1 failed 3 times (task: non-zero exit (1))" */
  reason: v.exactOptional(v.string()),
  /** The task that `reason` is about. */
  taskId: v.exactOptional(v.string()),
  /** Names the slots that the rollout leaves out, because they are tied to a node that is down. */
  warning: v.exactOptional(v.string()),
  /** The trial of the spec, once a task serves it. */
  trial: v.exactOptional(trialProgressSchema),
  /** The update stops all tasks first. `waits`: the published ports let their clients wait. */
  downtime: v.exactOptional(v.picklist(["waits", "fails"])),
});
export type SpecRollout = Decoded<typeof specRolloutSchema>;

export const rolloutSchema = v.object({
  ...specRolloutSchema.entries,
  /** The rollout of the spec in force, if the requested change is held or was rolled back. */
  current: v.exactOptional(specRolloutSchema),
});
export type Rollout = Decoded<typeof rolloutSchema>;

/** Lets a client check that the rollout is still that of the spec which it asked for. */
export const specDigestsSchema = v.object({
  /** The spec in force and those before it, newest first. Equal specs have equal digests. */
  versions: v.array(v.object({ version: v.number(), digest: v.string() })),
  held: v.exactOptional(v.string()),
});
export type SpecDigests = Decoded<typeof specDigestsSchema>;
