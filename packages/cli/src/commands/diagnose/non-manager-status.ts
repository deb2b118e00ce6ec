/** Describes the status of a machine that is not a manager. */

import type { ClusterProblem, NonManagerStatusResponse } from "@skein/common/api/status-response";
import { escapeLine } from "../../output/terminal.ts";
import { plural } from "../../output/text.ts";

export function listOwnProblems(status: NonManagerStatusResponse): readonly ClusterProblem[] {
  return status.node === null ? [] : (status.problems ?? []);
}

export function formatNonManagerStatus(status: NonManagerStatusResponse): string {
  if (status.node === null) {
    return "This node is not in a cluster.\nRun skein swarm init or skein swarm join.";
  }
  const { node, connected, managers, running } = status;
  const role = node.role === "worker" ? "a worker" : "a node without a manager process";
  const contact = connected ? "in contact with the leader" : "not in contact with a leader";
  const hint =
    "\nIf the managers have new addresses, run with one of them: skein swarm join ADDRESS";
  return (
    `${escapeLine(`${node.name} (${node.address})`)} is ${role}, ${contact}, ` +
    `and runs ${plural(running, "task")}.\n` +
    `Run this command on a manager to see the cluster: ${managers.join(", ")}` +
    (connected ? "" : hint)
  );
}
