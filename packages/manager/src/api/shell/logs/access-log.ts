/**
 * `?access=1`: the access log of the service's published ports, gathered from every node. One
 * node's lines are in order. Unreachable nodes are reported at the end of the stream.
 */

import type { ServerResponse } from "node:http";
import {
  encodeStreamFrame,
  formatLogFrame,
  type LogQuery,
  listOriginAttributes,
} from "@skein/common/api/log-frame";
import type { ApiBackend } from "../backend.ts";
import type { ApiAdmissionBudget } from "../budget.ts";
import { LogResponseWriter } from "./log-writer.ts";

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
    ...last,
  };
  const nodes = backend.view.nodes.list().filter(({ status }) => status.state === "ready");
  const missing: string[] = [];
  await Promise.all(
    nodes.map(async ({ id: nodeId, description }) => {
      const failure = await writer.copy({
        nodeId,
        request,
        nodes: nodes.length,
        format: (line) => {
          const origin = { nodeId, serviceId: service.id, taskId: line.taskId };
          return formatLogFrame(line, listOriginAttributes(origin), query);
        },
      });
      if (failure === undefined) return;
      missing.push(`node ${description.hostname} is not available: ${failure}`);
    }),
  );
  if (response.destroyed || (follow && missing.length === 0)) return;
  if (missing.length > 0) {
    const text = `incomplete access log: ${missing.join(", ")}\n`;
    response.write(encodeStreamFrame("system-error", Buffer.from(text)));
  }
  response.end();
}
