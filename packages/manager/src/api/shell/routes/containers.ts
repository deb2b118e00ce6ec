/**
 * GET /containers/json through a manager: the tasks of the whole cluster, and the containers that
 * `docker run` started on manager nodes.
 */

import type { ContainerInfo } from "@skein/common/api/container";
import { listContainers, toContainerSummary } from "@skein/common/api/container-list";
import { machineInfoSchema } from "@skein/common/api/machine-info";
import { isTruthyParameter } from "@skein/common/api/query";
import { decodeWith } from "@skein/common/schema";
import { jsonList, orThrow } from "@skein/common/system/http/reply";
import { resolveImage } from "@skein/common/system/image/image-reads";
import type { ImageStore } from "@skein/common/system/image/image-store";
import { withTaskImages } from "@skein/common/system/image/task-images";
import { STANDALONE_RESPONSE_BYTES_MAX } from "../../../limits.ts";
import { ingressNetworkId } from "../../engine/network.ts";
import { listClusterContainers, withContainerNetworks } from "../../tasks.ts";
import type { ApiBackend } from "../backend.ts";
import { linearizable } from "../handler.ts";
import { listStandaloneContainers } from "../workers/local-node.ts";
import { requestNode } from "../workers/request.ts";

/** A node measures its layers for up to 15 s. */
const SIZE_TIMEOUT_MS = 20_000;

const containerList = linearizable(async (backend, request) => {
  const { cluster } = backend.view;
  const networkId = cluster === undefined ? "" : ingressNetworkId(cluster);
  const withSize = isTruthyParameter(request.query.get("size") ?? undefined);
  const context = { now: backend.wall(), networkId, withSize };
  const all = Array.from(listClusterContainers(backend.view), (row) =>
    withContainerNetworks(backend.view, row),
  );
  const rows = orThrow(listContainers(all, request.query));
  const found = await listStandaloneContainers(backend, request.query);
  const standalone = found.map(({ row }) => row).toSorted((a, b) => b.Created - a.Created);
  const limit = Number(request.query.get("limit") ?? "0");
  const shown = rows.slice(0, limit > 0 ? Math.max(0, limit - standalone.length) : undefined);
  const sized = withSize ? await withSizes(backend, shown) : shown;
  const tasks = backend.images === undefined ? sized : await withImages(backend.images, sized);
  return jsonList([...standalone, ...tasks], (row) =>
    isTask(row) ? toContainerSummary(row, context) : row,
  );
});

/** A task has no size if its node does not respond. */
async function withSizes(
  backend: ApiBackend,
  rows: readonly ContainerInfo[],
): Promise<readonly ContainerInfo[]> {
  const nodes = [...new Set(rows.map(({ nodeId }) => nodeId))];
  const reports = nodes
    .filter((id) => backend.view.nodes.get(id)?.status.state === "ready")
    .map(async (id) => {
      const response = await requestNode(backend, id, {
        path: `/skein/v1/machines/${id}?layers=1`,
        timeoutMs: SIZE_TIMEOUT_MS,
        signal: AbortSignal.timeout(SIZE_TIMEOUT_MS),
        bytesMax: STANDALONE_RESPONSE_BYTES_MAX,
      });
      const info = response.ok ? decodeWith(machineInfoSchema, response.value) : response;
      return info.ok ? (info.value.layers ?? []) : [];
    });

  const sizes = new Map((await Promise.all(reports)).flat().map(({ id, bytes }) => [id, bytes]));
  return rows.map((row) => ({ layerBytes: sizes.get(row.taskId), ...row }));
}

function withImages(store: ImageStore, rows: readonly ContainerInfo[]) {
  return withTaskImages(rows, async (digest) => {
    return Buffer.from((await resolveImage(store, digest)).Config, "base64");
  });
}

/**
 * Distinguishes tasks from the standalone containers that workers list, already in the API's shape.
 */
function isTask(row: ContainerInfo | object): row is ContainerInfo {
  return "taskId" in row;
}

export const CONTAINER_HANDLERS = { "container-list": containerList } as const;
