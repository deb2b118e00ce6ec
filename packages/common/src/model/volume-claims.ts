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

export function parseVolumeClaims(labels: Labels): readonly VolumeClaim[] {
  return Object.entries(labels)
    .filter(([key, slots]) => key.startsWith(PREFIX) && slots !== "")
    .flatMap(([key, slots]) =>
      slots.split(",").map((slot) => ({ volume: key.slice(PREFIX.length), slot })),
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
