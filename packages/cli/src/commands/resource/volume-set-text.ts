/** What the commands say about volume sets. */

import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { HistoryEntry, ListedSet } from "@skein/common/api/volume-set-responses";
import { formatAge } from "../../output/age.ts";
import { formatSize } from "../../output/text.ts";

export type ListedRetiredCopy = ListedSet["retired"][number];

/** In whole seconds, as `--at` takes it. */
export function formatSnapshotTime(time: number): string {
  return new Date(time).toISOString().replace(/\.\d+Z$/, "Z");
}

export function describeSnapshotTime(time: number, now: number): string {
  return `${formatSnapshotTime(time)} (${formatAge(now - time)} ago)`;
}

/** Compares whole seconds, so that a time that was printed selects its own snapshot. */
export function selectSnapshot(
  snapshots: readonly HistoryEntry[],
  at: number,
): HistoryEntry | undefined {
  return snapshots.find(({ takenAt }) => takenAt - (takenAt % 1000) <= at);
}

export function nameVolumes(volumes: readonly string[]): string {
  return `${volumes.length > 1 ? "volumes" : "volume"} ${volumes.join(", ")}`;
}

export function formatCopyId({ id }: { readonly id: string }): string {
  return id.slice(0, 12);
}

export function describeProgress({ progress }: Pick<ListedSet, "progress">): string {
  const job = progress.find(({ bytes }) => bytes > 0);
  if (job === undefined) return "";
  return `: ${formatSize(job.bytes)}${job.total ? ` of ${formatSize(job.total)}` : ""}`;
}

const PHASES: Readonly<Record<string, string>> = {
  copying: "copying the files",
  stopping: "stopping the tasks",
  finishing: "copying the last changes",
  fencing: "making sure that the old tasks have stopped",
  sealing: "completing the standby",
  installing: "putting the files in place",
  starting: "starting the tasks",
};

export function describePhase(operation: NonNullable<ListedSet["operation"]>): string {
  const { phase, waitingFor, error } = operation;
  const retry = error === undefined ? "" : `; trying again after an error: ${error}`;
  return `${PHASES[phase] ?? phase}${waitingFor ? `; waiting for ${waitingFor}` : ""}${retry}`;
}

/** The copies that have been retired since `before`, and that only the user deletes. */
export function listNewlyRetired(
  before: Pick<ListedSet, "retired"> | undefined,
  after: ListedSet,
): readonly ListedRetiredCopy[] {
  const known = new Set(before?.retired.map(({ id }) => id));
  return after.retired.filter(({ id, isDiscarding }) => !known.has(id) && !isDiscarding);
}

export function describeRetiredCopy(
  copy: Pick<ListedRetiredCopy, "id" | "node" | "volumes" | "isStandby">,
): string {
  const { node, volumes, isStandby } = copy;
  const id = formatCopyId(copy);
  const old = isStandby ? `standby on ${node} is` : `files on ${node} are`;
  return [
    `The old ${old} kept as the retired copy ${id}.`,
    ...volumes.map((name) => `To read it: skein volume backup ${name} FILE --copy ${id}`),
    `To bring it back: skein volume promote ${volumes[0]} --copy ${id}`,
    `To delete it: skein volume discard ${volumes[0]} --copy ${id}`,
  ].join("\n");
}

/** No set lists such a copy, so its node names it. `successor` has taken over its tasks. */
export function describeForgottenCopy({ volume, node }: ListedCopy, successor?: string): string {
  const words = `--node ${node} ${volume} FILE`;
  const from = successor ? ` --from ${successor}` : "";
  return (
    `To read them: skein volume backup ${words}\n` +
    `To bring them back after that: skein volume restore --replace${from} ${words}`
  );
}

/** What `skein volume promote` would use. */
export function findStandby(set: ListedSet | undefined): ListedSet["standby"] {
  return set?.standby ?? set?.retired.find(({ isUnused }) => isUnused);
}

/** One line for each way to get the data of a lost copy back. */
export function listRecoveries(set: ListedSet | undefined): readonly string[] {
  return (set?.recovery ?? []).map(({ command, source }) => `To use ${source}: ${command}`);
}

export function findOwningSet(
  sets: readonly ListedSet[],
  { volume, nodeId }: { readonly volume: string; readonly nodeId: string | undefined },
): ListedSet | undefined {
  return sets.find(({ volumes, owner }) => volumes.includes(volume) && owner?.nodeId === nodeId);
}
