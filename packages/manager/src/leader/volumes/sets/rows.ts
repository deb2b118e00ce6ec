/** Small changes to a set's row, and the command that stores them. */

import type { NodeId } from "@skein/common/ids";
import { hasCapability } from "@skein/common/model/capabilities";
import type { Node } from "@skein/common/model/node";
import type { Attempts, RetiredCopy, Standby, VolumeSet } from "@skein/common/model/volume-set";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { isAhead } from "@skein/common/time";
import type { CommandOf } from "../../../store/command.ts";
import { nodeName } from "../../../store/node-name.ts";
import type { ClusterView } from "../../../store/view.ts";

export type SetCommand = CommandOf<"write-volume-sets">;

export interface SetContext {
  readonly view: ClusterView;
  readonly wall: number;
  readonly newId: () => string;
}

/** The row that a set should have, and in how many milliseconds to decide again. */
export interface SetStep {
  readonly set: VolumeSet;
  readonly waitMs?: number;
}

export interface Place {
  readonly nodeId: NodeId;
  readonly nodeName: string;
}

/** Each row must carry the version that it was derived from. */
export function writeSets(...rows: readonly VolumeSet[]): SetCommand {
  const sets = rows.map((row) => ({ id: row.id, version: row.version, row }));
  return { kind: "write-volume-sets", sets, copies: [] };
}

export function removeSet({ id, version }: VolumeSet): SetCommand {
  return { kind: "write-volume-sets", sets: [{ id, version }], copies: [] };
}

export function createSet({ wall, newId }: SetContext): VolumeSet {
  const meta = { id: newId(), version: 0, createdAt: wall, updatedAt: wall };
  return { volumes: [], directories: [], slots: [], epoch: 1, retired: [], ...meta };
}

type Patch<Row> = {
  readonly [Key in keyof Row]?: Row[Key] | (undefined extends Row[Key] ? undefined : never);
};

/** Returns a copy with these fields. `undefined` removes a field, since a row cannot hold it. */
export function patchRow<Row extends object>(row: Row, change: NoInfer<Patch<Row>>): Row {
  const entries = Object.entries({ ...row, ...change }).filter(([, value]) => value !== undefined);
  // `Patch` allows `undefined` only for optional fields.
  return Object.fromEntries(entries) as Row;
}

export function toShortText(text: string): string {
  return text.slice(0, SHORT_TEXT_MAX);
}

export function toPlace(node: Node): Place {
  return { nodeId: node.id, nodeName: nodeName(node) };
}

export function runsVolumeJobs(node: Node): boolean {
  return hasCapability(node, "volume-jobs");
}

export function isPlaceReady(view: ClusterView, place: Place | undefined): boolean {
  return place !== undefined && view.nodes.get(place.nodeId)?.status.state === "ready";
}

/** Why the node will not run a job. Undefined also while it reconnects, as after an election. */
export function findNodeFault(view: ClusterView, place: Place): string | undefined {
  const node = view.nodes.get(place.nodeId);
  if (node === undefined) return `node ${place.nodeName} was removed`;
  if (node.status.state === "down") return `node ${nodeName(node)} is down`;
  if (runsVolumeJobs(node)) return undefined;
  return `node ${nodeName(node)} cannot copy volumes, because that needs Linux`;
}

/** Lists a standby among the retired copies. One without a snapshot holds nothing to keep. */
export function retireStandby(
  standby: Standby | undefined,
  retiredAt: number,
  fate: "keep" | "discard",
): readonly RetiredCopy[] {
  if (standby === undefined) return [];
  const { id, nodeId, nodeName: name, ...held } = standby;
  const copy = { id, nodeId, nodeName: name, retiredAt, volumes: [], standby: held };
  return [fate === "keep" && held.snapshot ? copy : { ...copy, discard: "automatic" }];
}

/** Leaves the set without standbys. */
export function retireStandbys(set: VolumeSet, wall: number, fate: "keep" | "discard"): VolumeSet {
  const added = [set.standby, set.nextStandby].flatMap((one) => retireStandby(one, wall, fate));
  const retired = [...set.retired, ...added];
  return patchRow(interruptJobs(set), { standby: undefined, nextStandby: undefined, retired });
}

/** Cancels the running capture and backup. They are repeated, and count as no failure. */
export function interruptJobs(set: VolumeSet): VolumeSet {
  const interrupt = (attempts: Attempts | undefined): Attempts | undefined =>
    attempts?.jobId === undefined ? attempts : { ...stopAttempt(attempts), isRequested: true };
  return patchRow(set, { captures: interrupt(set.captures), backups: interrupt(set.backups) });
}

export function stopAttempt(attempts: Attempts): Attempts {
  return patchRow(attempts, {
    jobId: undefined,
    verifies: undefined,
    checksOnly: undefined,
    standbyId: undefined,
  });
}

export function createAttempts(wall: number): Attempts {
  return { basis: "", startedAt: 0, failures: 0, verifiedAt: wall, isRequested: true };
}

/** Makes a capture due, if the set has any. */
export function requestCapture(set: VolumeSet): VolumeSet {
  return set.captures ? { ...set, captures: { ...set.captures, isRequested: true } } : set;
}

/** Makes a backup due. The set no longer counts as saved under the current plan. */
export function requestBackup(set: VolumeSet, wall: number): VolumeSet {
  return patchRow(set, {
    backups: { ...(set.backups ?? createAttempts(wall)), isRequested: true },
    offsite: set.offsite && patchRow(set.offsite, { settings: undefined }),
  });
}

/** Doubles from `firstMs` with each further failure. */
export function getBackoffMs(failures: number, firstMs: number, lastMs: number): number {
  return Math.min(lastMs, firstMs * 2 ** Math.min(Math.max(0, failures - 1), 20));
}

/** True if the last backup has the data of that time, or later data. */
export function isCoveredOffsite({ offsite, updatedAt }: VolumeSet, time: number): boolean {
  const takenAt = offsite?.takenAt ?? 0;
  return takenAt === time || (takenAt > time && !isAhead(takenAt, updatedAt));
}
