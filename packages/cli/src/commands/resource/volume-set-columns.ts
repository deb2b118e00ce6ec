/** The columns that `skein volume ls` adds for sets. One that would be empty is left out. */
import type { ListedSet, VolumeSetList } from "@skein/common/api/volume-set-responses";
import { formatAge } from "../../output/age.ts";
import { compareNames } from "../../output/order.ts";
import { toUnlistedCopy } from "./volume-choice.ts";
import {
  describePhase,
  describeProgress,
  findOwningSet,
  formatCopyId,
  type ListedRetiredCopy,
  nameVolumes,
} from "./volume-set-text.ts";
import type { MeasuredCopy } from "./volume-usage.ts";

export interface CopyInSet extends MeasuredCopy {
  /** The set whose current copy this is. */
  readonly set?: ListedSet | undefined;
  /** For `skein volume discard`. */
  readonly copyId?: string | undefined;
}

/** Adds the retired copies that are not, or no longer, in a volume's place on their node. */
export function joinVolumeSets(
  copies: readonly MeasuredCopy[],
  sets: readonly ListedSet[],
): readonly CopyInSet[] {
  const retired = sets.flatMap((set) => set.retired);
  const isSame = (copy: MeasuredCopy, { nodeId, identities }: ListedRetiredCopy): boolean =>
    copy.nodeId === nodeId && identities.includes(copy.identity ?? "");
  const listed = copies.map((copy): CopyInSet => {
    const own = retired.find((other) => isSame(copy, other));
    return own ? { ...copy, copyId: own.id } : { ...copy, set: findOwningSet(sets, copy) };
  });
  const apart = retired.flatMap((copy) =>
    copy.volumes
      .filter((name) => !listed.some(({ volume, copyId }) => volume === name && copyId === copy.id))
      .map((name): CopyInSet => {
        const state = copy.isUnused ? "unused" : "retired";
        const copyState = copy.isStandby ? `${state} standby` : state;
        return { ...toUnlistedCopy(name, copy), copyState, usedBy: [], copyId: copy.id };
      }),
  );
  const rest = sets.flatMap((set) => listLeftovers(set, listed));
  return [...listed, ...apart, ...rest].sort((a, b) => compareNames(a.volume, b.volume));
}

/** What a set keeps after its volumes, or their services, have been removed. */
function listLeftovers(set: ListedSet, listed: readonly CopyInSet[]): readonly CopyInSet[] {
  const { owner, offsite, operation } = set;
  const isGone = owner !== undefined && !operation && !listed.some((copy) => copy.set === set);
  return set.volumes.flatMap((name) => {
    const toRow = (place: NonNullable<typeof owner>, copyState: string, copyId: string) => {
      return { ...toUnlistedCopy(name, place), copyState, usedBy: [], copyId };
    };
    return [...(isGone && offsite ? [{ ...toRow(owner, "off site only", set.id), set }] : [])];
  });
}

type Column = readonly [heading: string, cell: (copy: CopyInSet) => string | undefined];

export function listSetColumns(copies: readonly CopyInSet[], now: number): readonly Column[] {
  const ago = (snapshot?: { readonly takenAt: number }) =>
    snapshot && `${formatAge(now - snapshot.takenAt)} ago`;
  const columns: readonly Column[] = [
    ["STANDBY", ({ set }) => set?.standby && describeStandby(set.standby)],
    ["SNAPSHOT", ({ set }) => set?.standby && (ago(set.standby.snapshot) ?? "none yet")],
    ["PAUSE", ({ set }) => set?.standby?.snapshot && `${set.standby.snapshot.pauseMs} ms`],
    ["OFF SITE", ({ set }) => ago(set?.offsite)],
    ["COPY", ({ copyId }) => copyId && formatCopyId({ id: copyId })],
  ];
  return columns.filter(([, cell]) => copies.some(cell));
}

function describeStandby({ node, nodeState }: NonNullable<ListedSet["standby"]>): string {
  return nodeState === "ready" ? node : `${node} (${nodeState})`;
}

export function describeUnusedStandbys({ sets, now }: VolumeSetList): readonly string[] {
  return sets.flatMap(({ volumes, retired }) => {
    const copy = retired.find(({ isUnused }) => isUnused);
    if (copy?.snapshot === undefined) return [];
    const age = formatAge(now - copy.snapshot.takenAt);
    return [
      `The unused standby of ${nameVolumes(volumes)} is ${age} old, and gets no snapshots.`,
      `To delete it: skein volume discard ${volumes[0]} --copy ${formatCopyId(copy)}`,
    ];
  });
}

export function describeOperations({ sets }: VolumeSetList): readonly string[] {
  return sets.flatMap((set) => {
    const { operation, volumes } = set;
    if (operation === undefined) return [];
    const kind = operation.kind === "promote" ? "promotion" : operation.kind;
    const to = operation.target ? ` to ${operation.target.node}` : "";
    const state = `${describePhase(operation)}${describeProgress(set)}`;
    return `The ${kind} of ${nameVolumes(volumes)}${to} is ${state}`;
  });
}
