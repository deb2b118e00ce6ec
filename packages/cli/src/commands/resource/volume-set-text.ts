/** What the commands say about volume sets. */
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

export function describeProgress({ progress }: ListedSet): string {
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
  before: ListedSet | undefined,
  after: ListedSet,
): readonly ListedRetiredCopy[] {
  const known = new Set(before?.retired.map(({ id }) => id));
  return after.retired.filter(({ id, isDiscarding }) => !known.has(id) && !isDiscarding);
}

export function describeRetiredCopy(volume: string, copy: ListedRetiredCopy): string {
  const id = formatCopyId(copy);
  const old = copy.isStandby ? `standby on ${copy.node} is` : `files on ${copy.node} are`;
  const discard = `skein volume discard ${volume} --copy ${id}`;
  return `The old ${old} kept as the retired copy ${id}.\nTo delete it: ${discard}`;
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
