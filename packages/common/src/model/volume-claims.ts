/**
 * The node labels that show the table of volumes. `skein.volume.pgdata=db.1,db.2` means that slots
 * 1 and 2 of service db keep their data in that node's volume pgdata. Each pair is a claim.
 */
import { validateVolumeName } from "./volume-name.ts";

type Labels = Readonly<Record<string, string>>;

const PREFIX = "skein.volume.";

/** Stands for the slots of a restored volume until a service uses it. It draws a first replica. */
export const RESTORED_VOLUME_SLOT = "(restored)";

export interface VolumeClaim {
  readonly volume: string;
  /** "db.1" */
  readonly slot: string;
}

export function isVolumeLabel(key: string): boolean {
  return key.startsWith(PREFIX);
}

/** Why a user cannot set or remove the label, and the remedy. */
export function explainVolumeLabel(key: string): string {
  return (
    `the label ${key} only shows where the volume is\n` +
    "Change that with skein volume move, restore or forget."
  );
}

export function parseVolumeClaims(labels: Labels): readonly VolumeClaim[] {
  return [...groupVolumeClaims(labels)].flatMap(([volume, slots]) =>
    slots.map((slot) => ({ volume, slot })),
  );
}

/** The sorted slots of each volume, in the order of the volumes' names. */
export function groupVolumeClaims(labels: Labels): ReadonlyMap<string, readonly string[]> {
  const names = Object.keys(labels)
    .filter((key) => key.startsWith(PREFIX) && labels[key] !== "")
    .map((key) => key.slice(PREFIX.length))
    .filter((name) => validateVolumeName(name) === undefined);
  return new Map(
    names.sort().map((name) => [name, [...new Set(labels[PREFIX + name]?.split(","))].sort()]),
  );
}

/** Returns the labels with their claims replaced by `claims`. */
export function withVolumeClaims(labels: Labels, claims: readonly VolumeClaim[]): Labels {
  const slots = new Map<string, Set<string>>();
  for (const { volume, slot } of claims) {
    slots.set(volume, (slots.get(volume) ?? new Set<string>()).add(slot));
  }
  return Object.fromEntries([
    ...Object.entries(labels).filter(([key]) => !key.startsWith(PREFIX)),
    ...[...slots].map(([volume, names]) => [PREFIX + volume, [...names].sort().join(",")]),
  ]);
}
