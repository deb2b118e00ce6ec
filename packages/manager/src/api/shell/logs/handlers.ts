/**
 * The routes of task logs. GET /services/{id}/logs and /tasks/{id}/logs are Docker's. They send the
 * output of deleted tasks only with `deleted=1`, because the Docker CLI inspects the task of each
 * line and fails if it is gone. GET /skein/v1/logs takes several names and a pattern, and sends
 * blocks of lines.
 */

import type { ServerResponse } from "node:http";
import { badRequest } from "@skein/common/api/api-error";
import { LOG_BLOCKS_TYPE } from "@skein/common/api/log-block-frame";
import {
  getStreamContentType,
  LOG_MASKED_PARAMETER,
  LOG_ORIGIN_PARAMETER,
  type LogQuery,
  parseLogQuery,
  RAW_STREAM_TYPE,
} from "@skein/common/api/log-frame";
import { isTruthyParameter } from "@skein/common/api/query";
import type { Reply } from "@skein/common/system/http/reply";
import { orThrow } from "@skein/common/system/http/reply";
import { resolveService } from "../../resolve.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiHandler, linearizable } from "../handler.ts";
import type { ApiRequest } from "../request.ts";
import { skeinHandler } from "../routes/skein.ts";
import { streamAccessLog } from "./access-log.ts";
import { createLineMask } from "./line-mask.ts";
import { createBlockFormat, createDockerFormat } from "./log-formats.ts";
import {
  type LogScope,
  type LogSelection,
  selectNamedLogs,
  selectServiceLogs,
  selectTaskLogs,
} from "./log-selection.ts";
import { LogStream } from "./log-stream.ts";

const serviceLogs: ApiHandler = linearizable((backend, request) => {
  const query = orThrow(parseLogQuery(request.query));
  if (hasFlag(request, "access")) {
    const { id, spec } = orThrow(resolveService(backend.view, request.subject));
    const options = { query, service: { id, name: spec.name } };
    const run = (response: ServerResponse) =>
      void streamAccessLog(backend, request.budget, response, options);
    return { kind: "stream", contentType: MULTIPLEXED, run };
  }
  const scope = createScope(backend, query, hasFlag(request, "deleted"));
  return streamLines(backend, request, query, orThrow(selectServiceLogs(scope, request.subject)));
});

const taskLogs: ApiHandler = linearizable((backend, request) => {
  const query = orThrow(parseLogQuery(request.query));
  const scope = createScope(backend, query, hasFlag(request, "deleted"));
  return streamLines(backend, request, query, orThrow(selectTaskLogs(scope, request.subject)));
});

const BLOCK_PARAMETERS = ["names", "follow", "tail", "since", "until", "grep", "ignore-case"];

const logBlocks = skeinHandler("show logs", BLOCK_PARAMETERS, (backend, request) => {
  const given = request.query.get("names") ?? "";
  if (given === "") orThrow(badRequest("Cannot show logs: names must list a service or a task"));
  const all = new URLSearchParams([...request.query, ["stdout", "1"], ["stderr", "1"]]);
  const query = { ...orThrow(parseLogQuery(all)), positions: true } as const;
  const names = [...new Set(given.split(","))];
  const selection = orThrow(selectNamedLogs(createScope(backend, query, true), names));
  const source = request.query.get("grep");
  const ignoreCase = hasFlag(request, "ignore-case");
  const pattern = source === null ? undefined : { source, ignoreCase };
  const options = { selection, query, pattern, format: createBlockFormat(backend.view) };
  const run = (response: ServerResponse) =>
    new LogStream(backend, request.budget, response, options).start();
  return { kind: "stream", contentType: LOG_BLOCKS_TYPE, run };
});

const MULTIPLEXED = "application/vnd.docker.multiplexed-stream";

export const LOG_HANDLERS = {
  "service-logs": serviceLogs,
  "task-logs": taskLogs,
  "skein-logs": logBlocks,
} as const;

function hasFlag({ query }: ApiRequest, name: string): boolean {
  return isTruthyParameter(query.get(name) ?? undefined);
}

function createScope(backend: ApiBackend, query: LogQuery, wantsDeleted: boolean): LogScope {
  const copies = wantsDeleted ? (backend.logCopies?.listDeleted() ?? []) : undefined;
  return { view: backend.view, query, copies: copies?.toSorted((a, b) => a.at - b.at) };
}

function streamLines(
  backend: ApiBackend,
  request: ApiRequest,
  given: LogQuery,
  selection: LogSelection,
): Reply {
  // Our own CLI requests frames even then, because it needs them to tell tasks apart.
  const tty = selection.tty && !hasFlag(request, "framed");
  const isOriginOnly = hasFlag(request, LOG_ORIGIN_PARAMETER);
  const query = isOriginOnly ? { ...given, details: true } : given;
  const mask = hasFlag(request, LOG_MASKED_PARAMETER) ? createLineMask(backend) : undefined;
  const format = createDockerFormat(backend.view, { query, tty, isOriginOnly, mask });
  return {
    kind: "stream",
    contentType: tty ? RAW_STREAM_TYPE : getStreamContentType(request.apiVersion),
    run: (response) =>
      new LogStream(backend, request.budget, response, { selection, query, format }).start(),
  };
}
