/**
 * Makes a capture due when a set's owner returns, because its disk may be an older one. Only a
 * capture can tell: the store of a sole manager goes back with its disk, and the standby does not.
 *
 * The basis of the captures begins with the boot in which the owner's disk was last compared.
 */
import type { Node } from "@skein/common/model/node";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { crc32 } from "@skein/common/wire/crc32";
import type { ControllerContext } from "../../../store/decision.ts";
import { type Place, patchRow } from "./rows.ts";

const BOOT_PREFIX = /^boot \d+ /;

/** `boot` begins the next basis. If the stored one differs, a capture is due. */
export function followOwnerBoot(
  context: ControllerContext,
  set: VolumeSet,
): { readonly set: VolumeSet; readonly boot: string } {
  const { captures } = set;
  const compared = captures?.basis.match(BOOT_PREFIX)?.[0] ?? "";

  // A disk can be exchanged without a boot, so the comparison ends with every absence.
  const owner = findConnectedNode(context, set.owner);
  if (owner === undefined) {
    const forgotten = captures && { ...captures, basis: captures.basis.slice(compared.length) };
    return { set: patchRow(set, { captures: forgotten }), boot: "" };
  }

  // After a power cut the standby's node may return later. That must not count as a failure.
  if (!findConnectedNode(context, set.nextStandby ?? set.standby)) return { set, boot: compared };

  // A quick reboot ends before the node counts as down. The host key has the kernel's boot ID.
  return { set, boot: `boot ${crc32(new TextEncoder().encode(owner.description.hostKey))} ` };
}

/** After a cold start, a node counts as ready before it has returned. */
function findConnectedNode(
  { view, coldStart }: ControllerContext,
  place: Place | undefined,
): Node | undefined {
  const node = place && view.nodes.get(place.nodeId);
  if (node?.status.state !== "ready") return undefined;
  return coldStart?.sessions.get(node.id) === node.status.session ? undefined : node;
}
