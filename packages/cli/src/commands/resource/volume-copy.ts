/**
 * Moves an unused volume that has no standby through this process. After a failure in any of
 * the three steps, tasks still have their data:
 *
 *   1. Copy. The target keeps what it had until the new directory is complete.
 *   2. Switch. Until this one write, tasks use the source. It is refused if one did since step 1.
 *   3. Delete the source. Until then it is a retired copy.
 */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { errorMessage } from "@skein/common/error-message";
import { CommandError, print } from "../shared/target.ts";
import { explainUnreadableCopy, isCopyLost } from "./volume-choice.ts";
import { prepareSwitch, refetchCopy } from "./volume-table.ts";
import {
  deleteVolumeFiles,
  openVolumeArchive,
  prepareVolumeUpload,
  toTransferError,
  type VolumeOperation,
} from "./volume-transfer.ts";

export async function moveUnusedVolume(
  op: VolumeOperation,
  source: ListedCopy,
  target: ListedCopy,
  replaces: boolean,
): Promise<void> {
  const refuse = (reason: string) => new CommandError(`Cannot ${op.what}: ${reason}`);
  const [volume, to] = [op.volume, target.node];
  if (isCopyLost(source)) {
    const unreadable = explainUnreadableCopy(source);
    throw refuse(
      `${unreadable}\nTo use a backup: skein volume restore --node ${to} ${volume} FILE`,
    );
  }
  if (source.nodeId === target.nodeId) throw refuse(`it is already on ${to}`);
  // The node would accept it, and the tasks that wait there would start on another replica's data.
  if (target.copyState === "missing" && !replaces) {
    throw refuse(`${target.node} has its own copy, which is missing\nAdd --replace to give it up.`);
  }
  const trySwitch = await prepareSwitch(op, source, target);
  await copyFiles(op, { source, target }, replaces);
  if (!(await trySwitch())) {
    const isDiscarded = await discardCopy(op, target).catch(() => false);
    const rest = isDiscarded ? "" : `, and ${target.node} has an outdated copy`;
    throw refuse(
      `it was used during the move, so it stays on ${source.node}${rest}\n` +
        "Scale its services to 0, and try again.",
    );
  }
  print(`Moved volume ${volume} from ${source.node} to ${target.node}`);
  await deleteVolumeFiles({ ...op, what: "delete the original" }, source).catch((error) => {
    throw new CommandError(`${errorMessage(error)}\nIt stays listed in skein volume ls.`);
  });
}

async function copyFiles(
  op: VolumeOperation,
  { source, target }: { readonly source: ListedCopy; readonly target: ListedCopy },
  replaces: boolean,
): Promise<void> {
  const archive = await openVolumeArchive(op, source);
  try {
    const path = await prepareVolumeUpload(op, target, replaces);
    const sent = await op.api.upload(path, { type: "application/x-tar", content: () => archive });
    if (sent.ok) return;
    if (sent.error.status !== 0) throw toTransferError(op, sent.error);
    throw new CommandError(
      `Cannot ${op.what}: the transfer was interrupted; the original is intact\n` +
        "Check the logs of both nodes.",
    );
  } finally {
    archive.destroy();
  }
}

/** Deletes what the move has copied, unless it is some replica's data now. */
async function discardCopy(op: VolumeOperation, target: ListedCopy): Promise<boolean> {
  const { slots = [] } = (await refetchCopy(op, target)) ?? {};
  if (slots.length === 0) await deleteVolumeFiles(op, target);
  return slots.length === 0;
}
