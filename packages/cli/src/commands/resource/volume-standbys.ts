/** Says what became of the standbys of removed volumes. The leader decides that. */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ApiClient } from "../../api/client.ts";
import { printNotice } from "../shared/target.ts";
import { findOwningSet, formatCopyId, nameVolumes } from "./volume-set-text.ts";
import { fetchVolumeSets } from "./volume-sets.ts";

export type StandbyReport = (
  removed: readonly Pick<ListedCopy, "volume" | "nodeId">[],
) => Promise<void>;

/** Call it before the removals, and its result after them. */
export async function prepareStandbyReport(api: ApiClient, what: string): Promise<StandbyReport> {
  // A worker's socket prunes volumes, but lists no sets.
  const fetchSets = async () => (await fetchVolumeSets(api, what).catch(() => undefined))?.sets;
  const before = (await fetchSets()) ?? [];

  return async (removed) => {
    const sets = new Set(removed.flatMap((copy) => findOwningSet(before, copy) ?? []));
    const after = sets.size > 0 && (await fetchSets());
    if (!after) return;

    for (const { volumes, standby, retired } of sets) {
      const earlier = retired.filter(({ isStandby, isDiscarding }) => isStandby && !isDiscarding);
      for (const copy of [...(standby ? [{ ...standby, volumes }] : []), ...earlier]) {
        const subject = `The standby of ${nameVolumes(copy.volumes)} on ${copy.node}`;
        const set = after.find((now) =>
          [now.standby, ...now.retired].some((other) => other?.id === copy.id),
        );
        const kept = set?.retired.find(({ id }) => id === copy.id);
        if (set === undefined || kept?.isDiscarding) {
          const when = copy.nodeState === "ready" ? "too" : "when that node returns";
          printNotice(`${subject} is deleted ${when}. Off-site snapshots stay.`);
          continue;
        }

        const reason = kept ? kept.keptBecause : "a service still asks for snapshots";
        // The set is about to lose the removed volumes, unless it has no others.
        const left = set.volumes.find((name) => !removed.some(({ volume }) => volume === name));
        const id = formatCopyId(copy);
        const discard = `skein volume discard ${left ?? set.volumes[0]} --copy ${id}`;
        printNotice(`${subject} stays${reason ? `: ${reason}` : ""}.\nTo delete it: ${discard}`);
      }
    }
  };
}
