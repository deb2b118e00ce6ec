/** `skein volume move`. The leader copies the files, and keeps the original as a retired copy. */

import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { errorMessage } from "@skein/common/error-message";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { CommandError, print, printJson, printNotice } from "../shared/target.ts";
import { explainUnreadableCopy, isCopyLost, referToCopy } from "./volume-choice.ts";
import { repeatsMove } from "./volume-join.ts";
import { finishOperation, printJoin } from "./volume-recover.ts";
import { findOwningSet, listRecoveries, nameVolumes } from "./volume-set-text.ts";
import {
  beginSetOperation,
  findSetThatLeft,
  refuseOperation,
  requestSet,
  type SetFlags,
  type SetOperation,
  selectSet,
  watchSet,
} from "./volume-sets.ts";
import { findCopyOnNode, findSourceCopy } from "./volume-table.ts";
import { checkVolume, requireUnusedName, toTransferError } from "./volume-transfer.ts";

export interface MoveFlags extends SetFlags {
  readonly replace?: boolean;
  readonly cancel?: boolean;
}

export async function moveVolume(
  volume: string,
  to: string | undefined,
  flags: MoveFlags,
): Promise<void> {
  if (flags.cancel === true) return cancelOperation(volume, flags);
  const begun = await beginSetOperation("move", volume, flags);
  const left = findSetThatLeft(begun, flags.from);
  const source = await findSourceCopy(begun, left?.owner?.nodeId ?? flags.from);
  const target = to === undefined ? undefined : await findCopyOnNode(begun, to);
  const op = { ...begun, nodeId: source.nodeId, set: findOwningSet(begun.list.sets, source) };
  if (op.set && repeatsMove(op.set, target?.nodeId)) {
    printJoin(op, op.set, `The move to ${op.set.operation?.target?.node}`);
    return finishMove(op, op.set, flags);
  }

  const move = { source, target, replaces: flags.replace === true };
  requireReachableSource(op, move);
  const mayUseFile = op.set?.operation === undefined && (await checkNodes(op, move));
  const parameters = { to: target?.nodeId, replace: flags.replace };
  const started = await requestSet(op, "move", parameters).catch((error: unknown) => {
    const isRefused = [404, 409].includes(Object(error).status);
    if (!isRefused || !mayUseFile) throw error;
    throw new CommandError([errorMessage(error), ...adviseFileCopy(op, move)].join("\n"));
  });
  await finishMove(op, started, flags);
}

interface Move {
  readonly source: ListedCopy;
  readonly target: ListedCopy | undefined;
  readonly replaces: boolean;
}

function requireReachableSource(op: SetOperation, { source, target }: Move): void {
  const recoveries = listRecoveries(op.set);
  if (recoveries.length > 0 && (isCopyLost(source) || source.nodeState === "down")) {
    throw refuseOperation(op, [op.set?.fault, ...recoveries].join("\n"));
  }
  if (!isCopyLost(source) || op.set?.operation !== undefined) return;
  const restore = `skein volume restore --node ${target?.node ?? "NODE"} ${op.volume} FILE`;
  throw refuseOperation(op, `${explainUnreadableCopy(source)}\nTo use a backup: ${restore}`);
}

/**
 * Refuses what only the nodes know, such as a volume with driver options. Returns true if the
 * source could be saved to a file now.
 */
async function checkNodes(op: SetOperation, { source, target, replaces }: Move): Promise<boolean> {
  if (target?.nodeId === source.nodeId) return false;
  if (target !== undefined && !replaces) await requireUnusedName(op, target);
  if (source.nodeState !== "ready") return false;

  const error = await checkVolume(op, source);
  if (error === undefined) return true;
  if (error.status !== 409 || hasMessageCode(error, "volume-in-use")) return false;
  throw toTransferError(op, error);
}

/** For an unused volume that the leader refuses: it is empty or anonymous, for example. */
function adviseFileCopy(op: SetOperation, { source, target, replaces }: Move): readonly string[] {
  // The restore would overwrite the target's own copy.
  if (target === undefined || (op.copies.includes(target) && !replaces)) return [];
  const from = referToCopy(source, op.copies);
  const file = `${op.volume} ${op.volume}.tar.gz`;
  return [
    "To move it through a file instead:",
    `  skein volume backup --node ${from} ${file}`,
    `  skein volume restore --from ${from} --node ${target.node} --replace ${file}`,
  ];
}

function finishMove(op: SetOperation, started: ListedSet, flags: MoveFlags): Promise<void> {
  const from = started.operation?.previous ?? started.owner;
  return finishOperation(op, started, flags, {
    describe: ({ volumes, owner }) =>
      `Moved ${nameVolumes(volumes)} from ${from?.node} to ${owner?.node}`,
  });
}

async function cancelOperation(volume: string, flags: MoveFlags): Promise<void> {
  const begun = await beginSetOperation("cancel the operation on", volume, flags);
  const op = selectSet(begun, flags.from, "--from");
  const { id, kind = "operation" } = op.set?.operation ?? {};
  const describe = ({ operation }: ListedSet) =>
    operation !== undefined && operation.id === id ? "cancelling" : undefined;
  const watch = { describe, advice: "Run: skein volume ls", isQuiet: true };
  const set = await watchSet(op, await requestSet(op, "cancel"), watch);
  if (flags.json === true) return printJson(set ?? null);
  print(`Cancelled the ${kind === "promote" ? "promotion" : kind} of volume ${volume}`);
  if (set?.owner !== undefined) printNotice(`It stays on ${set.owner.node}.`);
}
