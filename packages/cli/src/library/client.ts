/** The typed client for programs. It retries and fails over as the command line does. */
import type { ApiNode, ApiService, ApiTask } from "@skein/common/api/objects";
import type { ApiClient, ApiRequest } from "../api/client.ts";
import { streamLogs } from "../commands/service/log-streams.ts";
import { buildFilterQuery, callApi, callRoute, updateSpec } from "../commands/shared/requests.ts";
import { REQUEST_TIMEOUT_MS } from "../limits.ts";
import { fetchReplicasOfApi, type LocalReplica } from "../local/replica-addresses.ts";
import type { OutputLine, Replica, SkeinClient } from "./declarations.ts";

const LIBRARY_LOG_TAIL = 1000;

export function createTypedClient(api: ApiClient): SkeinClient {
  // The cast is safe because managers build their responses from the same types.
  const send = <T>(what: string, request: ApiRequest) => callApi(api, request, what) as Promise<T>;
  const get = <T>(what: string, path: string, query = {}) =>
    send<T>(what, { method: "GET", path, query });
  const updateService: SkeinClient["updateService"] = async (name, editSpec) => {
    const edit = (found: unknown): unknown => editSpec((found as ApiService).Spec);
    const what = `update service ${name}`;
    (await updateSpec({ api, kind: "services", name, what, edit })).warnings.forEach(warn);
  };
  return {
    nodes: () => get<ApiNode[]>("list nodes", "/nodes"),
    services: () => get<ApiService[]>("list services", "/services", { status: "true" }),
    service: (name) => get<ApiService>(`read service ${name}`, servicePath(name)),
    tasks(service) {
      const filters = service === undefined ? [] : [`service=${service}`];
      return get<ApiTask[]>("list tasks", "/tasks", buildFilterQuery(filters, "list tasks"));
    },
    replicas: async (service) => (await fetchReplicasOfApi(api, [service])).map(toReplica),
    async createService(body) {
      const created = await callRoute(api, "POST /services/create", "create a service", { body });
      created.Warnings?.forEach(warn);
      return created.ID;
    },
    updateService,
    scale: (name, Replicas) =>
      updateService(name, (spec) => ({ ...spec, Mode: { Replicated: { Replicas } } })),
    async removeService(name) {
      await send(`remove service ${name}`, { method: "DELETE", path: servicePath(name) });
    },
    logs: (service, { tail = LIBRARY_LOG_TAIL } = {}) => lastLines(api, service, tail),
    request: (method, path, body) => send(`${method} ${path}`, { method, path, body }),
  };
}

function toReplica({ name, node, addresses }: LocalReplica): Replica {
  const byPort = addresses.map(({ publishedPort, address }) => [publishedPort, address]);
  return {
    name,
    node,
    address: addresses[0]?.address ?? "",
    addresses: Object.fromEntries(byPort),
  };
}

function warn(text: string): void {
  process.emitWarning(text.replace(/^warning: /, ""), "SkeinWarning");
}

function servicePath(name: string): string {
  return `/services/${encodeURIComponent(name)}`;
}

async function lastLines(api: ApiClient, name: string, tail: number): Promise<OutputLine[]> {
  const query = { tail: String(tail), timestamps: "1" };
  const options = { query, what: `read the logs of ${name}`, timeoutMs: REQUEST_TIMEOUT_MS };
  const lines: OutputLine[] = [];
  for await (const line of streamLogs(api, name, options)) lines.push(line);
  return lines;
}
