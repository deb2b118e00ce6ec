/** The requests to a node about a volume's files. They pass through any manager. */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { type ApiCallError, type ApiClient, readApiError } from "../../api/client.ts";
import { toCommandError } from "../shared/requests.ts";
import { CommandError } from "../shared/target.ts";

/** What every step of a command needs. */
export interface VolumeOperation {
  readonly api: ApiClient;
  readonly volume: string;
  readonly what: string;
  /** As they were when the command began. */
  readonly copies: readonly ListedCopy[];
}

/** A node that does not say in this time whether it has the volume counts as unreachable. */
const VOLUME_CHECK_TIMEOUT_MS = 15_000;

function getVolumePath({ volume, nodeId }: ListedCopy): string {
  return `/skein/v1/nodes/${nodeId}/volume?name=${encodeURIComponent(volume)}`;
}

/** Returns the volume as a tar stream. `parameters` are appended to the query. */
export async function openVolumeArchive(
  op: VolumeOperation,
  copy: ListedCopy,
  parameters = "",
): Promise<IncomingMessage> {
  const path = `${getVolumePath(copy)}${parameters}`;
  const opened = await op.api.stream({ method: "GET", path, timeoutMs: 0 });
  if (!opened.ok) throw toCommandError(opened.error, op.what);
  const archive = opened.value;
  if (archive.statusCode === 200) return archive;
  throw toTransferError(op, readApiError(archive, await text(archive)));
}

/** Why the node would refuse to send the volume, if it would. */
export async function checkVolume(
  op: VolumeOperation,
  copy: ListedCopy,
): Promise<ApiCallError | undefined> {
  const path = `${getVolumePath(copy)}&check=true`;
  const checked = await op.api.call({ method: "GET", path, timeoutMs: VOLUME_CHECK_TIMEOUT_MS });
  return checked.ok ? undefined : checked.error;
}

export async function requireUnusedVolume(op: VolumeOperation, copy: ListedCopy): Promise<void> {
  const error = copy.nodeState === "ready" ? await checkVolume(op, copy) : undefined;
  if (error && hasMessageCode(error, "volume-in-use")) throw toTransferError(op, error);
}

/**
 * Refuses if the node has another volume of that name. The leader learns of one only later, and
 * lets an empty one be replaced. All other obstacles are left to the leader.
 */
export async function requireUnusedName(op: VolumeOperation, target: ListedCopy): Promise<void> {
  if (target.nodeState !== "ready" || target.copyState === "retired") return;
  const path = `${getVolumePath(target)}&check=true`;
  const checked = await op.api.call({ method: "POST", path, timeoutMs: VOLUME_CHECK_TIMEOUT_MS });
  if (checked.ok || !hasMessageCode(checked.error, "volume-exists")) return;
  throw toTransferError(op, checked.error);
}

/**
 * Returns the path to upload to, if the node would accept the volume. A refusal during a long
 * upload would arrive only as a broken connection.
 */
export async function prepareVolumeUpload(
  op: VolumeOperation,
  target: ListedCopy,
  replaces: boolean,
): Promise<string> {
  const path = `${getVolumePath(target)}${replaces ? "&replace=true" : ""}`;
  const checked = await op.api.call({ method: "POST", path: `${path}&check=true` });
  if (checked.ok) return path;
  throw toTransferError(op, checked.error);
}

/** The node refuses while a task or container uses the volume. */
export function deleteVolumeFiles(op: VolumeOperation, copy: ListedCopy): Promise<void> {
  return changeVolumeFiles(op, copy, "DELETE");
}

export async function changeVolumeFiles(
  op: VolumeOperation,
  copy: ListedCopy,
  method: "POST" | "DELETE",
): Promise<void> {
  const changed = await op.api.call({ method, path: getVolumePath(copy), timeoutMs: 0 });
  if (!changed.ok) throw toTransferError(op, changed.error);
}

/** A node calls every transfer a move, because it does not know the command. */
export function toTransferError({ what }: VolumeOperation, error: ApiCallError): CommandError {
  const message = error.message.replace(/^Cannot move volume .*?: /, "");
  return toCommandError({ ...error, message }, what);
}
