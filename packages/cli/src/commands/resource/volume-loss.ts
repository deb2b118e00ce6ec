/** What `skein node rm` says about the volumes of the nodes that it has removed. */
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { referToCopy } from "./volume-choice.ts";

/** Takes the copies from before and after the removal. */
export function describeLostCopies(
  before: readonly ListedCopy[],
  after: readonly ListedCopy[],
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
      `  To restore a backup: skein volume restore ${from} --node NODE ${volume} FILE`,
      `  To start without the data: skein volume forget ${from} ${volume}`,
    ];
  });
}

function isOfRemovedNode({ nodeState }: ListedCopy): boolean {
  return nodeState === "removed";
}
