/** Names the retired copies that a removal leaves. Only a command that names one deletes it. */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import type { ApiClient } from "../../api/client.ts";
import { printNotice } from "../shared/target.ts";
import { referToCopy } from "./volume-choice.ts";
import { formatCopyId, nameVolumes } from "./volume-set-text.ts";
import { fetchVolumeSets } from "./volume-sets.ts";
import { fetchVolumeList } from "./volume-table.ts";

/** volume-standbys.ts reports the standbys. */
export function describeRetiredCopies(
  volumes: readonly string[],
  sets: readonly ListedSet[],
  copies: readonly ListedCopy[],
): readonly string[] {
  const describe = (names: readonly string[], node: string, command: string): string =>
    `A retired copy of ${nameVolumes(names)} stays on ${node}.\n` +
    `To delete it: skein volume ${command}`;
  const retired = sets.flatMap((set) => set.retired).filter(({ isStandby }) => !isStandby);
  const listed = retired
    .filter((copy) => !copy.isDiscarding && copy.volumes.some((name) => volumes.includes(name)))
    .map((copy) =>
      describe(copy.volumes, copy.node, `discard ${copy.volumes[0]} --copy ${formatCopyId(copy)}`),
    );

  // `skein volume forget` leaves a copy that no set lists.
  const identities = retired.flatMap((copy) => copy.identities);
  const forgotten = copies
    .filter(({ volume, copyState }) => copyState === "retired" && volumes.includes(volume))
    .filter(({ identity = "" }) => !identities.includes(identity))
    .map((copy) =>
      describe([copy.volume], copy.node, `rm --node ${referToCopy(copy, copies)} ${copy.volume}`),
    );
  return [...listed, ...forgotten];
}

export async function printRetiredCopies(api: ApiClient, what: string, volumes: readonly string[]) {
  if (volumes.length === 0) return;
  // A worker's socket prunes volumes, but lists none of the cluster.
  const lists = Promise.all([fetchVolumeSets(api, what), fetchVolumeList(api, what)]);
  const [{ sets = [] } = {}, { copies = [] } = {}] = await lists.catch(() => []);
  describeRetiredCopies(volumes, sets, copies).forEach(printNotice);
}
