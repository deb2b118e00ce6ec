/**
 * What an update of a node means for its labels `skein.volume.*`. The store keeps them whatever the
 * update says, so a client that meant to change one gets an error or a warning.
 */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import type { Node } from "@skein/common/model/node";
import { explainVolumeLabel, isVolumeLabel } from "@skein/common/model/volume-claims";
import { ok } from "@skein/common/result";
import type { CommandOf } from "../../store/command.ts";
import { isSpecVersionCurrent } from "../../store/compare.ts";
import { nodeName } from "../../store/node-name.ts";

/** Returns the warnings. */
export function checkVolumeLabels(
  node: Node,
  { spec, version }: CommandOf<"update-node">,
  userAgent = "",
): Checked<readonly string[]> {
  // The labels may have changed since the client read them. It gets a conflict, and reads again.
  const { specIndex = node.version } = node;
  if (!isSpecVersionCurrent(version, { version: node.version, specIndex })) return ok([]);

  const refuse = (key: string): Checked<never> =>
    badRequest(`Cannot update node ${nodeName(node)}: ${explainVolumeLabel(key)}`);
  const shown = node.spec.labels;
  const written = Object.keys(spec.labels).find(
    (key) => isVolumeLabel(key) && spec.labels[key] !== shown[key],
  );
  if (written !== undefined) return refuse(written);

  const omitted = Object.keys(shown).find((key) => isVolumeLabel(key) && !(key in spec.labels));
  if (omitted === undefined) return ok([]);

  // The docker CLI omits a label only for `--label-rm`, and shows no warnings.
  if (userAgent.startsWith("Docker-Client/")) return refuse(omitted);

  // A tool that replaces all labels does not know of these.
  const kept = `node ${nodeName(node)} keeps its labels skein.volume.*, which show its volumes`;
  return ok([`${kept}. To give one up: skein volume forget --from NODE VOLUME`]);
}
