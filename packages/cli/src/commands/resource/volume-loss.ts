/** What `skein node rm` and a drain say about the volumes of their nodes. */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ListedSet, VolumeSetList } from "@skein/common/api/volume-set-responses";
import { referToCopy } from "./volume-choice.ts";
import { findOwningSet, listRecoveries } from "./volume-set-text.ts";

/** Takes the copies from before and after the removal. */
export function describeLostCopies(
  before: readonly ListedCopy[],
  after: readonly ListedCopy[],
  sets: readonly ListedSet[] = [],
): readonly string[] {
  const earlier = new Set(before.filter(isOfRemovedNode).map(({ nodeId }) => nodeId));
  const lost = after.filter((copy) => isOfRemovedNode(copy) && !earlier.has(copy.nodeId));
  return lost.flatMap((copy) => {
    const { volume, node, neededBy } = copy;
    const fact = `Volume ${volume} was on ${node}.`;
    if (neededBy.length === 0) return `${fact} No service waits for it.`;
    const from = `--from ${referToCopy(copy, after)}`;
    return [
      `${fact} Tasks of ${neededBy.join(", ")} wait for it.`,
      ...listRecoveries(findOwningSet(sets, copy)).map((line) => `  ${line}`),
      `  To restore a backup: skein volume restore ${from} --node NODE ${volume} FILE`,
      `  To start without the data: skein volume forget ${from} ${volume}`,
    ];
  });
}

export function describeDrain(
  nodeId: string,
  copies: readonly ListedCopy[],
  { sets }: VolumeSetList,
): readonly string[] {
  const needed = copies.filter((copy) => copy.nodeId === nodeId && copy.neededBy.length > 0);
  return needed.flatMap((copy) => {
    const { volume, node, neededBy, nodeState } = copy;
    const set = findOwningSet(sets, copy);
    const stays = `Volume ${volume} stays on ${node}, so tasks of ${neededBy.join(", ")} wait.`;
    if (nodeState !== "ready") return [stays, ...listRecoveries(set).map((line) => `  ${line}`)];
    if (set?.movesOnDrain) return `Volume ${volume} moves with its tasks. See: skein volume ls`;
    const move = `skein volume move --from ${referToCopy(copy, copies)} ${volume}`;
    return [stays, `  To move it: ${move}`];
  });
}

function isOfRemovedNode({ nodeState }: ListedCopy): boolean {
  return nodeState === "removed";
}
