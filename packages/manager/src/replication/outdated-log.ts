/** Detects a log that is older than what its member has acknowledged, as after a disk's restore. */
import type { RaftMessageOf } from "@skein/raft/protocol";
import type { RaftStatus } from "@skein/raft/status";

/**
 * A heartbeat's commit index never exceeds what its receiver has acknowledged (raft/heartbeat.ts).
 * The leader does not send those entries again. Only a later leader may have replaced them.
 */
export function showsLostEntries(
  heartbeat: Pick<RaftMessageOf<"heartbeat">, "term" | "commit">,
  raft: { status(): Pick<RaftStatus, "term" | "lastIndex"> },
): boolean {
  const { term, lastIndex } = raft.status();
  return heartbeat.term >= term && heartbeat.commit > lastIndex;
}
