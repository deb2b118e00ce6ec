/** The leader asks the nodes to unpack what an update needs, and stores their results. */

import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "@skein/common/ids";
import { IMAGE_JSON_BYTES_MAX } from "@skein/common/image/limits";
import {
  describeContent,
  listTaskContent,
  PREFETCH_HOLD_MS,
} from "@skein/common/image/task-content";
import type { Service } from "@skein/common/model/service";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { listPrefetchingNodes } from "../../leader/orchestrator/prefetch.ts";
import { isUpdateRunning } from "../../leader/orchestrator/update-config.ts";
import { isGoingBack } from "../../leader/scheduler/disk-room.ts";
import { UPDATE_START_MS_MAX } from "../../limits.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { watchReads } from "../../store/read-tracker.ts";
import type { ApiBackend } from "./backend.ts";
import { requestNode } from "./workers/request.ts";

/** How often the results are collected while an update runs. */
const PREFETCH_POLL_MS = 100;
/** The pauses before a failed request is repeated. Together they outlast a worker's restart. */
const PREFETCH_RETRIES_MS = [500, 1500, 3000];

export function prefetchUpdates(backend: ApiBackend): void {
  const followed = new Set<string>();
  watchReads(backend, (view) => {
    for (const service of view.services.list().filter(isUpdateRunning)) {
      const key = `${service.id}/${service.specIndex}`;
      if (followed.has(key)) continue;
      followed.add(key);
      void followUpdate(backend, service).finally(() => followed.delete(key));
    }
  });
}

/** A follower only waits here, because it may become the leader. */
async function followUpdate(backend: ApiBackend, { id: serviceId, specIndex }: Service) {
  const requestedAt = new Map<NodeId, number>();
  const results = new Map<NodeId, { readonly nodeId: NodeId; readonly error?: string }>();
  for (; ; await sleep(PREFETCH_POLL_MS, undefined, { ref: false })) {
    const service = backend.view.services.get(serviceId);
    if (service?.specIndex !== specIndex || service.removed || !isUpdateRunning(service)) return;
    if (!backend.isLeader()) continue;

    const awaited = listPrefetchingNodes(backend.view, service).map(({ id }) => id);
    const holding = (service.prefetched ?? []).flatMap((row) => (row.error ? [] : row.nodeId));
    const now = performance.now();
    for (const nodeId of [...awaited, ...holding]) {
      const isHeld = now - (requestedAt.get(nodeId) ?? -Infinity) < PREFETCH_HOLD_MS / 3;
      if (isHeld || results.get(nodeId)?.error) continue;
      requestedAt.set(nodeId, now);
      void prefetch(backend, service, nodeId).then((error) => {
        if (!results.has(nodeId)) results.set(nodeId, { nodeId, ...(error && { error }) });
      });
    }

    const items = awaited.flatMap((id) => results.get(id) ?? []);
    if (items.length < awaited.length) continue;
    const report = { kind: "report-prefetch", serviceId, specIndex } as const;
    for (const command of batchCommands(items, (batch) => ({ ...report, items: batch })))
      await backend.propose(command, undefined);
  }
}

/** Resolves to the reason why the node lacks something, if it does. */
async function prefetch(backend: ApiBackend, service: Service, nodeId: NodeId) {
  const { view } = backend;
  const priority = isGoingBack(view, service) ? "urgent" : "normal";
  for (const [at, content] of listTaskContent(service.spec.task).entries()) {
    const { kind, digest } = content;
    const query = new URLSearchParams({ kind, priority, holder: `${service.id}/${at}` });
    const error = await post(backend, nodeId, `/skein/v1/images/${digest}/unpack?${query}`);
    if (error)
      return `${describeContent(content)} cannot be fetched: ${error}`.slice(0, SHORT_TEXT_MAX);
  }
  return undefined;
}

async function post(backend: ApiBackend, nodeId: NodeId, path: string): Promise<unknown> {
  const timeoutMs = UPDATE_START_MS_MAX;
  const signal = AbortSignal.timeout(timeoutMs);
  const options = { method: "POST", path, signal, timeoutMs, bytesMax: IMAGE_JSON_BYTES_MAX };
  for (let tries = 0; ; tries += 1) {
    const result = await requestNode(backend, nodeId, options);
    if (result.ok) return Object(result.value).Error;
    if (signal.aborted) return `it took over ${timeoutMs / 60_000} minutes; deploy again`;
    if (tries === PREFETCH_RETRIES_MS.length) return `${result.error}; run skein doctor there`;
    await sleep(PREFETCH_RETRIES_MS[tries]);
  }
}
