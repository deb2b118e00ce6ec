/** Decides whether a manager may force a new cluster. */
import { quorumSize } from "@skein/common/model/manager-count";
import { listNewestLogs, type ReplicationStatus } from "../replication/status.ts";
import type { ClusterView } from "../store/view.ts";
import { suggestForce } from "./status/node-remedies.ts";

export function refuseForce(view: ClusterView, status: ReplicationStatus, self: string) {
  const { members, quorum, logs } = status;
  // A manager with a full disk counts here: it is not gone for good.
  const contact = members.filter(({ voter, answers }) => voter && answers).length;
  if (contact >= quorumSize(quorum.voters)) {
    const reason = `${contact} of ${quorum.voters} managers are reachable, a majority`;
    const remedy = "Remove the lost managers with skein node demote.";
    return { code: "has-majority", message: `${reason}\n${remedy}` };
  }
  if (listNewestLogs(logs).some(({ nodeId }) => nodeId === self)) return undefined;

  const { survivor, step } = suggestForce(view, logs);
  const reason = `${survivor} has a newer log, whose changes would be lost`;
  const remedy = `To keep them, ${step}\nTo discard them, stop ${survivor} and try again.`;
  return { code: "newer-log", message: `${reason}\n${remedy}` };
}
