/**
 * What a node reports about its machine: `GET /skein/v1/machines/{id}`. An upgrade reads the next
 * version's response by this shape, so fields may be added but not changed.
 */
import * as v from "valibot";
import { anonymousCopySchema } from "../model/anonymous-copy.ts";
import { machineFaultSchema } from "../model/machine-fault.ts";
import type { Decoded } from "../schema.ts";
import { apiImageSchema } from "./engine-responses.ts";

/** Stands in for a node id and means the node that receives the request. */
export const SELF_NODE_ID = "self";
/** Where a manager's port serves Skein's package to machines that want to join. */
export const PACKAGE_DOWNLOAD_PATH = "/ca/skein.tgz";

const promotionCheckSchema = v.object({
  error: v.optional(v.string()),
  warnings: v.optional(v.array(v.string())),
});
export type PromotionCheck = Decoded<typeof promotionCheckSchema>;

export const upgradeStateSchema = v.object({
  to: v.string(),
  state: v.picklist(["trying", "done", "failed"]),
  reason: v.optional(v.string()),
});
export type UpgradeState = v.InferOutput<typeof upgradeStateSchema>;

const machineCheckReportSchema = v.object({
  faults: v.array(machineFaultSchema),
  /** Restrictions that may be intended. */
  notes: v.array(machineFaultSchema),
});
export type MachineCheckReport = Decoded<typeof machineCheckReportSchema>;

/** Each is sent only on request, as in `?usage=1`. */
export const MACHINE_PARTS = [
  "usage",
  "taskSizes",
  "layers",
  "volumes",
  "anonymousCopies",
  "data",
  "images",
  "disk",
] as const;
export type MachinePart = (typeof MACHINE_PARTS)[number];

/** The parts of a state directory that can grow large. */
export const STATE_DIRECTORIES = "tasks containers volumes images build manager backups".split(" ");

/** CPU times are counters. A rate is their difference over that of `monotonicMs`. */
const usageSchema = v.object({
  monotonicMs: v.number(),
  cpus: v.number(),
  cpuMs: v.number(),
  memoryBytes: v.number(),
  memoryAvailableBytes: v.number(),
  tasks: v.array(v.object({ id: v.string(), cpuMs: v.number(), memoryBytes: v.number() })),
});

/** Absent if it could not be measured. */
const bytes = v.optional(v.number());
const volumeSchema = v.object({
  /** The stack that created it, or empty. */
  stack: v.string(),
  /** Its first name. Absent if an earlier release created it. */
  createdAs: v.optional(v.string()),
  name: v.string(),
  createdAt: v.number(),
  bytes,
  usedBy: v.array(v.string()),
});

const leaderlessTaskSchema = v.object({
  name: v.string(),
  /** A task's state, or `waiting` or `withdrawn`, which have a reason. */
  state: v.string(),
  reason: v.optional(v.string()),
});
export type LeaderlessTask = Decoded<typeof leaderlessTaskSchema>;

export const machineInfoSchema = v.object({
  name: v.string(),
  /** Skein's version. On an installed node it includes a digest of the program's files. */
  build: v.string(),
  nodeVersion: v.string(),
  /** Whether `skein install` set up the node, so that `skein upgrade` can upgrade it. */
  installed: v.boolean(),
  /** Whether the node has a session with the leader. */
  connected: v.boolean(),
  /** The node's last assignments, while it has no such session. */
  withoutLeader: v.optional(v.array(leaderlessTaskSchema)),
  uptimeMs: v.number(),
  wall: v.number(),
  diskBytes: v.number(),
  diskFreeBytes: v.number(),
  /** A `DiskLevel`. */
  diskLevel: v.string(),
  plane: v.string(),
  limits: v.array(v.string()),
  /** For each resource limit that the node cannot enforce, the reason. */
  lacks: v.record(v.string(), v.string()),
  upgrade: v.optional(upgradeStateSchema),
  /** With `?check=1` the node runs its probes first. */
  checks: v.optional(machineCheckReportSchema),
  /** With `?check=promotion&leader=ADDRESS`, the node and the managers dial each other first. */
  promotion: v.optional(promotionCheckSchema),
  usage: v.optional(usageSchema),
  taskSizes: v.optional(v.array(v.object({ id: v.string(), bytes }))),
  /** The writable layers of tasks. `hasEnded`: a prune would delete it. */
  layers: v.optional(
    v.array(v.object({ id: v.string(), service: v.string(), hasEnded: v.boolean(), bytes })),
  ),
  volumes: v.optional(v.array(volumeSchema)),
  anonymousCopies: v.optional(v.array(anonymousCopySchema)),
  /** The sizes of volumes and other mounts, by their names in the list of backups. */
  data: v.optional(v.array(v.object({ name: v.string(), bytes }))),
  images: v.optional(v.array(apiImageSchema)),
  /** The sizes of `STATE_DIRECTORIES`. */
  disk: v.optional(v.record(v.string(), bytes)),
});
export type MachineInfo = v.InferOutput<typeof machineInfoSchema>;
