/** Joins the cluster's record of volumes with the sizes and users that their nodes report. */
import type { MachineInfo } from "@skein/common/api/machine-info";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { type AnonymousCopy, toVolumeName } from "@skein/common/model/anonymous-copy";
import { compareNames } from "../../output/order.ts";
import { listSlotServices, toUnlistedCopy } from "./volume-choice.ts";

export interface MeasuredCopy extends ListedCopy {
  /** Services, running or not, and standalone containers. */
  readonly usedBy: readonly string[];
  readonly bytes?: number | undefined;
  readonly createdAt?: number | undefined;
}

export interface NodeVolumes {
  readonly node: string;
  readonly nodeId: string;
  readonly volumes: NonNullable<MachineInfo["volumes"]>;
  readonly anonymousCopies?: MachineInfo["anonymousCopies"];
}

export type ListedAnonymousCopy = MeasuredCopy & Omit<AnonymousCopy, "bytes">;

export function listAnonymousCopies(nodes: readonly NodeVolumes[]): readonly ListedAnonymousCopy[] {
  return nodes.flatMap(({ node, nodeId, anonymousCopies = [] }) =>
    anonymousCopies.map((copy) => ({
      ...toUnlistedCopy(toVolumeName(copy.mount), { node, nodeId, nodeState: "ready" }),
      ...copy,
      bytes: copy.bytes < 0 ? undefined : copy.bytes,
      copyState: "retired",
      copyId: copy.id,
      usedBy: [],
    })),
  );
}

/** Sorted by volume and node. It includes the directories that only their node knows. */
export function joinVolumeUsage(
  copies: readonly ListedCopy[],
  nodes: readonly NodeVolumes[],
): readonly MeasuredCopy[] {
  const rows = new Map<string, MeasuredCopy>();
  for (const copy of copies) {
    const owners = listSlotServices(copy.slots).filter((name) => copy.services.includes(name));
    rows.set(`${copy.nodeId}/${copy.volume}`, { ...copy, usedBy: unite(owners, copy.neededBy) });
  }
  for (const { node, nodeId, volumes } of nodes) {
    for (const { name, bytes, createdAt, usedBy } of volumes) {
      const key = `${nodeId}/${name}`;
      const listed = rows.get(key);
      // What the node has under that name is not this copy.
      if (listed?.copyState === "missing") continue;
      const copy = listed ?? toUnlistedCopy(name, { node, nodeId, nodeState: "ready" });
      rows.set(key, { ...copy, usedBy: unite(listed?.usedBy ?? [], usedBy), bytes, createdAt });
    }
  }
  return [...rows.values()].sort(
    (a, b) => compareNames(a.volume, b.volume) || compareNames(a.node, b.node),
  );
}

function unite(some: readonly string[], others: readonly string[]): readonly string[] {
  return [...new Set([...some, ...others])].sort(compareNames);
}
