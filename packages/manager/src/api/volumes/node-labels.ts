/**
 * What an update of a node means for its labels `skein.volume.*`. The store keeps them whatever the
 * update says, so a client that meant to change one gets an error or a warning.
 */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { hasFeature } from "@skein/common/model/features";
import type { Node } from "@skein/common/model/node";
import {
  explainVolumeLabel,
  getLabelledVolume,
  isVolumeLabel,
  RESTORED_VOLUME_SLOT,
} from "@skein/common/model/volume-claims";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { ok } from "@skein/common/result";
import type { CommandOf } from "../../store/command.ts";
import { isDeepEqual, isSpecVersionCurrent } from "../../store/compare.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";

export interface VolumeLabelOutcome {
  readonly warnings: readonly string[];
  /** The update only claims this restored volume, as the command line of 0.16.0 does. */
  readonly restored?: string;
}

export function checkVolumeLabels(
  view: ClusterView,
  node: Node,
  { spec, version }: CommandOf<"update-node">,
  userAgent = "",
): Checked<VolumeLabelOutcome> {
  if (!hasFeature(view.cluster, "shownVolumeLabels")) return ok({ warnings: [] });

  // The labels may have changed since the client read them. It gets a conflict, and reads again.
  const { specIndex = node.version } = node;
  if (!isSpecVersionCurrent(version, { version: node.version, specIndex })) {
    return ok({ warnings: [] });
  }

  const refuse = (key: string): Checked<never> =>
    badRequest(`Cannot update node ${nodeName(node)}: ${explainVolumeLabel(key)}`);
  const shown = node.spec.labels;
  const written = Object.keys(spec.labels).find(
    (key) => isVolumeLabel(key) && spec.labels[key] !== shown[key],
  );
  if (written !== undefined) {
    if (!isRestoreClaim(node, spec, written)) return refuse(written);
    return ok({ warnings: [], restored: getLabelledVolume(written) });
  }

  const omitted = Object.keys(shown).find((key) => isVolumeLabel(key) && !(key in spec.labels));
  if (omitted === undefined) return ok({ warnings: [] });

  // The docker CLI omits a label only for `--label-rm`, and shows no warnings.
  if (userAgent.startsWith("Docker-Client/")) return refuse(omitted);

  // A tool that replaces all labels does not know of these.
  const kept = `node ${nodeName(node)} keeps its labels skein.volume.*, which show its volumes`;
  return ok({ warnings: [`${kept}. To give one up: skein volume forget --from NODE VOLUME`] });
}

function isRestoreClaim(node: Node, spec: Node["spec"], key: string): boolean {
  if (validateVolumeName(getLabelledVolume(key)) !== undefined) return false;
  if (key in node.spec.labels) return false;
  const labels = { ...node.spec.labels, [key]: RESTORED_VOLUME_SLOT };
  return isDeepEqual(spec, { ...node.spec, labels });
}
