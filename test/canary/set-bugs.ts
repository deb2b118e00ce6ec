/** Bugs planted in moves, promotions and restores. */
import type { PlantedBug } from "./planted-bug.ts";

const SETS = "packages/manager/src/leader/volumes/sets";
const hunt = { kind: "set simulator", seeds: 30 } as const;

export const SET_BUGS: readonly PlantedBug[] = [
  {
    name: "a move switches without a final capture",
    edits: [
      {
        file: `${SETS}/operations.ts`,
        from: "  if (operation.waitingFor !== undefined) return wait(state, undefined);\n",
        to: '  if (kind === "move" && target.snapshot) return trySwitch(state, node);\n',
      },
    ],
    why: "the writes since the last snapshot are lost",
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
];
