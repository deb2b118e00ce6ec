/** Gathers the recordings of a cluster's nodes. It needs no leader and no quorum. */

import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { isNonManagerStatus } from "@skein/common/api/status-response";
import type { Incident, IncidentNode, StoreHistory } from "@skein/common/recording/incident";
import { INCIDENT_FORMAT, storeHistorySchema } from "@skein/common/recording/incident";
import { INCIDENT_BYTES_MAX, RECORDING_SEGMENT_MS } from "@skein/common/recording/limits";
import { fail, ok, type Result } from "@skein/common/result";
import { bytes } from "@skein/common/schema";
import { readRecordingSegments } from "@skein/common/system/telemetry/node-recording";
import type { RecordingRingSegment } from "@skein/common/system/telemetry/ring-files";
import { decode } from "@skein/common/wire/codec";
import type * as v from "valibot";
import { type ApiCallError, ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { type ClusterFile, toSocketPath } from "../../local/cluster-file.ts";
import { callRoute, connectApi } from "../shared/requests.ts";
import { findLocalCluster, type GlobalFlags } from "../shared/target.ts";

export const SAVE_INCIDENT_ACTION = "save an incident";
const RESPONSE_MS = 40_000;
const STATUS_MS = 2000;
const NODES_AT_ONCE = 8;

interface Rings {
  readonly skewMs: number;
  readonly segments: readonly RecordingRingSegment[];
}

interface GatheredNode {
  readonly id: string;
  readonly name: string;
  readonly rings: Result<Rings, string>;
}

interface Gathered {
  readonly nodes: readonly GatheredNode[];
  readonly store: Result<StoreHistory, string>;
}

/** `lastMs` counts back from the newest record, so a cluster that has stopped gives its end. */
export async function collectIncidentRecording(
  flags: GlobalFlags,
  lastMs: number,
): Promise<Incident> {
  const local = findLocalCluster(flags);
  const { nodes, store } = await (local === undefined
    ? gatherRemote(await connectApi(flags, SAVE_INCIDENT_ACTION), lastMs)
    : gatherLocal(local.stateDir, local.file, lastMs));
  const ends = nodes.flatMap(({ rings }) =>
    rings.ok ? rings.value.segments.map(({ writtenAt }) => writtenAt + rings.value.skewMs) : [],
  );
  const since = Math.max(0, ...ends) - lastMs;
  const missing: string[] = [];
  const saved = nodes.map(({ id, name, rings }): IncidentNode => {
    const { skewMs, segments } = rings.ok ? rings.value : { skewMs: 0, segments: [] };
    const recent = segments.filter(({ writtenAt }) => writtenAt + skewMs >= since);
    if (!rings.ok) missing.push(`${name}: ${rings.error}`);
    else if (recent.length === 0) missing.push(`${name}: nothing was recorded in that period`);
    return { id, name, skewMs, segments: recent.map((segment) => segment.bytes) };
  });
  if (!store.ok) missing.push(`the store's history: ${store.error}`);
  const label = { format: INCIDENT_FORMAT, version: SKEIN_VERSION, savedAt: Date.now() };
  return { ...label, nodes: saved, missing, ...(store.ok ? { store: store.value } : {}) };
}

/** The rings of a local cluster are read from its files, so dead and frozen nodes are in it. */
async function gatherLocal(stateDir: string, file: ClusterFile, lastMs: number): Promise<Gathered> {
  const managers = file.nodes
    .filter(({ role }) => role === "manager")
    .map(({ api }) => new ApiClient([toSocketPath(api)]));
  const applied = await Promise.all(managers.map(fetchAppliedIndex));
  const furthest = managers[applied.indexOf(Math.max(0, ...applied))];
  // Each queried process writes its last steps to the ring first.
  const flush = { query: { last: "0" }, timeoutMs: STATUS_MS, once: true };
  await mapInBatches(file.nodes, ({ api }) =>
    tryCallRoute(new ApiClient([toSocketPath(api)]), "GET /skein/v1/recording", flush),
  );
  const nodes = await mapInBatches(file.nodes, async ({ id, name }) => {
    const segments = await readRecordingSegments(join(stateDir, name), lastMs);
    return { id, name, rings: ok({ skewMs: 0, segments }) };
  });
  const none = fail(
    "no manager is responding, and it is only in their memory; start one and save again",
  );
  return {
    nodes,
    store: furthest === undefined ? none : await fetchStoreHistory(furthest, lastMs),
  };
}

/** The last entry that a manager has applied, or -1 if no manager responds. */
async function fetchAppliedIndex(api: ApiClient): Promise<number> {
  const status = await tryCallRoute(api, "GET /skein/v1/status", {
    timeoutMs: STATUS_MS,
    once: true,
  });
  return status.ok && !isNonManagerStatus(status.value) ? status.value.applied : -1;
}

/** A manager queries the other nodes. A worker has only its own rings. */
async function gatherRemote(api: ApiClient, lastMs: number): Promise<Gathered> {
  const { node: self, members } = await callRoute(
    api,
    "GET /skein/v1/gossip",
    SAVE_INCIDENT_ACTION,
  );
  const isWorker = (await fetchAppliedIndex(api)) < 0;
  const all = [self, ...members.filter(({ id }) => id !== self.id)];
  const nodes = await mapInBatches(all, async ({ id, name }) => {
    if (isWorker && id !== self.id) return { id, name, rings: fail(NEEDS_MANAGER) };
    return { id, name, rings: await fetchRings(api, id, lastMs) };
  });
  return { nodes, store: isWorker ? fail(NEEDS_MANAGER) : await fetchStoreHistory(api, lastMs) };
}

const NEEDS_MANAGER = "a worker cannot fetch it; save the incident on a manager";

async function fetchRings(
  api: ApiClient,
  node: string,
  lastMs: number,
): Promise<GatheredNode["rings"]> {
  const sentAt = Date.now();
  const query = { node, last: `${lastMs}` };
  const response = await tryCallRoute(api, "GET /skein/v1/recording", {
    query,
    timeoutMs: RESPONSE_MS,
  });
  if (!response.ok) return fail(describeError(response.error));
  // The node read its clock during the request. A time within that span shows no skew.
  const { wall } = response.value;
  const skewMs = Math.min(Math.max(wall, sentAt), Date.now()) - wall;
  const segments: RecordingRingSegment[] = [];
  for (const { writtenAt, data } of response.value.segments) {
    const segment = unpack(bytes, data);
    if (!segment.ok) return segment;
    segments.push({ writtenAt, bytes: segment.value });
  }
  return ok({ skewMs, segments });
}

async function fetchStoreHistory(api: ApiClient, lastMs: number): Promise<Gathered["store"]> {
  // Whole segments are saved, so the rings reach back further than requested.
  const query = { last: `${lastMs + RECORDING_SEGMENT_MS}` };
  const route = "GET /skein/v1/recording/store";
  const response = await tryCallRoute(api, route, { query, timeoutMs: RESPONSE_MS, once: true });
  if (!response.ok) return fail(describeError(response.error));
  const { history } = response.value;
  return history === undefined
    ? fail("recording is off on the manager")
    : unpack(storeHistorySchema, history);
}

function describeError(error: ApiCallError): string {
  return error.message.replace(/^Cannot read the recording of node \S+: /, "");
}

/** Undoes `encodeRecordingData`. */
function unpack<Schema extends v.GenericSchema>(schema: Schema, text: string) {
  try {
    const packed = Buffer.from(text, "base64");
    const value = decode(schema, gunzipSync(packed, { maxOutputLength: INCIDENT_BYTES_MAX }));
    return value.ok ? value : fail(`corrupt response: ${value.error.reason}`);
  } catch (error) {
    return fail(`corrupt response: ${String(error)}`);
  }
}

async function mapInBatches<Item, Output>(
  items: readonly Item[],
  each: (item: Item) => Promise<Output>,
): Promise<Output[]> {
  const results: Output[] = [];
  for (let at = 0; at < items.length; at += NODES_AT_ONCE) {
    results.push(...(await Promise.all(items.slice(at, at + NODES_AT_ONCE).map(each))));
  }
  return results;
}
