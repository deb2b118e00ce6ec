/** What is off site and what is not, as `skein backup --status` shows it. */

import { readLabel } from "@skein/common/model/labels/read";
import type { Node } from "@skein/common/model/node";
import type { OffsiteItem, OffsiteResponse } from "@skein/common/model/offsite";
import type { VolumeJobProgress } from "@skein/common/model/volume-job";
import { nextScheduleTime } from "@skein/common/schedule";
import {
  findLastUpload,
  isUploadDue,
  readOffsitePlan,
  readOffsiteRequest,
} from "../store/backups/offsite-plan.ts";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";
import { listDataPlaces } from "./data-list.ts";

export interface OffsiteStatusInput {
  readonly wall: number;
  readonly leader: string;
  readonly reachable: ReadonlyMap<string, boolean>;
  findProgress(setId: string): VolumeJobProgress | undefined;
}

export function describeOffsite(
  view: ClusterView,
  input: OffsiteStatusInput,
): Omit<OffsiteResponse, "destination"> {
  const plan = readOffsitePlan(view);
  const saved = findLastUpload(view);
  const latest = saved && { takenAt: saved.at };
  const volumes = listDataPlaces(view, input.wall).map(({ item, set }) => {
    const progress = set && input.findProgress(set.id);
    return { ...item, ...(progress && { progress }) };
  });
  const coverage = readCoverage(view);
  if (plan === undefined) {
    return {
      schedule: null,
      cluster: { state: "off", ...latest },
      managers: [],
      volumes,
      coverage,
    };
  }
  const managers = view.nodes.list().filter(({ manager }) => manager !== undefined);
  const describeManager = (node: Node): OffsiteItem => {
    if (input.reachable.get(node.id) === false) {
      return { state: "waiting", reason: "it is unreachable" };
    }
    const { settings, error } = node.offsite ?? {};
    if (settings !== plan.id) return { state: "pending" };
    return error === undefined ? { state: "ok" } : { state: "failed", reason: error };
  };
  const leader = managers.find(({ id }) => id === input.leader);
  const own = leader && describeManager(leader);
  const state = isUploadDue(view, plan, input.wall) ? "pending" : "ok";
  const warning = saved?.warning && { reason: saved.warning };
  return {
    schedule: { cron: plan.cron, nextAt: nextScheduleTime(plan.schedule, input.wall) ?? 0 },
    cluster: { ...(own?.state === "failed" ? own : { state, ...warning }), ...latest },
    managers: managers
      .filter((node) => node !== leader)
      .map((node) => ({ name: nodeName(node), ...describeManager(node) })),
    volumes,
    coverage,
  };
}

/** Every `--to` leaves a request, which also outlasts `--to off` and a rebuild. */
function readCoverage(view: ClusterView): NonNullable<OffsiteResponse["coverage"]> {
  const hadBackups = readOffsiteRequest(view) || findLastUpload(view);
  const labels = view.cluster?.labels ?? {};
  return readLabel(labels, "skein.backup.coverage") ?? (hadBackups ? "labeled" : "unset");
}
