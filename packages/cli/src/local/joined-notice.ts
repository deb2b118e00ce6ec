/** Tells the user who stops a local cluster which machines it leaves running. */
import type { StatusNode } from "@skein/common/api/status-response";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { readPortMap } from "./advertise.ts";
import { readClusterFile } from "./cluster-file.ts";
import { fetchManagerStatus } from "./manager-status.ts";

/** Each frozen node delays the stop by this time. */
const STATUS_TIMEOUT_MS = 3000;
const REMEDY = "\nTo stop one and its tasks, run on it: skein leave";

/** Call it before the stop, because only the managers know the names. */
export async function fetchJoinedNotice(stateDir: string) {
  const file = readClusterFile(stateDir);
  if (!file.ok || !readPortMap(stateDir, file.value)) return undefined;
  const { nodes } = file.value;
  for (const manager of nodes) {
    const status = await fetchManagerStatus(manager, STATUS_TIMEOUT_MS);
    const joined = status?.nodes.filter((node) => !nodes.some(({ id }) => id === node.id));
    if (status && joined) return formatJoinedNotice(joined, status.quorum.voters);
  }
  return `Any machine that has joined keeps running.${REMEDY}`;
}

export function formatJoinedNotice(joined: readonly StatusNode[], voters: number) {
  // A machine that is only silent may still run its tasks.
  const running = joined.filter(
    ({ message, cause }) => !hasMessageCode({ message, code: cause }, "stopped"),
  );
  const majority =
    running.filter(({ role }) => role === "manager").length * 2 > voters
      ? "\nThey have a majority of the managers, so the cluster goes on without this machine."
      : "";
  const names = running.map(({ name }) => name).join(", ");
  return names ? `These machines keep running: ${names}${majority}${REMEDY}` : undefined;
}
