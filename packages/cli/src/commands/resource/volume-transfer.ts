/** The steps that moving, backing up and restoring a volume share. */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { ApiNode } from "@skein/common/api/objects";
import type { VolumeClaim } from "@skein/common/model/volume-claims";
import { parseVolumeClaims, withVolumeClaims } from "@skein/common/model/volume-claims";
import { type ApiCallError, type ApiClient, readApiError } from "../../api/client.ts";
import { callRoute, toCommandError, updateSpec } from "../shared/requests.ts";
import type { CommandError } from "../shared/target.ts";

/** What every step of a command needs. */
export interface VolumeOperation {
  readonly api: ApiClient;
  readonly volume: string;
  readonly what: string;
}

export function getVolumePath({ volume }: VolumeOperation, node: ApiNode): string {
  return `/skein/v1/nodes/${node.ID}/volume?name=${encodeURIComponent(volume)}`;
}

/** Returns the volume as a tar stream. `parameters` are appended to the query. */
export async function openVolumeArchive(
  op: VolumeOperation,
  node: ApiNode,
  parameters = "",
): Promise<IncomingMessage> {
  const path = `${getVolumePath(op, node)}${parameters}`;
  const opened = await op.api.stream({ method: "GET", path, timeoutMs: 0 });
  if (!opened.ok) throw toCommandError(opened.error, op.what);
  const archive = opened.value;
  if (archive.statusCode === 200) return archive;
  throw toTransferError(op, readApiError(archive, await text(archive)));
}

/** A node calls every transfer a move, because it does not know the command. */
export function toTransferError({ what }: VolumeOperation, error: ApiCallError): CommandError {
  const message = error.message.replace(/^Cannot move volume .*?: /, "");
  return toCommandError({ ...error, message }, what);
}

export function listClaimsOn(node: ApiNode, volume: string): readonly VolumeClaim[] {
  return parseVolumeClaims(node.Spec.Labels).filter((claim) => claim.volume === volume);
}

export async function setVolumeClaims(
  op: VolumeOperation,
  node: ApiNode,
  claims: readonly VolumeClaim[],
): Promise<void> {
  const edit = ({ Spec }: ApiNode) => {
    const others = parseVolumeClaims(Spec.Labels).filter(({ volume }) => volume !== op.volume);
    return { ...Spec, Labels: withVolumeClaims(Spec.Labels, [...others, ...claims]) };
  };
  await updateSpec({ api: op.api, kind: "nodes", name: node.ID, what: op.what, edit });
}

export function findVolumeNode({ api, what }: VolumeOperation, name: string): Promise<ApiNode> {
  return callRoute(api, "GET /nodes/{id}", what, { id: name });
}
