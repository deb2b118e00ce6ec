/**
 * Routes under `/skein/v1` that query the nodes' worker processes. They work without a quorum. In
 * a list, a node that does not respond appears with its error.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { gossipViewSchema, type LiveStreamLine, type LiveTraffic } from "@skein/common/api/live";
import type { AuditLine, AuditResponse } from "@skein/common/api/skein-responses";
import { decodeWith } from "@skein/common/schema";
import { errorReply, json, typedJson } from "@skein/common/system/http/reply";
import {
  encodeRecordingData,
  parseRecordingWindow,
} from "@skein/common/system/telemetry/node-recording";
import type { ApiBackend } from "../backend.ts";
import type { ApiHandler } from "../handler.ts";
import { getParameter } from "../request.ts";
import { pollNode, requestNode } from "../workers/request.ts";
import { rejectUnknownParameter } from "./skein.ts";

/** How long a manager waits for a node's traffic counters. `service top` polls every second. */
const TRAFFIC_QUERY_TIMEOUT_MS = 1000;
/** Size of a node's traffic response. 200 services and 2,000 tasks need a quarter of this. */
const TRAFFIC_RESPONSE_BYTES_MAX = 2 * 1024 * 1024;
const TRAFFIC_REQUEST = {
  path: "/skein/v1/traffic",
  timeoutMs: TRAFFIC_QUERY_TIMEOUT_MS,
  bytesMax: TRAFFIC_RESPONSE_BYTES_MAX,
};

/** `GET /skein/v1/traffic`: the published ports' counters from every ready node. */
export const trafficHandler: ApiHandler = async (backend, request) =>
  rejectUnknownParameter(request, "show the traffic", []) ?? json(await readAllTraffic(backend));

export async function readAllTraffic(backend: ApiBackend): Promise<LiveTraffic> {
  const ready = backend.view.nodes.list().filter(({ status }) => status.state === "ready");
  const nodes = await Promise.all(
    ready.map(async ({ id, description }) => {
      const node = { id, name: description.hostname };
      const result = await pollNode(backend, id, TRAFFIC_REQUEST);
      return result.ok
        ? { ...node, traffic: result.value ?? {} }
        : { ...node, error: result.error };
    }),
  );
  return { wall: backend.wall(), nodes };
}

/** How long a manager waits for a node's gossip state. */
const GOSSIP_QUERY_TIMEOUT_MS = 1000;
/** Size of a node's gossip state response. A thousand members need half of this. */
const GOSSIP_RESPONSE_BYTES_MAX = 2 * 1024 * 1024;
const GOSSIP_REQUEST = {
  path: "/skein/v1/gossip",
  timeoutMs: GOSSIP_QUERY_TIMEOUT_MS,
  bytesMax: GOSSIP_RESPONSE_BYTES_MAX,
};

/** `GET /skein/v1/gossip[?node=ID]`: a node's gossip state. */
export const gossipHandler: ApiHandler = async (backend, request) => {
  const invalid = rejectUnknownParameter(request, "show gossip", ["node"]);
  if (invalid !== undefined) return invalid;
  const node = request.query.get("node") ?? backend.config.nodeId;
  const result = await pollNode(backend, node, GOSSIP_REQUEST);
  if (result.ok) return json(result.value);
  const message = `Cannot show gossip of node ${node}: ${result.error}`;
  return errorReply(503, "node-unreachable", message);
};

/** Each node's state according to this node's gossip. Undefined if the worker does not respond. */
export async function readMemberStates(backend: ApiBackend): Promise<LiveStreamLine["verdicts"]> {
  const result = await pollNode(backend, backend.config.nodeId, GOSSIP_REQUEST);
  const view = result.ok ? decodeWith(gossipViewSchema, result.value) : result;
  if (!view.ok) return undefined;
  return Object.fromEntries(view.value.members.map(({ id, state }) => [id, state]));
}

/** How long a manager waits for a node's audit trail. */
const AUDIT_QUERY_TIMEOUT_MS = 2000;
/** Audit trail lines shown per node by default. */
const AUDIT_LINES = 100;
/** Most audit trail lines shown per node. A line has about 200 bytes. */
const AUDIT_LINES_MAX = 10_000;
/** Size of a node's audit trail response: AUDIT_LINES_MAX lines with the longest names. */
const AUDIT_RESPONSE_BYTES_MAX = 8 * 1024 * 1024;

/** `GET /skein/v1/audit`: the newest lines of every node's audit trail. */
export const auditHandler: ApiHandler = async (backend, request) => {
  const tail = Number(getParameter(request, "tail") ?? AUDIT_LINES);
  if (!Number.isInteger(tail) || tail < 1 || tail > AUDIT_LINES_MAX) {
    const message = `Cannot show the audit trail: tail must be from 1 to ${AUDIT_LINES_MAX}`;
    return errorReply(400, "bad-request", message);
  }
  const options = {
    path: `/skein/v1/audit?tail=${tail}`,
    timeoutMs: AUDIT_QUERY_TIMEOUT_MS,
    bytesMax: AUDIT_RESPONSE_BYTES_MAX,
  };
  const nodes = await Promise.all(
    backend.view.nodes
      .list()
      .map(async ({ id, description }): Promise<AuditResponse["nodes"][number]> => {
        const result = await requestNode(backend, id, options);
        const node = { id, name: description.hostname };
        if (!result.ok) return { ...node, error: result.error };
        // The cast is safe: the node validated its lines, and the client checks them again.
        return { ...node, lines: result.value as readonly AuditLine[] };
      }),
  );
  return json({ nodes } satisfies AuditResponse);
};

/** Bytes of one node's compressed recording in a response. */
const RECORDING_RESPONSE_BYTES_MAX = 60 * 1024 * 1024;
/** Time for a node to read and compress its rings. */
const RECORDING_QUERY_TIMEOUT_MS = 30_000;

/** `GET /skein/v1/recording[?node=ID&last=MS]`: a node's rings, read by its worker process. */
export const recordingHandler: ApiHandler = async (backend, request) => {
  const lastMs = parseRecordingWindow(request.query);
  if (!lastMs.ok) return errorReply(400, "bad-request", lastMs.error);
  const node = request.query.get("node") ?? backend.config.nodeId;
  await backend.recording?.flushed();
  const result = await requestNode(backend, node, {
    path: `/skein/v1/recording?last=${lastMs.value}`,
    signal: AbortSignal.timeout(RECORDING_QUERY_TIMEOUT_MS),
    timeoutMs: RECORDING_QUERY_TIMEOUT_MS,
    bytesMax: RECORDING_RESPONSE_BYTES_MAX,
  });
  if (result.ok) return json(result.value);
  const message = `Cannot read the recording of node ${node}: ${result.error}`;
  return errorReply(503, "node-unreachable", message);
};

/** `GET /skein/v1/recording/store[?last=MS]`: the redacted history of this manager's store. */
export const storeRecordingHandler: ApiHandler = async (backend, request) => {
  const lastMs = parseRecordingWindow(request.query);
  if (!lastMs.ok) return errorReply(400, "bad-request", lastMs.error);
  const steps = backend.recording?.tape.save(lastMs.value);
  let step = steps?.next();
  for (; step?.done === false; step = steps?.next()) await nextTurn();
  if (step?.value === undefined) return typedJson<"GET /skein/v1/recording/store">({});
  const history = await encodeRecordingData({ ...step.value, version: SKEIN_VERSION });
  return typedJson<"GET /skein/v1/recording/store">({ history });
};
