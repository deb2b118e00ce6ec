/** Asks the nodes whether a service's new version has left its volumes as they were. */
import { setTimeout as sleep } from "node:timers/promises";
import { type VolumeChangeState, volumeChangesSchema } from "@skein/common/api/volume-changes";
import type { NodeId } from "@skein/common/ids";
import { VOLUME_CHANGES_MS_MAX } from "@skein/common/limits";
import type { Service } from "@skein/common/model/service";
import { decodeWith } from "@skein/common/schema";
import { listVersionNodes } from "../../volumes/version-nodes.ts";
import type { ApiBackend } from "../backend.ts";
import { requestNode } from "./request.ts";

/** A node's own limit, and time to reach it. */
const RESPONSE_MS_MAX = VOLUME_CHANGES_MS_MAX + 1500;

/**
 * True only if no file in the service's writable named volumes and bind mounts has changed since
 * its first task with a `taskIndex` of at least `index` started. Never rejects.
 */
export async function areVolumesUntouched(
  backend: ApiBackend,
  service: Service,
  index: number,
): Promise<boolean> {
  const query = `service=${service.id}&index=${index}`;
  const checks = listVersionNodes(backend.view, service, index).map(async ({ nodeId, hasRun }) => {
    const state = await requestState(backend, nodeId, query).catch(() => "unknown");
    return state === "untouched" || (state === "unused" && !hasRun);
  });

  return Promise.race([
    Promise.all(checks).then((results) => results.every(Boolean)),
    sleep(RESPONSE_MS_MAX, false, { ref: false }),
  ]);
}

async function requestState(
  backend: ApiBackend,
  nodeId: NodeId,
  query: string,
): Promise<VolumeChangeState> {
  const response = await requestNode(backend, nodeId, {
    path: `/skein/v1/machines/${nodeId}/volume-changes?${query}`,
    timeoutMs: RESPONSE_MS_MAX,
    signal: AbortSignal.timeout(RESPONSE_MS_MAX),
    bytesMax: 1024,
  });
  const decoded = response.ok ? decodeWith(volumeChangesSchema, response.value) : response;
  return decoded.ok ? decoded.value.state : "unknown";
}
