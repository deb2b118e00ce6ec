/** `skein volume rm` deletes a copy of a volume. `forget` gives one up but keeps its files. */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { isBindName } from "@skein/common/model/bind-label";
import { connectApi } from "../shared/requests.ts";
import {
  CommandError,
  type GlobalFlags,
  orFail,
  print,
  printJson,
  printNotice,
} from "../shared/target.ts";
import { chooseOnlyCopy, isCopyLost, matchCopies, referToCopy } from "./volume-choice.ts";
import { printRetiredCopies } from "./volume-retired.ts";
import { describeForgottenCopy, findOwningSet, listRecoveries } from "./volume-set-text.ts";
import { fetchVolumeSets, printKeptStandby, requireConsent } from "./volume-sets.ts";
import { prepareStandbyReport, type StandbyReport } from "./volume-standbys.ts";
import {
  beginVolumeOperation,
  findSourceCopy,
  refetchCopy,
  retireListedCopy,
  searchUnlistedCopies,
} from "./volume-table.ts";
import { deleteVolumeFiles, requireUnusedVolume, type VolumeOperation } from "./volume-transfer.ts";

interface Flags extends GlobalFlags {
  readonly node?: string;
  readonly from?: string;
  readonly force?: boolean;
  readonly yes?: boolean;
}

export async function forgetVolume(volume: string, flags: Flags): Promise<void> {
  const op = await beginVolumeOperation("forget", volume, flags);
  const copy = await findSourceCopy(op, flags.from);
  const { sets } = await fetchVolumeSets(op.api, op.what);
  const recoveries = listRecoveries(findOwningSet(sets, copy));
  if (recoveries.length > 0) {
    const loss = `Tasks would start without the data of ${volume}, although a snapshot has it.`;
    await requireConsent(op, [loss, ...recoveries], flags);
  }
  await retireListedCopy(op, copy);
  const files = isCopyLost(copy) ? "" : "; its files remain";
  print(`Tasks no longer wait for volume ${volume} on ${copy.node}${files}`);
  if (files && !isBindName(volume)) printNotice(describeForgottenCopy(copy));
  printKeptStandby(findOwningSet(sets, copy));
}

export async function removeVolumes(volumes: readonly string[], flags: Flags): Promise<void> {
  const targets = volumes.map((volume) => ({ volume }));
  const removed: string[] = [];
  const errors = await removeCopies(targets, flags, ({ volume }) => {
    removed.push(volume);
    if (flags.json !== true) print(volume);
  });
  const what = "list retired copies";
  if (removed.length > 0) await printRetiredCopies(await connectApi(flags, what), what, removed);
  if (errors.length > 0) throw new CommandError(errors.join("\n"));
  if (flags.json === true) printJson({ removed: volumes });
}

/** Returns the errors. As in Docker, one does not stop the other removals. */
export async function removeCopies(
  targets: readonly { readonly volume: string; readonly node?: string }[],
  flags: Flags,
  onRemoved: (copy: ListedCopy) => void,
): Promise<readonly string[]> {
  const errors: string[] = [];
  const removed: ListedCopy[] = [];
  let reportStandbys: StandbyReport | undefined;
  for (const { volume, ...place } of targets) {
    try {
      const op = await beginVolumeOperation("remove", volume, flags);
      reportStandbys ??= await prepareStandbyReport(op.api, op.what);
      const copy = await removeCopy(op, { ...flags, ...place });
      removed.push(copy);
      onRemoved(copy);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      errors.push(error.message);
    }
  }
  await reportStandbys?.(removed);
  return errors;
}

async function removeCopy(op: VolumeOperation, { node, force }: Flags): Promise<ListedCopy> {
  const refuse = (reason: string) => new CommandError(`Cannot ${op.what}: ${reason}`);
  const copy = await findCopy(op, node);
  if (copy === undefined) {
    const where = node === undefined ? "" : ` on ${node}`;
    throw refuse(`there is no such volume${where}\nRun: skein volume ls`);
  }
  if (copy.nodeState === "down" && !isCopyLost(copy)) {
    const forget = `skein volume forget --from ${referToCopy(copy, op.copies)} ${op.volume}`;
    const set = findOwningSet((await fetchVolumeSets(op.api, op.what)).sets, copy);
    const last = `Bring it back, or do without the data: ${forget}`;
    throw refuse([`its node ${copy.node} is down`, ...listRecoveries(set), last].join("\n"));
  }
  await requireUnusedVolume(op, copy);
  if (copy.services.length > 0 && copy.copyState !== "retired" && force !== true) {
    throw refuse(
      `it is named by service ${copy.services.join(", ")}\n` +
        "With --force, the data is lost, and tasks start without it.",
    );
  }
  // A directory in the place of a missing copy has other data, so it is not deleted.
  if (isCopyLost(copy)) return retireListedCopy(op, copy).then(() => copy);
  await deleteVolumeFiles(op, copy);
  // The node's report of the removal may not have reached the leader.
  const left = await refetchCopy(op, copy);
  if (left !== undefined && left.version === copy.version) await retireListedCopy(op, left);
  return copy;
}

async function findCopy(op: VolumeOperation, node?: string): Promise<ListedCopy | undefined> {
  const select = (all: readonly ListedCopy[]) =>
    node === undefined ? all : matchCopies(all, node);
  const isReported = select(op.copies).some(({ identity }) => identity !== undefined);
  const copies = isReported ? op.copies : [...op.copies, ...(await searchUnlistedCopies(op))];
  return orFail(chooseOnlyCopy(select(copies), "--node"), op.what);
}
