/** The state of scheduled backups, from the report that each manager keeps in the store. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import type { BackupScheduleResponse } from "@skein/common/model/backup-schedule";
import type { Node } from "@skein/common/model/node";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { nextScheduleTime } from "@skein/common/schedule";
import { type BackupPlan, readBackupPlan } from "../../store/backups/schedule.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";

type ManagerBackup = BackupScheduleResponse["managers"][number];

export function findBackupProblems(view: ClusterView): readonly ClusterProblem[] {
  const plan = readBackupPlan(view);
  if (!plan.ok) {
    const problem = `no scheduled backups are written: ${plan.error}`;
    const remedy = "set the schedule again with skein backup --schedule, or use --schedule off";
    return [{ ...classifyProblem("backup-failed", "cluster"), object: "cluster", problem, remedy }];
  }
  if (plan.value === undefined) return [];
  return listManagers(view).flatMap((node) => {
    const found = describeFailure(node);
    if (found === undefined) return [];
    const name = nodeName(node);
    return [{ ...classifyProblem("backup-failed", name), object: `node ${name}`, ...found }];
  });
}

function describeFailure({ backup }: Node): Pick<ClusterProblem, "problem" | "remedy"> | undefined {
  if (backup?.error !== undefined) {
    return {
      problem: `its scheduled backup failed: ${backup.error}`,
      remedy:
        "it tries again by itself. Free some space or correct the directory there, " +
        "or run skein backup with another --dir or a lower --keep",
    };
  }
  if (backup?.missing === undefined) return undefined;
  return {
    problem: `its latest backup lacks files of ${backup.missing}, which no manager could supply`,
    remedy: "push, pull or build it again, or remove it",
  };
}

export function describeBackupSchedule(
  view: ClusterView,
  plan: BackupPlan | undefined,
  { wall, reachable }: { readonly wall: number; readonly reachable: ReadonlyMap<string, boolean> },
): BackupScheduleResponse {
  const managers = listManagers(view).map((node): ManagerBackup => {
    const { saved, settings } = node.backup ?? {};
    const known = { name: nodeName(node), ...(saved && { saved }) };
    if (plan === undefined) return { ...known, state: "off" };
    if (reachable.get(node.id) === false) return { ...known, state: "unreachable" };
    if (settings !== plan.id) return { ...known, state: "pending" };
    const error = describeFailure(node)?.problem;
    return error === undefined ? { ...known, state: "ok" } : { ...known, state: "failed", error };
  });
  if (plan === undefined) return { schedule: null, managers };
  const { cron, keep, schedule } = plan;
  return { schedule: { cron, keep, nextAt: nextScheduleTime(schedule, wall) ?? 0 }, managers };
}

function listManagers(view: ClusterView): readonly Node[] {
  return view.nodes.list().filter(({ manager }) => manager !== undefined);
}
