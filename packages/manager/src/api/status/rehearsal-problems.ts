/** Reports that the cluster is a rehearsal, what it therefore does not do, and what it holds. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { describeRehearsal } from "@skein/common/model/rehearsal";
import {
  ALLOW_OUTBOUND_COMMAND,
  END_REHEARSAL_COMMAND,
  explainRehearsalHold,
  isConfined,
  isRehearsal,
} from "../../store/rehearsal.ts";
import type { ClusterView } from "../../store/view.ts";

/** The rehearsal's problem names these, so their waiting tasks are no problems of their own. */
export function listHeldServices(view: ClusterView): readonly string[] {
  if (!isRehearsal(view)) return [];
  const held = view.pendingTasks().filter((task) => explainRehearsalHold(view, task));
  return [...new Set(held.map(({ serviceName }) => serviceName))].toSorted();
}

export function findRehearsalProblems(view: ClusterView): readonly ClusterProblem[] {
  if (!isRehearsal(view)) return [];

  const names = listHeldServices(view);
  const list = names.length === 0 ? "" : `. Held: ${names.join(", ")}`;
  const allow = isConfined(view) ? `to let its services out: ${ALLOW_OUTBOUND_COMMAND}; ` : "";
  return [
    {
      ...classifyProblem("rehearsal", "cluster"),
      object: "cluster",
      problem: `it is a rehearsal: ${describeRehearsal(isConfined(view))}${list}`,
      remedy: `${allow}if it is to replace the original: ${END_REHEARSAL_COMMAND}`,
    },
  ];
}
