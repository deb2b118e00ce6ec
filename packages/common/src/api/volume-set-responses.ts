/** The responses about volume sets. Times are in ms since 1970. No list of words is closed. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";

const names = v.array(v.string());
const optionalText = v.exactOptional(v.string());
const optionalNumber = v.exactOptional(v.number());

/** `nodeState` is as in `GET /nodes`, or `removed`. */
const place = { node: v.string(), nodeId: v.string(), nodeState: v.string() };
const snapshot = v.exactOptional(
  v.object({ takenAt: v.number(), pauseMs: v.number(), bytes: v.number() }),
);
const standbySchema = v.object({ id: v.string(), ...place, snapshot });

/** The recurring work of one kind. `error` is that of the latest attempt. */
const attemptsSchema = v.object({
  isPending: v.boolean(),
  error: optionalText,
});

export const listedSetSchema = v.object({
  id: v.string(),
  volumes: names,
  slots: names,
  /** The services that mount it. */
  services: names,
  owner: v.exactOptional(v.object(place)),
  /** Why the owner's copy cannot be used, if so. */
  fault: optionalText,
  /** Only the user can tell that the tasks on the owner have stopped. */
  needsNodeOff: v.boolean(),
  standby: v.exactOptional(standbySchema),
  /** The newest snapshot that is off site. */
  offsite: v.exactOptional(v.object({ takenAt: v.number(), savedAt: v.number() })),
  snapshots: attemptsSchema,
  backups: attemptsSchema,
  retired: v.array(
    v.object({
      ...standbySchema.entries,
      volumes: names,
      /** As in `GET /skein/v1/volumes`, while the directories are in their places. */
      identities: names,
      retiredAt: v.number(),
      /** It was a standby, which no task has written to. */
      isStandby: v.boolean(),
      /** It is the standby again once a service asks for snapshots. */
      isUnused: v.boolean(),
      /** A move has left it, and a promotion uses it until the new standby has a snapshot. */
      isStandIn: v.exactOptional(v.boolean()),
      isDiscarding: v.boolean(),
      /** Why this standby has not gone with its volumes. */
      keptBecause: optionalText,
      /** Why the latest attempt to discard it failed. */
      error: optionalText,
    }),
  ),
  operation: v.exactOptional(
    v.object({
      id: v.string(),
      kind: v.string(),
      phase: v.string(),
      startedAt: v.number(),
      target: v.exactOptional(standbySchema),
      /** After the switch: the owner before it. */
      previous: v.exactOptional(v.object(place)),
      /** What a restore fetches: restic's ID, and the name that each volume gets. */
      source: v.exactOptional(
        v.object({
          snapshotId: optionalText,
          volumes: v.array(v.object({ from: v.string(), to: v.string() })),
        }),
      ),
      /** The user has cancelled it, and it puts the earlier files back. */
      isCancelled: v.exactOptional(v.boolean()),
      waitingFor: optionalText,
      /** Why its latest job failed. It tries again. */
      error: optionalText,
    }),
  ),
  lastOperation: v.exactOptional(
    v.object({
      id: v.string(),
      kind: v.string(),
      endedAt: v.number(),
      error: optionalText,
      warning: optionalText,
    }),
  ),
  /** Of the jobs that nodes are running on it. */
  progress: v.array(v.object({ job: v.string(), bytes: v.number(), total: optionalNumber })),
  /** Commands that bring its data back if the owner is lost, the best one first. */
  recovery: v.array(v.object({ command: v.string(), source: v.string() })),
  /** Whether a drain of the owner moves it. */
  movesOnDrain: v.boolean(),
});
export type ListedSet = Decoded<typeof listedSetSchema>;

export const volumeSetListSchema = v.object({
  /** The leader's time, from which ages are counted. */
  now: v.number(),
  /** Always true. The command line of 0.17.0 refuses a response without it. */
  isSupported: v.exactOptional(v.boolean()),
  hasOffsiteBackups: v.boolean(),
  sets: v.array(listedSetSchema),
});
export type VolumeSetList = Decoded<typeof volumeSetListSchema>;

/** The set just after a request, or as a request with `dry-run=true` would leave it. */
export const acceptedSetRequestSchema = v.object({
  now: v.number(),
  /** Absent if the request removed it. */
  set: v.exactOptional(listedSetSchema),
});

const historyEntrySchema = v.object({
  /** restic's ID. */
  id: v.string(),
  /** A path below the backups' destination. */
  repository: v.string(),
  takenAt: v.number(),
  bytes: v.number(),
  volumes: names,
});
export type HistoryEntry = Decoded<typeof historyEntrySchema>;

export const volumeHistorySchema = v.object({
  now: v.number(),
  set: listedSetSchema,
  /** The off-site snapshots that have the volume, newest first. */
  snapshots: v.array(historyEntrySchema),
});

/** The migrations that volumes may lack if their data is of the time `since`. */
export const migrationReportSchema = v.object({
  migrations: v.array(
    v.object({
      service: v.string(),
      stack: optionalText,
      /** The deployment that brought this version of the job, if the history still has it. */
      revision: optionalNumber,
      /** It `ran`, `ended` or `failed` later, is `running`, is too `close`, or is `unknown`. */
      verdict: v.string(),
      /** It `mounts` a volume, `depends` on a service that does, or that is only `possible`. */
      link: v.string(),
    }),
  ),
  /** The jobs that can run again, in the order of their dependencies. */
  reruns: names,
  stacks: v.array(
    v.object({
      name: v.string(),
      /** The last good revision before those migrations, if there is one. */
      rollbackTo: optionalNumber,
      /** The stack has gone back to that revision already. */
      isBack: v.boolean(),
      /** It has dropped revisions that may be later than the data. */
      isHistoryShort: v.boolean(),
    }),
  ),
});
export type MigrationReport = Decoded<typeof migrationReportSchema>;
