/**
 * Starts a manager of a restored cluster. `skein restore` leaves a file with a plan and the old
 * cluster's state, and the first start turns that file into the log's initial snapshot. Every
 * manager computes the same snapshot from the same bytes.
 *
 * The file is deleted once the snapshot is durable. After an earlier crash, the restore is
 * repeated.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { term } from "@skein/common/ids";
import { fail, ok, type Result } from "@skein/common/result";
import { RESTORE_FILE, type RestorePlan, restorePlanSchema } from "@skein/common/wire/backup";
import { decodeJsonHeader } from "@skein/common/wire/json-header";
import type { RaftConfiguration, RecoveredRaftState, SnapshotMeta } from "@skein/raft/protocol";
import { rebaseSnapshot } from "../../store/rebase.ts";

export interface RestoredSnapshot {
  readonly meta: SnapshotMeta;
  readonly state: Uint8Array;
}

/** Returns undefined if there is nothing (left) to restore. Errors are texts for the user. */
export function loadRestoredSnapshot(
  stateDir: string,
  recovered: RecoveredRaftState,
): Result<RestoredSnapshot | undefined, string> {
  const path = join(stateDir, RESTORE_FILE);
  if (!existsSync(path)) return ok(undefined);
  const decoded = decodeJsonHeader(restorePlanSchema, readFileSync(path));
  if (!decoded.ok) return fail(`${path} is damaged (${decoded.error.reason})`);
  const { head: plan, rest } = decoded.value;
  const { snapshot, entries, hardState } = recovered;
  if (snapshot.index >= plan.index) return ok(undefined);
  if (snapshot.index > 0 || entries.length > 0 || hardState.term > 0) {
    return fail(`${path} and the Raft log belong to different clusters; remove one of them`);
  }
  const state = rebaseSnapshot(rest, plan);
  if (!state.ok) return fail(`${path} cannot be restored: ${state.error.reason}`);
  return ok({ meta: buildSnapshotMeta(plan), state: state.value });
}

export function removeRestoreFile(stateDir: string): void {
  rmSync(join(stateDir, RESTORE_FILE), { force: true });
}

function buildSnapshotMeta(plan: RestorePlan): SnapshotMeta {
  const members = plan.nodes.flatMap(({ nodeId, member }) =>
    member === undefined ? [] : [{ nodeId, ...member }],
  );
  const configuration: RaftConfiguration = {
    voters: members.map(({ raftId }) => raftId).toSorted(),
    learners: [],
    addresses: Object.fromEntries(
      members.map(({ raftId, nodeId, address }) => [raftId, { nodeId, address }]),
    ),
  };
  return { index: plan.index, term: term(1), configuration };
}
