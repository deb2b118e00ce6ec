/** Validates a service's snapshot labels, and says what its snapshots will not cover. */

import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import { listUncapturedMounts } from "../../backups/mount-list.ts";
import type { ClusterView } from "../../store/view.ts";
import { listCapturedSources } from "../../store/volumes/mounts.ts";
import { isPinnedToVolumes } from "../../store/volumes/policy.ts";

/** The error completes "Cannot create service NAME: ". */
export function findSnapshotLabelError(spec: ServiceSpec): string | undefined {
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
  if (spec.labels["skein.placement.volumes"] !== "failover") return undefined;
  return (
    `label ${label} cannot be combined with skein.placement.volumes=failover, ` +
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
  const obstacle = explainIneffectiveLabels(spec);
  const verb = label === "skein.placement.drain" ? "moves" : "snapshots";
  const warnings = [
    obstacle && `label ${label} has no effect yet, because ${obstacle.cause}. Run: ${obstacle.run}`,
    uncaptured.length > 0 &&
      `${verb} leave out ${uncaptured.join(" and ")}. Keep such data in a plain named volume`,
  ];
  return warnings.flatMap((text) => (text ? `service ${spec.name}: ${text}` : []));
}

export function explainIneffectiveLabels(
  spec: ServiceSpec,
): { readonly cause: string; readonly run: string } | undefined {
  if (isPinnedToVolumes(spec)) return undefined;
  const run = `skein service update --label-add skein.placement.volumes=stay ${spec.name}`;
  return { cause: "its tasks do not stay with their volumes", run };
}

/** The label that asks for copies of the service's volumes, if any. */
function findRequestingLabel(spec: ServiceSpec): string | undefined {
  if (isOneOffJob(spec)) return undefined;
  if ("skein.snapshot.schedule" in spec.labels) return "skein.snapshot.schedule";
  return spec.labels["skein.placement.drain"] === "move" ? "skein.placement.drain" : undefined;
}

function listUncaptured(spec: ServiceSpec): readonly string[] {
  return listUncapturedMounts(spec).map(
    ({ kind, source }) => `the ${kind === "bind" ? "bind mount" : kind} ${source}`,
  );
}
