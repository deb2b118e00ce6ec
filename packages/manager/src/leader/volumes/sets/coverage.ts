/**
 * Which sets get snapshots and when, and which ones go off site.
 *
 * The leader does not know standalone containers, so it learns of such a `writer` from the first
 * backup that meets one.
 */

import { readLabel } from "@skein/common/model/labels/read";
import type { Service } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { Schedule } from "@skein/common/schedule";
import { type OffsitePlan, readOffsitePlan } from "../../../store/backups/offsite-plan.ts";
import type { ClusterView } from "../../../store/view.ts";
import { listWritableSources } from "../../../store/volumes/mounts.ts";
import { listCopyKeys, listSetServices } from "./members.ts";

export const COVER_ALL_COMMAND = "skein backup --coverage all";

const plans = new WeakMap<
  object,
  { readonly secrets: unknown; readonly plan: OffsitePlan | undefined }
>();

/** Returns the same plan until the cluster's settings or secrets change. */
export function getOffsitePlan(view: ClusterView): OffsitePlan | undefined {
  const { cluster = {} } = view;
  const secrets = view.secrets.list();
  if (plans.get(cluster)?.secrets !== secrets)
    plans.set(cluster, { secrets, plan: readOffsitePlan(view) });
  return plans.get(cluster)?.plan;
}

/** True if off-site backups give a written volume an automatic standby. */
export function coversAll(view: ClusterView): boolean {
  return view.cluster?.labels?.["skein.backup.coverage"] === "all";
}

export function isOptedOut({ labels }: Service["spec"]): boolean {
  return labels["skein.backup.uncovered"] === "ignore";
}

const schedules = new WeakMap<object, Schedule | undefined>();

export function listLabelSchedules(services: readonly Service[]): readonly Schedule[] {
  return services.flatMap(({ spec: { labels } }) => {
    if (!("skein.snapshot.schedule" in labels)) return [];
    if (!schedules.has(labels)) schedules.set(labels, readLabel(labels, "skein.snapshot.schedule"));
    return schedules.get(labels) ?? [];
  });
}

/** It may write at any time. A job's volumes can be read between its runs. */
function isSteadyWriter({ spec: { mode, task } }: Service): boolean {
  if (isJob(mode) || (mode.kind === "replicated" && mode.replicas === 0)) return false;
  return listWritableSources(task).length > 0;
}

/** The service that keeps these services' volumes from being sent off site. */
export function findUncoveredWriter(
  view: ClusterView,
  services: readonly Service[],
): Service | undefined {
  if (listLabelSchedules(services).length > 0) return undefined;
  const writers = services.filter(isSteadyWriter);
  // One service cannot opt out for another that shares its volumes.
  const asking = writers.find(({ spec }) => !isOptedOut(spec));
  return asking && coversAll(view) ? undefined : (asking ?? writers[0]);
}

/** The user has removed or given up all its volumes. */
export function isSetRemoved(view: ClusterView, set: VolumeSet): boolean {
  return listCopyKeys(set).every(
    (key) => view.volumes.get(key)?.isRetired ?? !view.volumes.get(key),
  );
}

/** The schedules of its services' labels, or else that of an automatic standby. */
export function listSnapshotSchedules(view: ClusterView, set: VolumeSet): readonly Schedule[] {
  const services = listSetServices(view, set);
  const labeled = listLabelSchedules(services);
  const plan = labeled.length === 0 && coversAll(view) && getOffsitePlan(view);
  if (!plan || findUncoveredWriter(view, services)) return labeled;
  const isWritten = services.some(isSteadyWriter) || (set.writer && !isSetRemoved(view, set));
  return isWritten ? [plan.schedule] : [];
}

/** False if nothing asks for snapshots. A standby that the set still has is then unused. */
export function isSetScheduled(view: ClusterView, set: VolumeSet): boolean {
  return listSnapshotSchedules(view, set).length > 0;
}

/** False if a standby of the set is automatic or unused. */
export function isSetLabeled(view: ClusterView, set: VolumeSet): boolean {
  return listLabelSchedules(listSetServices(view, set)).length > 0;
}

/** Where a backup reads the set. Undefined if off-site backups leave it out. */
export function findBackupSource(
  view: ClusterView,
  set: VolumeSet,
): "standby" | "owner" | undefined {
  if (isSetScheduled(view, set)) return "standby";
  const isLeftOut =
    isSetRemoved(view, set) || findUncoveredWriter(view, listSetServices(view, set));
  return isLeftOut ? undefined : "owner";
}
