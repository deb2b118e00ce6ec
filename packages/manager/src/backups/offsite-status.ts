/** What is off site and what is not. The status, the problems and the metrics read it. */

import { nextCronTime } from "@skein/common/cron";
import { isBindName } from "@skein/common/model/bind-label";
import type { Mount } from "@skein/common/model/mount";
import type { Node } from "@skein/common/model/node";
import type { OffsiteItem, OffsiteResponse } from "@skein/common/model/offsite";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Service } from "@skein/common/model/service";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { VolumeJobProgress } from "@skein/common/model/volume-job";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { findBackupSource } from "../leader/volumes/sets/coverage.ts";
import { explainNoCoverage } from "../leader/volumes/sets/groups.ts";
import { findSetOfCopy, listSetTasks } from "../leader/volumes/sets/members.ts";
import {
  findLastUpload,
  isUploadDue,
  type OffsitePlan,
  readOffsitePlan,
} from "../store/backups/offsite-plan.ts";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";
import {
  listVolumeServices,
  listVolumeSources,
  listWritableSources,
} from "../store/volumes/mounts.ts";
import { describePlace } from "../store/volumes/place.ts";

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
  const volumes = listSetVolumes(view, plan).map(({ name, node, set }) => {
    const progress = set && input.findProgress(set.id);
    return { name, node, ...describeSet(view, plan, set), ...(progress && { progress }) };
  });
  if (plan === undefined) {
    return { schedule: null, cluster: { state: "off", ...latest }, managers: [], volumes };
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
  const uncovered = listUncovered(view).map(({ name, node, reason }) => ({
    ...{ name, node, reason },
    state: "uncovered" as const,
  }));
  return {
    schedule: { cron: plan.cron, nextAt: nextCronTime(plan.schedule, input.wall) ?? 0 },
    cluster: { ...(own?.state === "failed" ? own : { state, ...warning }), ...latest },
    managers: managers
      .filter((node) => node !== leader)
      .map((node) => ({ name: nodeName(node), ...describeManager(node) })),
    volumes: [...volumes, ...uncovered],
  };
}

interface SetVolume {
  readonly name: string;
  readonly node: string;
  /** Absent until the leader has made a set for the volume. */
  readonly set: VolumeSet | undefined;
}

/** The volumes that the plan covers, or without a plan those that were ever sent. */
export function listSetVolumes(view: ClusterView, plan: OffsitePlan | undefined): SetVolume[] {
  const members = view.volumeSets
    .list()
    .filter((set) => (plan ? findBackupSource(view, set) : set.offsite) !== undefined)
    .flatMap((set) => {
      const node = set.owner === undefined ? "" : describePlace(view, set.owner).node;
      return set.volumes.map((name) => ({ name, node, set }));
    });
  const fresh = (plan ? view.volumes.list() : [])
    .filter(
      (copy) => !findSetOfCopy(view, copy.name, copy.nodeId) && !explainNoCoverage(view, copy),
    )
    .map((copy) => ({ name: copy.name, node: describePlace(view, copy).node, set: undefined }));
  return [...members, ...fresh];
}

function describeSet(
  view: ClusterView,
  plan: OffsitePlan | undefined,
  set: VolumeSet | undefined,
): OffsiteItem {
  const latest = set?.offsite && { takenAt: set.offsite.takenAt };
  if (plan === undefined) return { state: "off", ...latest };
  if (set === undefined) return { state: "pending" };
  const { backups, offsite, offsiteFailure } = set;
  if (backups?.jobId !== undefined) return { state: "pending", ...latest };
  if (offsiteFailure?.settings === plan.id) {
    return { state: "failed", reason: offsiteFailure.error, ...latest };
  }
  if (offsite?.settings === plan.id && set.snapshotFailure !== undefined) {
    const reason = `a snapshot failed, so older data was sent: ${set.snapshotFailure.error}`;
    return { state: "failed", reason, ...latest };
  }
  if (offsite?.settings === plan.id) {
    return { state: "ok", ...latest, ...(backups?.warning && { reason: backups.warning.error }) };
  }
  const reason = explainDeferral(view, set);
  return { ...(reason ? { state: "waiting", reason } : { state: "pending" }), ...latest };
}

/** Why a backup that is due does not begin. */
export function explainDeferral(view: ClusterView, set: VolumeSet): string | undefined {
  if (set.operation !== undefined) return `it waits for its ${set.operation.kind} to end`;
  if (findBackupSource(view, set) !== "owner") return undefined;
  const task = listSetTasks(view, set).find(({ spec }) => listWritableSources(spec).length > 0);
  return task && `it waits until ${task.serviceName} no longer writes to it`;
}

export interface UncoveredVolume {
  readonly name: string;
  readonly node: string;
  readonly reason: string;
  /** The services that mount it. */
  readonly services: readonly Service[];
  /** A named volume with files that a node still has. */
  readonly hasData: boolean;
}

/** The table has the named volumes. Other mounts are known only from the services' specs. */
export function listUncovered(view: ClusterView): readonly UncoveredVolume[] {
  const isCovered = ({ name, nodeId }: VolumeCopy): boolean => {
    const set = findSetOfCopy(view, name, nodeId);
    return set !== undefined && findBackupSource(view, set) !== undefined;
  };
  const copies = view.volumes.list().flatMap((copy) => {
    const { name, isRetired, isMissing } = copy;
    const isLeftOut = isRetired || isBindName(name) || isCovered(copy);
    const reason = isLeftOut ? undefined : explainNoCoverage(view, copy);
    if (reason === undefined) return [];
    const { node, nodeState } = describePlace(view, copy);
    const hasData = copy.hasData === true && !isMissing && nodeState !== "removed";
    return { name, node, reason, services: listVolumeServices(view, name), hasData };
  });
  const services = view.services.list().filter((one) => !one.removed && !isOneOffJob(one.spec));
  const mounts = services.flatMap((service) =>
    (service.spec.task.process.mounts ?? []).flatMap((mount) => {
      const reason = explainMount(service, mount);
      const name = mount.source || `${service.spec.name}:${mount.target}`;
      const isListed = reason === undefined || copies.some((copy) => copy.name === name);
      return isListed ? [] : { name, node: "", reason, services: [service], hasData: false };
    }),
  );
  return [...copies, ...mounts];
}

function explainMount({ spec }: Service, { kind, source, storage }: Mount): string | undefined {
  const remedy = "keep the data in a named volume";
  if (kind === "bind") return `it is a bind mount of ${spec.name}; ${remedy}`;
  if (kind !== "volume" || storage === "memory") return undefined;
  if (storage === "network") return "it is on a file server; back it up there";
  // A volume that is named after its node is in the table, under its expanded name.
  if (listVolumeSources(spec.task).includes(source) || source.includes(".Node.")) return undefined;
  return `each task of ${spec.name} gets a new one; ${remedy}`;
}
