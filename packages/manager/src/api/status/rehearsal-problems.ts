/** Reports that the cluster is a rehearsal, and what it therefore does not do. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { END_REHEARSAL_COMMAND, isRehearsal } from "../../store/rehearsal.ts";
import type { ClusterView } from "../../store/view.ts";

export function findRehearsalProblems(view: ClusterView): readonly ClusterProblem[] {
  if (!isRehearsal(view)) return [];
  return [
    {
      ...classifyProblem("rehearsal", "cluster"),
      object: "cluster",
      problem:
        "it is a rehearsal: it writes no backups, runs no jobs, sends no alerts and orders no " +
        "certificates, because the original may still do that",
      remedy: `if it is to replace the original: ${END_REHEARSAL_COMMAND}`,
    },
  ];
}
