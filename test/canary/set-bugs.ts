/** Bugs planted in standbys, backups, moves, promotions and restores. */
import type { PlantedBug } from "./planted-bug.ts";

const SETS = "packages/manager/src/leader/volumes/sets";
const hunt = { kind: "set simulator", seeds: 30 } as const;
const recovery = { kind: "recovery simulator", seeds: 12 } as const;

export const SET_BUGS: readonly PlantedBug[] = [
  {
    name: "a move switches without a final capture",
    edits: [
      {
        file: `${SETS}/operations.ts`,
        from: "  if (operation.waitingFor !== undefined) return wait(state, undefined);\n",
        to: '  if (kind === "move" && operation.target?.snapshot) return trySwitch(state, node);\n',
      },
    ],
    why: "the writes since the last snapshot are lost",
    hunt,
  },
  {
    name: "a move does not wait for a migration",
    edits: [
      {
        file: `${SETS}/operations.ts`,
        from: "if (migration !== undefined) return",
        to: "if (false) return",
      },
    ],
    why: "the database stops halfway through a migration, and a good deployment fails",
    hunt,
  },
  {
    name: "a drain does not wait for a migration",
    edits: [
      {
        file: "packages/manager/src/leader/orchestrator/slot-decision.ts",
        from: "if (findDrainMigration(view, task, now)) return",
        to: "if (false) return",
      },
    ],
    why: "a database whose volume stays, or a connection pool, stops halfway through a migration",
    hunt,
  },
  {
    name: "an owner that is not ready counts as fenced",
    edits: [
      {
        file: `${SETS}/operations.ts`,
        from: "if (operation.isOwnerOff || operation.rebuild) return true;",
        to: "if (set.owner) return true;",
      },
    ],
    why: "a database that is only cut off goes on acknowledging writes beside its successor",
    hunt,
  },
  {
    name: "a task with a standby starts after a reboot without a leader",
    edits: [
      {
        file: "packages/worker/src/agent/restart-state.ts",
        from: "if (hasStandby && (",
        to: "if (false && (",
      },
    ],
    why: "the old owner serves outdated data after a promotion",
    hunt,
  },
  {
    name: "a standby is deleted with its label",
    edits: [
      {
        file: `${SETS}/standbys.ts`,
        from: "if (set.standby && !set.standby.snapshot)",
        to: "if (set.standby)",
      },
    ],
    why: "a rollback deletes the only other copy of a volume",
    hunt,
  },
  {
    name: "a switch deletes the old copy",
    edits: [
      {
        file: `${SETS}/switch.ts`,
        from: "...toPlace(node), retiredAt: wall, volumes }",
        to: '...toPlace(node), retiredAt: wall, volumes, discard: "automatic" }',
      },
    ],
    why: "the writes that a promotion left out are gone",
    hunt,
  },
  {
    name: "an older disk overwrites the standby",
    edits: [
      {
        file: "packages/worker/src/volume-jobs/standby/rules.ts",
        from: "sequence < (held[identity] ?? 0)",
        to: "false",
      },
    ],
    why: "everything since the disk's image is lost",
    hunt,
  },
  {
    name: "a lost acknowledgement counts as an older disk",
    edits: [
      {
        file: "packages/worker/src/volume-jobs/standby/rules.ts",
        from: "sequence < (held[identity] ?? 0)",
        to: "sequence !== (held[identity] ?? sequence)",
      },
    ],
    why: "a power cut raises an alert, and costs a full copy",
    hunt,
  },
  {
    name: "backups of all volumes still need a label",
    edits: [
      {
        file: `${SETS}/coverage.ts`,
        from: "asking && coversAll(view) ?",
        to: "false ?",
      },
    ],
    why: "a deploy or a rollback ends a volume's backups",
    hunt,
  },
  {
    name: "a standby stays on a full disk",
    edits: [
      {
        file: `${SETS}/standbys.ts`,
        from: "const STANDBY_FAILURES_MAX = 2;",
        to: "const STANDBY_FAILURES_MAX = Infinity;",
      },
    ],
    why: "a healthy database gets no more snapshots or backups",
    hunt,
  },
  {
    name: "a backup waits for every capture",
    edits: [
      {
        file: `${SETS}/attempts.ts`,
        from: "if (!hasCaptureEnded ||",
        to: "if (true ||",
      },
    ],
    why: "captures that take longer than their interval end all backups",
    hunt,
  },
  {
    name: "only a retired standby can be promoted",
    edits: [
      {
        file: `${SETS}/requests.ts`,
        from: "if (standby === undefined) return true;",
        to: "if (standby === undefined) return false;",
      },
    ],
    why: "a restore cannot be undone",
    hunt,
  },
  {
    name: "a requested backup is not checked",
    edits: [
      {
        file: `${SETS}/jobs.ts`,
        from: "{ isRequested: true }",
        to: "{}",
      },
      {
        file: "packages/common/src/model/offsite-retention.ts",
        from: "!kept.has(id)",
        to: "false",
      },
    ],
    why: "a snapshot that lacks its data is called saved",
    hunt,
  },
  {
    name: "a requested snapshot expires like any other",
    edits: [
      {
        file: `${SETS}/jobs.ts`,
        from: "{ isRequested: true }",
        to: "{ verifies: true }",
      },
    ],
    why: "the snapshot from before a migration is gone two hours later",
    hunt,
  },
  {
    name: "a vanished repository is not reported",
    edits: [
      {
        file: `${SETS}/results.ts`,
        from: "stored.repositoryId !== last.stored.repositoryId",
        to: "false",
      },
    ],
    why: "nobody learns that the history is gone",
    hunt,
  },
  {
    name: "an automatic standby ignores constraints",
    edits: [
      {
        file: `${SETS}/standby-rank.ts`,
        from: "if (!candidate.isAdmitted && ",
        to: "if (false && ",
      },
    ],
    why: "a backup copies a database in clear to a worker that must not see it",
    hunt: recovery,
  },
  {
    name: "a backup waits for a standby that is down",
    edits: [
      {
        file: `${SETS}/standbys.ts`,
        from: "if (isBackupDue(view, set, wall)) return",
        to: "if (false) return",
      },
    ],
    why: "one lost server stops the backups of data on the others",
    hunt: recovery,
  },
  {
    name: "a global task does not wait for a restore",
    edits: [
      {
        file: "packages/manager/src/leader/volumes/restore-waits.ts",
        from: "if (task.pinnedTo === undefined || task.nodeId !== undefined) return [];",
        to: "return [];",
      },
    ],
    why: "it starts empty on a server with another name, and that directory is then backed up",
    hunt: recovery,
  },
  {
    name: "a scheduled run does not wait for a restore",
    edits: [
      {
        file: "packages/manager/src/leader/volumes/restore-waits.ts",
        from: " ?? findStackRestore(view, task);",
        to: ";",
      },
    ],
    why: "the run uses up its retries while its database is away",
    hunt: recovery,
  },
  {
    name: "a restore goes on when its owner returns",
    edits: [
      {
        file: `${SETS}/operations.ts`,
        from: "if (operation.isOwnerSilent && ",
        to: 'if (kind === "promote" && operation.isOwnerSilent && ',
      },
    ],
    why: "a backup replaces newer data that was never lost",
    hunt: recovery,
  },
  {
    name: "the writes that a restore lost are not reported",
    edits: [
      {
        file: `${SETS}/switch.ts`,
        from: " || operation.isOwnerSilent || operation.isOwnerOff;",
        to: ";",
      },
    ],
    why: "nobody learns that a retired copy has the newest rows",
    hunt: recovery,
  },
];
