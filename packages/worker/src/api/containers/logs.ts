/** Streams a container's past and future output. */

import type { Writable } from "node:stream";
import { containerId, containerName } from "@skein/common/api/container";
import {
  formatLogFrame,
  formatLogLine,
  getStreamContentType,
  type LogQuery,
  parseContainerLogQuery,
  RAW_STREAM_TYPE,
} from "@skein/common/api/log-frame";
import { listLogAttributes } from "@skein/common/model/log-attributes";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { errorReply, orThrow, type Reply, streamReply } from "@skein/common/system/http/reply";
import type { RouteRequest } from "@skein/common/system/http/router";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { requireContainer } from "./lookup.ts";

export function serveContainerLogs(deps: ContainerDeps, request: RouteRequest): Reply {
  const container = requireContainer(deps, request.subject);
  const query = orThrow(parseContainerLogQuery(request.query));
  if (container.spec.log?.name === "none") {
    return errorReply(501, "unsupported", "configured logging driver does not support reading");
  }
  const isRaw = container.spec.process.tty === true;
  const type = isRaw ? RAW_STREAM_TYPE : getStreamContentType(request.apiVersion);
  return streamReply(type, (response) => streamLogLines(deps, response, { container, query }));
}

interface LogSelection {
  readonly container: LocalContainer;
  readonly query: LogQuery;
}

/**
 * Applies backpressure: the session reads on only while little is queued for the client. `begins`
 * is called at the point from which no new output can be missed.
 */
export function streamLogLines(
  deps: ContainerDeps,
  out: Writable,
  { container, query }: LogSelection,
  begins: () => void = () => undefined,
): void {
  const { follow, stdout, stderr, tail, since, until } = query;
  const { taskId, spec } = container;
  const source = { id: containerId(taskId), name: containerName(container), process: spec.process };
  const details = listLogAttributes(spec.log?.options ?? {}, source);
  const request = {
    taskIds: [taskId],
    follow,
    stdout,
    stderr,
    ...(tail === undefined ? {} : { tail }),
    ...(since === undefined ? {} : { since }),
    ...(until === undefined ? {} : { until }),
  };
  // Lines are written together: each queued write costs far more memory than a short line.
  let frames: Uint8Array[] = [];
  let frameBytes = 0;
  const flush = (): void => {
    if (frames.length > 0 && !out.writableEnded) out.write(Buffer.concat(frames));
    frames = [];
    frameBytes = 0;
  };
  const session = deps.worker.readLogs(request, {
    send: (message) => {
      if (out.destroyed || out.writableEnded) return false;
      if (message.kind === "end") {
        flush();
        out.end();
        return true;
      }
      const format = spec.process.tty === true ? formatLogLine : formatLogFrame;
      const frame = format(message, details, query);
      if (frames.push(frame) === 1) process.nextTick(flush);
      frameBytes += frame.length;
      return true;
    },
    queuedBytes: () => out.writableLength + frameBytes,
    begins,
  });
  onceClosed(out, () => session.close());
}
