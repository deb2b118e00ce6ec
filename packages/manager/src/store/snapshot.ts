/**
 * Encodes the replicated state as a sequence of parts, each a length (4 bytes, big endian) plus
 * msgpack. The parts are a head, each table's rows in slices, and an end with the part count.
 *
 * Invariants:
 *   S1. Canonical: rows sorted by id, keys sorted at every depth. A state grown by commands and the
 *       same state restored give the same bytes.
 *   S2. All or nothing: restoring decodes and checks everything before anything is replaced.
 *   S3. Slices can be encoded one by one, with other work in between: the rows were fixed when the
 *       snapshot was taken, and rows never change.
 */

import { must } from "@skein/common/assert";
import { type Bundle, bundleSchema } from "@skein/common/model/bundle";
import { type Cluster, clusterSchema } from "@skein/common/model/cluster";
import { type Config, configSchema } from "@skein/common/model/config";
import { type Image, imageSchema } from "@skein/common/model/image";
import { networkSchema, type OverlayNetwork } from "@skein/common/model/network";
import { type Node, nodeSchema } from "@skein/common/model/node";
import { type Secret, secretSchema } from "@skein/common/model/secret";
import { type Service, serviceSchema } from "@skein/common/model/service";
import { type Stack, stackSchema } from "@skein/common/model/stack";
import { type Slot, slotSchema, type Task, taskSchema } from "@skein/common/model/task";
import { type VolumeCopy, volumeCopySchema } from "@skein/common/model/volume";
import { type VolumeSet, volumeSetSchema } from "@skein/common/model/volume-set";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, type DecodeError, indexNumber, variant } from "@skein/common/schema";
import { decode, encode } from "@skein/common/wire/codec";
import * as v from "valibot";
import { type CachedResponse, cachedResponseSchema } from "./response-cache.ts";
import { type IncrementalWork, runWorkToCompletion, toFinishedWork } from "./sort-in-steps.ts";
import { sortedKeys } from "./sorted-keys.ts";

/** Bytes of a snapshot concatenated in one step. */
const SNAPSHOT_JOIN_BYTES = 4 * 1024 * 1024;
/** Rows in one slice of a snapshot: a slice is encoded in well under 10 ms. */
export const SNAPSHOT_SLICE_ROWS = 250;
/** Bytes in one slice of a snapshot: a config or a task's spec can be a megabyte long. */
export const SNAPSHOT_SLICE_BYTES = 1024 * 1024;
const SNAPSHOT_FORMAT = 1;
const LENGTH_BYTES = 4;

const partSchema = variant("part", [
  v.object({
    part: v.literal("head"),
    format: v.literal(SNAPSHOT_FORMAT),
    index: indexNumber,
    time: count,
    addressCursor: count,
    cluster: v.exactOptional(clusterSchema),
  }),
  v.object({ part: v.literal("node"), rows: v.array(nodeSchema) }),
  v.object({ part: v.literal("service"), rows: v.array(serviceSchema) }),
  v.object({ part: v.literal("slot"), rows: v.array(slotSchema) }),
  v.object({ part: v.literal("task"), rows: v.array(taskSchema) }),
  v.object({ part: v.literal("config"), rows: v.array(configSchema) }),
  v.object({ part: v.literal("network"), rows: v.array(networkSchema) }),
  v.object({ part: v.literal("stack"), rows: v.array(stackSchema) }),
  v.object({ part: v.literal("secret"), rows: v.array(secretSchema) }),
  v.object({ part: v.literal("bundle"), rows: v.array(bundleSchema) }),
  v.object({ part: v.literal("image"), rows: v.array(imageSchema) }),
  v.object({ part: v.literal("volume"), rows: v.array(volumeCopySchema) }),
  v.object({ part: v.literal("volume-set"), rows: v.array(volumeSetSchema) }),
  v.object({ part: v.literal("request"), rows: v.array(cachedResponseSchema) }),
  v.object({ part: v.literal("end"), parts: count }),
]);
export type SnapshotPart = Decoded<typeof partSchema>;

interface Rows<Row> {
  listInSteps(): IncrementalWork<readonly Row[]>;
}

/** A snapshot's content, apart from the cached responses. Lists are sorted by key. */
export interface SnapshotRows {
  readonly index: number;
  readonly time: number;
  readonly addressCursor: number;
  readonly cluster: Cluster | undefined;
  readonly nodes: Rows<Node>;
  readonly services: Rows<Service>;
  readonly slots: Rows<Slot>;
  readonly tasks: Rows<Task>;
  readonly configs: Rows<Config>;
  readonly networks: Rows<OverlayNetwork>;
  readonly stacks: Rows<Stack>;
  readonly secrets: Rows<Secret>;
  readonly bundles: Rows<Bundle>;
  readonly images: Rows<Image>;
  readonly volumes: Rows<VolumeCopy>;
  readonly volumeSets: Rows<VolumeSet>;
}

/**
 * Captures the state now, and encodes it lazily as the result is read (S3). An empty slice marks a
 * pause in a longer computation.
 */
export function snapshotSlices(
  view: SnapshotRows,
  requests: readonly CachedResponse[],
): Iterable<Uint8Array> {
  const { index, time, addressCursor } = view;
  const cluster: { cluster?: Cluster } =
    view.cluster === undefined ? {} : { cluster: view.cluster };
  const head = { part: "head", format: SNAPSHOT_FORMAT, index, time, addressCursor, ...cluster };
  return encodeParts(head, [
    ["node", view.nodes.listInSteps()],
    ["service", view.services.listInSteps()],
    ["slot", view.slots.listInSteps()],
    ["task", view.tasks.listInSteps()],
    ["config", view.configs.listInSteps()],
    ["network", view.networks.listInSteps()],
    ["stack", view.stacks.listInSteps()],
    ["secret", view.secrets.listInSteps()],
    ["bundle", view.bundles.listInSteps()],
    ["image", view.images.listInSteps()],
    ["volume", view.volumes.listInSteps()],
    ["volume-set", view.volumeSets.listInSteps()],
    ["request", toFinishedWork(requests)],
  ]);
}

/** Captures the rows now, at next to no cost. The result can be encoded any number of times. */
export function captureSnapshotRows(view: SnapshotRows): SnapshotRows {
  const { index, time, addressCursor, cluster } = view;
  return {
    index,
    time,
    addressCursor,
    cluster,
    nodes: captured(view.nodes),
    services: captured(view.services),
    slots: captured(view.slots),
    tasks: captured(view.tasks),
    configs: captured(view.configs),
    networks: captured(view.networks),
    stacks: captured(view.stacks),
    secrets: captured(view.secrets),
    bundles: captured(view.bundles),
    images: captured(view.images),
    volumes: captured(view.volumes),
    volumeSets: captured(view.volumeSets),
  };
}

function captured<Row>(rows: Rows<Row>): Rows<Row> {
  const steps = rows.listInSteps();
  let last: ReturnType<typeof steps.next> | undefined;
  const next = () => {
    if (last?.done !== true) last = steps.next();
    return last;
  };
  return { listInSteps: () => ({ next }) };
}

export function concatBytes(slices: Iterable<Uint8Array>): Uint8Array {
  return runWorkToCompletion(joinInSteps([...slices]));
}

/** Encodes the state into one buffer, yielding between steps so other work can run. */
export function* encodeSnapshotInSteps(
  slices: Iterable<Uint8Array>,
): Generator<undefined, Uint8Array> {
  const encoded: Uint8Array[] = [];
  for (const slice of slices) {
    encoded.push(slice);
    yield;
  }
  return yield* joinInSteps(encoded);
}

function* joinInSteps(slices: readonly Uint8Array[]): Generator<undefined, Uint8Array> {
  const joined = new Uint8Array(slices.reduce((total, slice) => total + slice.length, 0));
  let at = 0;
  let pauseAt = SNAPSHOT_JOIN_BYTES;
  for (const slice of slices) {
    joined.set(slice, at);
    at += slice.length;
    if (at < pauseAt) continue;
    pauseAt = at + SNAPSHOT_JOIN_BYTES;
    yield;
  }
  return joined;
}

/** Decodes and validates a snapshot. Returns the head and the row parts, without the end. */
export function decodeSnapshot(bytes: Uint8Array): Result<readonly SnapshotPart[], DecodeError> {
  const parts: SnapshotPart[] = [];
  const lengths = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let at = 0;
  while (at < bytes.length) {
    const from = at + LENGTH_BYTES;
    if (from > bytes.length) return malformed(`cut off in a length at byte ${at}`);
    at = from + lengths.getUint32(from - LENGTH_BYTES);
    if (at > bytes.length) return malformed(`cut off in a part at byte ${from}`);
    const part = decode(partSchema, bytes.subarray(from, at));
    if (!part.ok) return malformed(`part ${parts.length}: ${part.error.reason}`);
    parts.push(part.value);
  }
  return checkParts(parts);
}

/** Replaces the part in one slice of `snapshotSlices`, which must not be empty. */
export function mapSnapshotSlice(
  slice: Uint8Array,
  replace: (part: SnapshotPart) => SnapshotPart,
): Uint8Array {
  const part = decode(partSchema, slice.subarray(LENGTH_BYTES));
  return frame(replace(must(part.ok ? part.value : undefined, "the part of a slice")));
}

function checkParts(parts: SnapshotPart[]): Result<readonly SnapshotPart[], DecodeError> {
  const end = parts.pop();
  if (end?.part !== "end") return malformed("the end is missing");
  if (end.parts !== parts.length) return malformed(`${parts.length} parts, not ${end.parts}`);
  const [head, ...rest] = parts;
  if (head?.part !== "head") return malformed("the head is missing");
  for (const part of rest) {
    if (part.part === "head" || part.part === "end") return malformed(`a second ${part.part}`);
  }
  return ok(parts);
}

function malformed(reason: string) {
  return fail<DecodeError>({ code: "malformed", reason });
}

const PAUSE = new Uint8Array(0);

function* encodeParts(
  head: unknown,
  tables: readonly (readonly [string, IncrementalWork<readonly unknown[]>])[],
): Iterable<Uint8Array> {
  yield frame(canonical(head, { bytes: 0 }));
  let parts = 1;
  for (const [part, steps] of tables) {
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) yield PAUSE;
    for (const rows of canonicalSlices(step.value)) {
      yield frame({ part, rows });
      parts += 1;
    }
  }
  yield frame({ part: "end", parts });
}

/** A slice ends at the row limit, or with the row that reaches the byte limit. */
function* canonicalSlices(rows: readonly unknown[]): Iterable<readonly unknown[]> {
  for (let at = 0; at < rows.length; ) {
    const slice: unknown[] = [];
    const size = { bytes: 0 };
    const end = Math.min(at + SNAPSHOT_SLICE_ROWS, rows.length);
    for (; at < end && size.bytes < SNAPSHOT_SLICE_BYTES; at += 1) {
      slice.push(canonical(rows[at], size));
    }
    yield slice;
  }
}

/** The keys of `part` are sorted already (S1). */
function frame(part: unknown): Uint8Array {
  const body = encode(part);
  const framed = new Uint8Array(LENGTH_BYTES + body.length);
  new DataView(framed.buffer).setUint32(0, body.length);
  framed.set(body, LENGTH_BYTES);
  return framed;
}

/**
 * Returns a copy with sorted keys and no undefined values (S1). Byte arrays are not copied. Adds
 * the lengths of all strings and byte arrays to `size`.
 */
function canonical(value: unknown, size: { bytes: number }): unknown {
  if (typeof value === "string" || value instanceof Uint8Array) size.bytes += value.length;
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map((item) => canonical(item, size));
  const members = value as Readonly<Record<string, unknown>>;
  const copy: Record<string, unknown> = {};
  for (const key of sortedKeys(members)) {
    const item = members[key];
    if (item !== undefined) copy[key] = canonical(item, size);
  }
  return copy;
}
