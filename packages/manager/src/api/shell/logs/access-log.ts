/**
 * `?access=1`: the access log of the service's published ports, gathered from every node. One
 * node's lines are in order. A node that does not respond ends the stream with an error. One that
 * is known to be down gets a notice instead, and any missing node does while the log is followed.
 */

import type { ServerResponse } from "node:http";
import {
  createLogNotice,
  encodeStreamFrame,
  formatLogFrame,
  type LogLine,
  type LogQuery,
  listOriginAttributes,
} from "@skein/common/api/log-frame";
import { taskId } from "@skein/common/ids";
import type { ApiBackend } from "../backend.ts";
import type { ApiAdmissionBudget } from "../budget.ts";
import { LogResponseWriter } from "./log-writer.ts";

const NO_TASK = taskId("access");

interface AccessLogOptions {
  readonly query: LogQuery;
  readonly service: { readonly id: string; readonly name: string };
}

export async function streamAccessLog(
  backend: ApiBackend,
  budget: ApiAdmissionBudget,
  response: ServerResponse,
  { query, service }: AccessLogOptions,
): Promise<void> {
  const writer = new LogResponseWriter(backend, budget, response);
  const { follow, tail } = query;
  const last = tail === undefined ? {} : { tail };
  const request = {
    taskIds: [],
    follow,
    stdout: true,
    stderr: false,
    access: service.name,
    accessId: service.id,
    ...last,
  };
  const nodes = backend.view.nodes.list();
  const missing: string[] = [];
  await Promise.all(
    nodes.map(async ({ id: nodeId, description, status }) => {
      const origin = listOriginAttributes({ nodeId, serviceId: service.id, taskId: NO_TASK });
      const format = (line: LogLine): Uint8Array => formatLogFrame(line, origin, query);
      const isDown = status.state === "down";
      const failure = isDown
        ? "it is down"
        : await writer.copy({ nodeId, request, nodes: nodes.length, format });
      if (failure === undefined) return;
      const cause = `node ${description.hostname} is not available: ${failure}`;
      if (!isDown) missing.push(cause);
      const stamp = { taskId: NO_TASK, atNs: `${backend.wall()}000000` };
      if (follow || isDown)
        await writer.write([createLogNotice("unreachable", cause, stamp)], format);
    }),
  );
  if (response.destroyed || (follow && missing.length === 0)) return;
  if (missing.length > 0) {
    const text = `incomplete access log: ${missing.join(", ")}\n`;
    response.write(encodeStreamFrame("system-error", Buffer.from(text)));
  }
  response.end();
}
