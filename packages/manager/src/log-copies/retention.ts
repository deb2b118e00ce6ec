/** Decides which copies of task output a manager removes. */
import { count, type Decoded, shortText } from "@skein/common/schema";
import * as v from "valibot";
import { LOG_COPIES_BYTES_MAX, LOG_RETENTION_MS } from "./limits.ts";

/** How long the copy of an unknown task is kept, because this manager's store may be behind. */
const ORPHAN_RETENTION_MS = 10 * 60_000;
/** A deleted task counts as at least this large, which bounds the number of files. */
const DELETED_TASK_BYTES_MIN = 64 * 1024;

/** What a reader needs to know about a task that is no longer in the store. */
export const deletedTaskSchema = v.object({
  serviceId: shortText,
  serviceName: shortText,
  /** "web.1" */
  name: shortText,
  nodeName: shortText,
  deletedAt: count,
  /** Earlier releases did not record it. */
  result: v.exactOptional(
    v.object({
      state: shortText,
      error: v.exactOptional(v.string()),
      errorCode: v.exactOptional(v.string()),
      createdAt: count,
      endedAt: count,
    }),
  ),
});
export type DeletedTask = Decoded<typeof deletedTaskSchema>;

export interface LogCopyFile {
  readonly nodeId: string;
  readonly taskId: string;
  bytes: number;
  /** The time of the last write, in wall-clock milliseconds. */
  at: number;
  deleted?: DeletedTask;
}

export interface RetentionState {
  readonly now: number;
  readonly isInStore: (file: LogCopyFile) => boolean;
  /** How much the disk lacks of its reserve. Only deleted tasks are removed to make up for it. */
  readonly missingBytes: number;
}

export function pickCopiesToRemove(
  files: readonly LogCopyFile[],
  { now, isInStore, missingBytes }: RetentionState,
): readonly LogCopyFile[] {
  const isExpired = (file: LogCopyFile): boolean =>
    file.deleted === undefined
      ? !isInStore(file) && file.at <= now - ORPHAN_RETENTION_MS
      : file.deleted.deletedAt <= now - LOG_RETENTION_MS;
  const kept = files.filter((file) => !isExpired(file));
  const removed = new Set([
    ...files.filter(isExpired),
    ...pickCopiesToEvict(kept, LOG_COPIES_BYTES_MAX),
  ]);
  let missing = missingBytes;
  for (const file of kept.toSorted((a, b) => a.at - b.at)) {
    if (missing <= 0 || file.deleted === undefined) continue;
    removed.add(file);
    missing -= file.bytes;
  }
  return [...removed];
}

/**
 * Picks the files to drop to get under `bytesMax`, always from the node with the most bytes. So a
 * broken or hostile node cannot evict the output of other nodes. Deleted tasks go first: those
 * without output, then the oldest.
 */
export function pickCopiesToEvict(
  files: readonly LogCopyFile[],
  bytesMax: number,
): readonly LogCopyFile[] {
  const size = ({ bytes, deleted }: LogCopyFile): number =>
    deleted === undefined ? bytes : Math.max(bytes, DELETED_TASK_BYTES_MIN);
  const rank = ({ deleted, bytes }: LogCopyFile): number =>
    deleted === undefined ? 0 : 1 + Number(bytes === 0);
  const time = ({ at, deleted }: LogCopyFile): number => at || (deleted?.deletedAt ?? 0);
  // Each node's next file to drop is the last of its list.
  const nodes = new Map<string, { bytes: number; readonly files: LogCopyFile[] }>();
  let sum = 0;
  for (const file of files.toSorted((a, b) => rank(a) - rank(b) || time(b) - time(a))) {
    const node = nodes.get(file.nodeId) ?? { bytes: 0, files: [] };
    nodes.set(file.nodeId, node);
    node.files.push(file);
    node.bytes += size(file);
    sum += size(file);
  }
  const dropped: LogCopyFile[] = [];
  while (sum > bytesMax) {
    const most = [...nodes.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    const file = most.files.pop();
    if (file === undefined) break;
    dropped.push(file);
    most.bytes -= size(file);
    sum -= size(file);
  }
  return dropped;
}
