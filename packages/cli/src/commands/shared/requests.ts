/** API calls that fail the command with a readable message. */

import type { ApiNode, ApiService, ApiTask } from "@skein/common/api/objects";
import type { EndpointResponse, TypedEndpoint } from "@skein/common/api/responses";
import { hasMessageCode } from "@skein/common/model/message-codes";
import type { Result } from "@skein/common/result";
import type { ApiCallError, ApiClient, ApiRequest } from "../../api/client.ts";
import { simplifyErrorMessage } from "../../api/client.ts";
import { type RouteCallOptions, tryCallRoute } from "../../api/typed-call.ts";
import {
  CommandError,
  createAddressMapper,
  type GlobalFlags,
  orFail,
  printJsonText,
  tryConnectApi,
} from "./target.ts";

/** The most attempts at an update that conflicts with concurrent changes. */
const UPDATE_ATTEMPTS_MAX = 5;

/** Returns the API client that the flags select, or fails the command. */
export async function connectApi(flags: GlobalFlags, what: string): Promise<ApiClient> {
  return orFail(await tryConnectApi(flags), what);
}

/** For a command that acts on one node. A context does not pass over a node for its role. */
export async function connectAnyNode(flags: GlobalFlags, what: string): Promise<ApiClient> {
  return orFail(await tryConnectApi(flags, { needsManager: false }), what);
}

/** Returns the route's response, checked against its schema. `what` completes "Cannot …". */
export async function callRoute<Route extends TypedEndpoint>(
  api: ApiClient,
  route: Route,
  what: string,
  options?: RouteCallOptions,
): Promise<EndpointResponse<Route>> {
  return unwrapResponse(await tryCallRoute(api, route, options), what);
}

/** For a request whose response is not read, or is only printed. */
export async function callApi(api: ApiClient, request: ApiRequest, what: string): Promise<unknown> {
  return unwrapResponse(await api.call(request), what);
}

/** Prints the named objects as a JSON array, like `docker inspect`. */
export async function inspectObjects(
  noun: "node" | "network" | "secret" | "config",
  names: readonly string[],
  flags: GlobalFlags & { readonly verbose?: boolean },
): Promise<void> {
  const query = flags.verbose === true ? { verbose: "true" } : {};
  const found: unknown[] = [];
  for (const name of names) {
    const what = `inspect ${noun} ${name}`;
    const path = `/${noun}s/${encodeURIComponent(name)}`;
    found.push(await callApi(await connectApi(flags, what), { method: "GET", path, query }, what));
  }
  const map = createAddressMapper(flags);
  printJsonText(JSON.stringify(found, (key, value) => (key === "Addr" ? map(value) : value), 2));
}

export function unwrapResponse<T>(response: Result<T, ApiCallError>, what: string): T {
  if (response.ok) return response.value;
  throw toCommandError(response.error, what);
}

/** Builds the error for a failed call. It carries the HTTP status for users of the library. */
export function toCommandError(error: ApiCallError, what: string): CommandError {
  const failure = new CommandError(formatCallError(error, what));
  callErrors.set(failure, error);
  return Object.assign(failure, { status: error.status });
}

const callErrors = new WeakMap<object, ApiCallError>();

/** The API's error behind a command's error, if there is one. */
export function findCallError(error: unknown): ApiCallError | undefined {
  return callErrors.get(Object(error));
}

/** Repeats a write that the cluster planned on a state that changed before it was applied. */
export async function retryOnConflict<T>(write: (attempt: number) => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await write(attempt);
    } catch (error) {
      const isStale = findCallError(error)?.code === "version-conflict";
      if (!isStale || attempt === UPDATE_ATTEMPTS_MAX) throw error;
    }
  }
}

/** `Cannot <what>: <reason>`. An error that already has this form is passed on as it is. */
function formatCallError(error: ApiCallError, what: string): string {
  const { status, message } = error;
  if (status === 0) {
    return `Cannot ${what}: the cluster is not responding (${message})\nRun: skein status`;
  }
  const reason = simplifyErrorMessage(error);
  if (reason.startsWith("Cannot ")) return reason;
  return `Cannot ${what}: ${reason}${findRemedy(error)}`;
}

function findRemedy(error: ApiCallError): string {
  if (hasMessageCode(error, "no-leader")) return "\nRun: skein status";
  const kinds = ["service", "node", "config", "network"] as const;
  const kind = kinds.find((each) => hasMessageCode(error, `${each}-not-found`));
  if (kind !== undefined) return `\nRun: skein ${kind} ls`;
  if (!hasMessageCode(error, "service-name-taken")) return "";
  const [, taken = "NAME"] = /service (\S+) already exists$/.exec(error.message) ?? [];
  return `\nUse skein run --update, choose another --name, or run: skein service rm ${taken}`;
}

/** Converts the `key=value` arguments of `--filter` to the API's query parameter. */
export function buildFilterQuery(args: readonly string[], what: string): Record<string, string> {
  const filters: Record<string, Record<string, boolean>> = {};
  for (const arg of args) {
    const at = arg.indexOf("=");
    if (at < 1) throw new CommandError(`Cannot ${what}: invalid filter ${arg}, expected key=value`);
    const key = arg.slice(0, at);
    filters[key] = { ...filters[key], [arg.slice(at + 1)]: true };
  }
  return args.length === 0 ? {} : { filters: JSON.stringify(filters) };
}

/**
 * Lists the tasks that match the `key=value` filters in `args`, without their specs and networks.
 */
export function listTasks(
  api: ApiClient,
  args: readonly string[],
  what: string,
): Promise<readonly ApiTask[]> {
  return callRoute(api, "GET /tasks", what, {
    query: { ...buildFilterQuery(args, what), brief: "1" },
  });
}

export interface SpecUpdate<Kind extends "services" | "nodes"> {
  readonly api: ApiClient;
  readonly kind: Kind;
  readonly name: string;
  readonly what: string;
  /** Builds the new spec from the current object. */
  readonly edit: (found: Kind extends "nodes" ? ApiNode : ApiService) => unknown;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Reads, edits and writes a spec. Retries after a concurrent change. `version` is the one read. */
export async function updateSpec<Kind extends "services" | "nodes">(
  update: SpecUpdate<Kind>,
): Promise<{
  readonly id: string;
  readonly version: number;
  readonly warnings: readonly string[];
}> {
  const { api, what } = update;
  const kind: "services" | "nodes" = update.kind;
  for (let attempt = 1; ; attempt += 1) {
    const found = await callRoute(api, `GET /${kind}/{id}`, what, {
      id: update.name,
      isExact: true,
    });
    const version = found.Version.Index;
    const response = await tryCallRoute(api, `POST /${kind}/{id}/update`, {
      id: found.ID,
      query: { version: String(version), ...update.query },
      headers: update.headers ?? {},
      body: update.edit(found as Parameters<typeof update.edit>[0]),
    });
    if (response.ok) return { id: found.ID, version, warnings: response.value?.Warnings ?? [] };
    const stale = hasMessageCode(response.error, "version-conflict");
    if (!stale || attempt === UPDATE_ATTEMPTS_MAX) throw toCommandError(response.error, what);
  }
}

export function getServiceName(service: ApiService): string {
  return service.Spec.Name ?? "";
}

/** As in Docker, a task is named by its slot, or in a global service by its node. */
export function getTaskSlot({ Slot = 0, JobIteration, NodeID = "" }: ApiTask): string {
  return Slot !== 0 || JobIteration !== undefined ? String(Slot) : NodeID;
}

export function isLeaderNode(node: ApiNode): boolean {
  return node.ManagerStatus?.Leader === true;
}

/** Lists nodes, services or tasks as they were at `time`. */
export function listAtTime<List extends "nodes" | "services" | "tasks">(
  api: ApiClient,
  { list, time }: { readonly list: List; readonly time: number },
  what: string,
): Promise<EndpointResponse<`GET /skein/v1/at/${List}`>> {
  return callRoute(api, `GET /skein/v1/at/${list}`, what, { query: { time: String(time) } });
}
