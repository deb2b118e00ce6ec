/** `--copy` for the retired copy of an anonymous volume. It is in no set: only its node has it. */
import { getMountPath } from "@skein/common/model/anonymous-copy";
import { shellQuote } from "../../output/text.ts";
import { print, printJson, printNotice } from "../shared/target.ts";
import { measureNodes } from "./volume-list.ts";
import { formatCopyId } from "./volume-set-text.ts";
import {
  matchSetCopies,
  refuseOperation,
  requireConsent,
  type SetFlags,
  type SetOperation,
} from "./volume-sets.ts";
import { changeVolumeFiles, type VolumeOperation } from "./volume-transfer.ts";
import { type ListedAnonymousCopy, listAnonymousCopies } from "./volume-usage.ts";

/** Returns the copy under the name by which its node knows it. */
export async function findAnonymousCopy(
  op: SetOperation,
  prefix: string | undefined,
): Promise<ListedAnonymousCopy | undefined> {
  if (!prefix || matchSetCopies(op, prefix).length > 0) return undefined;
  const [copy, other] = listAnonymousCopies(await measureNodes(op.api, op.what)).filter(
    ({ volume, id }) => volume === op.volume && id.startsWith(prefix),
  );
  if (other) throw refuseOperation(op, `several copies begin with ${prefix}\nRun: skein volume ls`);
  return copy && { ...copy, volume: `${op.volume}@${copy.id}` };
}

export async function promoteAnonymousCopy(
  op: VolumeOperation,
  copy: ListedAnonymousCopy,
  flags: SetFlags,
): Promise<void> {
  const { volume } = op;
  const { node, mount } = copy;
  if (op.copies.length > 0) {
    const save = `skein volume backup ${volume} FILE --copy ${formatCopyId(copy)}`;
    const restore = `skein volume restore --node ${node} NAME FILE`;
    throw refuseOperation(op, `it already exists\nTo use another name: ${save} && ${restore}`);
  }

  await changeVolumeFiles(op, copy, "POST");
  if (flags.json === true) return printJson({ volume, node });
  print(`Promoted copy ${formatCopyId(copy)} to volume ${volume} on ${node}`);

  const [service] = mount.split(":");
  const target = getMountPath(mount);
  const option = `src=${volume},dst=${shellQuote(target)}`;
  printNotice(`To use it: skein service update --mount-add ${option} ${service}`);
  printNotice(`In a stack's file, mount ${volume}:${target}, and declare it with external: true.`);
}

export async function discardAnonymousCopy(
  op: VolumeOperation,
  copy: ListedAnonymousCopy,
  flags: SetFlags,
): Promise<void> {
  const files = `copy ${formatCopyId(copy)} of volume ${op.volume} on ${copy.node}`;
  await requireConsent(op, [`This deletes ${files} for good.`], flags);
  await changeVolumeFiles(op, copy, "DELETE");
  if (flags.json === true) printJson({ discarded: copy.id });
  else print(`Discarded ${files}`);
}
