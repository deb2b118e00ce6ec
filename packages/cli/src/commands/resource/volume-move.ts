/** `skein volume move`. `decideMoveMethod` says who copies the files. */

import { formatFeatureRelease } from "@skein/common/api/feature-releases";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { errorMessage } from "@skein/common/error-message";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { CommandError, print, printJson, printNotice } from "../shared/target.ts";
import { isCopyLost } from "./volume-choice.ts";
import { moveUnusedVolume } from "./volume-copy.ts";
import { repeatsMove } from "./volume-join.ts";
import { finishOperation, printJoin } from "./volume-recover.ts";
import {
  findOwningSet,
  findStandby,
  listNewlyRetired,
  listRecoveries,
  nameVolumes,
} from "./volume-set-text.ts";
import {
  beginSetOperation,
  discardRetiredCopy,
  fetchVolumeSets,
  findSetThatLeft,
  followOperation,
  refuseOperation,
  requestSet,
  type SetFlags,
  type SetOperation,
  selectSet,
  watchSet,
} from "./volume-sets.ts";
import { beginVolumeOperation, findCopyOnNode, findSourceCopy } from "./volume-table.ts";
import { checkVolume, prepareVolumeUpload, requireUnusedName } from "./volume-transfer.ts";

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
  const begun = await beginVolumeOperation("move", volume, flags);
  const list = await fetchVolumeSets(begun.api, begun.what);
  const left = findSetThatLeft({ ...begun, list }, flags.from);
  const source = await findSourceCopy(begun, left?.owner?.nodeId ?? flags.from);
  const target = to === undefined ? undefined : await findCopyOnNode(begun, to);
  const op = { ...begun, list, nodeId: source.nodeId, set: findOwningSet(list.sets, source) };
  if (op.set && repeatsMove(op.set, target?.nodeId)) {
    printJoin(op, op.set, `The move to ${op.set.operation?.target?.node}`);
    return finishMove(op, op.set, flags);
  }

  const { operation } = op.set ?? {};
  const recoveries = listRecoveries(op.set);
  if (recoveries.length > 0 && (isCopyLost(source) || source.nodeState === "down")) {
    throw refuseOperation(op, [op.set?.fault, ...recoveries].join("\n"));
  }
  if (target && !operation && flags.replace !== true && target.nodeId !== source.nodeId) {
    await requireUnusedName(op, target);
  }
  const parameters = { to: target?.nodeId, replace: flags.replace };
  const isDirect = target !== undefined && flags.detach !== true;
  const isIdle = isDirect && !operation && !(await isInUse(op, source));
  const planned = isIdle ? await planUnusedMove(op, parameters) : undefined;
  const method = decideMoveMethod({
    isDirect,
    isIdle,
    plannedVolumes: planned?.volumes.length,
    canLeaderMove: list.isSupported,
  });
  if (method === "leader") return finishMove(op, await requestSet(op, "move", parameters), flags);
  if (method === undefined || target === undefined) {
    const release = formatFeatureRelease("volumeSets");
    const cause = `until all managers run ${release}, only this command can copy it`;
    const remedy = "Name a node, scale its services to 0 first, and leave out --detach.";
    throw refuseOperation(op, `${cause}\n${remedy}`);
  }
  if (method === "leader-and-delete") return moveAndDelete(op, source, target, flags);
  await moveUnusedVolume(op, source, target, flags.replace === true);
}

interface MoveFacts {
  /** The command names a node and has no `--detach`, so it could do the work itself. */
  readonly isDirect: boolean;
  /** No container or operation uses the volume. Only a direct move asks. */
  readonly isIdle: boolean;
  /** How many volumes the leader would move, if `planUnusedMove` has a plan. */
  readonly plannedVolumes: number | undefined;
  /** Every manager runs 0.9.0 or later. */
  readonly canLeaderMove: boolean;
}

/**
 * "tar" copies through this command. Only "leader" keeps the original. Undefined if no method
 * works.
 */
export function decideMoveMethod(
  facts: MoveFacts,
): "tar" | "leader-and-delete" | "leader" | undefined {
  if (facts.isDirect && facts.isIdle) {
    // Up to 0.2.0 this moved one volume and deleted its original, and scripts rely on both.
    if (facts.plannedVolumes === 1) return "leader-and-delete";
    if (facts.plannedVolumes === undefined) return "tar";
  }
  if (facts.canLeaderMove) return "leader";
  return facts.isDirect ? "tar" : undefined;
}

async function isInUse(op: SetOperation, source: ListedCopy): Promise<boolean> {
  const error = source.nodeState === "ready" ? await checkVolume(op, source) : undefined;
  return error !== undefined && hasMessageCode(error, "volume-in-use");
}

/**
 * Undefined if the leader refuses, or if there is no standby. The leader's copy would then be no
 * faster, and it rounds times to microseconds, which the move of 0.2.0 does not.
 */
function planUnusedMove(
  op: SetOperation,
  parameters: Parameters<typeof requestSet>[2],
): Promise<ListedSet | undefined> {
  if (findStandby(op.set) === undefined) return Promise.resolve(undefined);
  return requestSet(op, "move", { ...parameters, "dry-run": true }).catch((error: unknown) => {
    if ([400, 404, 409].includes(Object(error).status)) return undefined;
    throw error;
  });
}

async function moveAndDelete(
  op: SetOperation,
  source: ListedCopy,
  target: ListedCopy,
  { replace }: MoveFlags,
): Promise<void> {
  await prepareVolumeUpload(op, target, replace === true);
  const started = await requestSet(op, "move", { to: target.nodeId, replace });
  const set = await followOperation(op, started, { isQuiet: true });
  print(`Moved volume ${op.volume} from ${source.node} to ${target.node}`);
  const deletion = { ...op, what: "delete the original", nodeId: target.nodeId };
  for (const { id } of listNewlyRetired(op.set, set).filter(({ isStandby }) => !isStandby)) {
    await discardRetiredCopy(deletion, id).catch((error: unknown) => {
      throw new CommandError(`${errorMessage(error)}\nIt stays listed in skein volume ls.`);
    });
  }
  if (set.retired.some(({ isStandIn }) => isStandIn)) {
    const wait = `To wait for it: skein volume snapshot ${op.volume}`;
    printNotice(
      `The move has used the standby, so there is none until the next snapshot.\n${wait}`,
    );
  }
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
