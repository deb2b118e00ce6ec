/** Validates a service's snapshot labels, and says what its snapshots will not cover. */
import { hasFeature } from "@skein/common/model/features";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import {
  DRAIN_LABEL,
  parseDrainPolicy,
  parseMaxPause,
  parseSnapshotKeep,
  SNAPSHOT_KEEP_LABEL,
  SNAPSHOT_MAX_PAUSE_LABEL,
  SNAPSHOT_SCHEDULE_LABEL,
} from "@skein/common/model/snapshot-labels";
import type { Result } from "@skein/common/result";
import type { ClusterView } from "../store/view.ts";
import { listVolumeSources } from "./mounts.ts";
import { isPinnedToVolumes, VOLUME_PLACEMENT_LABEL } from "./policy.ts";
import { parseSnapshotSchedule } from "./snapshot-schedule.ts";

const PARSERS = new Map<string, (text: string) => Result<unknown, string>>([
  [SNAPSHOT_SCHEDULE_LABEL, parseSnapshotSchedule],
  [SNAPSHOT_MAX_PAUSE_LABEL, parseMaxPause],
  [SNAPSHOT_KEEP_LABEL, parseSnapshotKeep],
  [DRAIN_LABEL, parseDrainPolicy],
]);

export const SET_LABELS: readonly string[] = [...PARSERS.keys()];

/** The error completes "Cannot create service NAME: ". */
export function findSnapshotLabelError(spec: ServiceSpec): string | undefined {
  for (const [name, parse] of PARSERS) {
    const text = spec.labels[name];
    const parsed = text === undefined ? undefined : parse(text);
    if (parsed?.ok === false) return `label ${name} ${parsed.error}`;
  }
  const label = findRequestingLabel(spec);
  if (label === undefined) return undefined;
  if (listCapturedSources(spec).length === 0) {
    const other = listUncaptured(spec);
    const cause = other.length === 0 ? "" : `, and does not apply to ${other.join(" or ")}`;
    return (
      `label ${label} needs a named volume without driver options${cause}\n` +
      "Keep the data in a volume, as with -v data:/data, or remove the label."
    );
  }
  if (spec.labels[VOLUME_PLACEMENT_LABEL] !== "failover") return undefined;
  return (
    `label ${label} cannot be combined with ${VOLUME_PLACEMENT_LABEL}=failover, ` +
    "which lets a task start without its data\nRemove one of the two labels."
  );
}

/** Only what is new about this spec, so that deploying it again says nothing. */
export function listSnapshotWarnings(view: ClusterView, spec: ServiceSpec): readonly string[] {
  const label = findRequestingLabel(spec);
  if (label === undefined) return [];
  const before = view.serviceByName(spec.name)?.spec;
  const known = before && findRequestingLabel(before) === label ? listUncaptured(before) : [];
  const uncaptured = listUncaptured(spec).filter((mount) => !known.includes(mount));
  const obstacle = explainIneffectiveLabels(view, spec);
  const verb = label === DRAIN_LABEL ? "moves" : "snapshots";
  const warnings = [
    obstacle && `label ${label} has no effect yet, because ${obstacle.cause}. Run: ${obstacle.run}`,
    uncaptured.length > 0 &&
      `${verb} leave out ${uncaptured.join(" and ")}. Keep such data in a plain named volume`,
  ];
  return warnings.flatMap((text) => (text ? `service ${spec.name}: ${text}` : []));
}

export function explainIneffectiveLabels(
  view: ClusterView,
  spec: ServiceSpec,
): { readonly cause: string; readonly run: string } | undefined {
  if (!hasFeature(view.cluster, "volumeSets")) {
    return { cause: "a manager runs an earlier release", run: "skein upgrade" };
  }
  if (isPinnedToVolumes(spec)) return undefined;
  const run = `skein service update --label-add ${VOLUME_PLACEMENT_LABEL}=stay ${spec.name}`;
  return { cause: "its tasks do not stay with their volumes", run };
}

/** The label that asks for copies of the service's volumes, if any. */
function findRequestingLabel(spec: ServiceSpec): string | undefined {
  if (isOneOffJob(spec)) return undefined;
  if (SNAPSHOT_SCHEDULE_LABEL in spec.labels) return SNAPSHOT_SCHEDULE_LABEL;
  return spec.labels[DRAIN_LABEL] === "move" ? DRAIN_LABEL : undefined;
}

function listCapturedSources({ task }: ServiceSpec): readonly string[] {
  const hasOptions = (name: string) =>
    task.process.mounts?.some(({ source, storage }) => source === name && storage !== undefined);
  return listVolumeSources(task).filter((name) => !hasOptions(name));
}

/** The writable mounts whose files outlive a task, but are in no set. */
function listUncaptured(spec: ServiceSpec): readonly string[] {
  const captured = listCapturedSources(spec);
  return (spec.task.process.mounts ?? []).flatMap(({ kind, source, readOnly, storage }) => {
    if (readOnly === true || source === "" || storage === "memory") return [];
    if (kind === "bind") return `the bind mount ${source}`;
    return kind === "volume" && !captured.includes(source) ? `the volume ${source}` : [];
  });
}
