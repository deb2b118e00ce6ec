/**
 * What a read-only client may do. Everything that is not listed here is denied, so a new route is
 * closed until it is added.
 */
import { fail, ok, type Result } from "../result.ts";
import { LOG_MASKED_PARAMETER, LOG_ORIGIN_PARAMETER } from "./log-frame.ts";
import { matchRoute } from "./match-route.ts";
import { isTruthyParameter } from "./query.ts";
import type { Endpoint } from "./routes.ts";

/**
 * Reads that are missing on purpose:
 * - secrets, the unlock key, registry settings and recordings;
 * - a stack's Compose files and an image's history, which hold values of variables;
 * - the files of containers, volumes, images and bundles;
 * - `top`, because `ps` can print the environment.
 */
export const READ_ONLY_ENDPOINTS: ReadonlySet<string> = new Set<Endpoint>([
  "GET /_ping",
  "HEAD /_ping",
  "GET /version",
  "GET /info",
  "GET /metrics",
  "GET /events",
  "GET /system/df",
  "GET /swarm",
  "GET /nodes",
  "GET /nodes/{id}",
  "GET /services",
  "GET /services/{id}",
  "GET /services/{id}/logs",
  "GET /tasks",
  "GET /tasks/{id}",
  "GET /tasks/{id}/logs",
  "GET /configs",
  "GET /configs/{id}",
  "GET /networks",
  "GET /networks/{id}",
  "GET /containers/json",
  "GET /containers/{id}/json",
  "GET /containers/{id}/logs",
  "GET /containers/{id}/stats",
  "GET /images/json",
  "GET /images/{name}/json",
  "GET /volumes",
  "GET /volumes/{name}",
  "GET /plugins",
  "GET /skein/v1/status",
  "GET /skein/v1/live",
  "GET /skein/v1/gossip",
  "GET /skein/v1/traffic",
  "GET /skein/v1/audit",
  "GET /skein/v1/machines/{id}",
  "GET /skein/v1/explain/{name}",
  "GET /skein/v1/history/{id}",
  "GET /skein/v1/services/{id}/deleted-tasks",
  "GET /skein/v1/logs",
  "GET /skein/v1/timeline",
  "GET /skein/v1/at/{id}",
  "GET /skein/v1/nodes/{id}/drain",
  "GET /skein/v1/volumes",
  "GET /skein/v1/volume-sets",
  "GET /skein/v1/volumes/{id}/history",
  "GET /skein/v1/clients",
  "GET /skein/v1/alerts",
  "GET /skein/v1/clock",
  "GET /skein/v1/stacks",
  "GET /skein/v1/bundles",
  "GET /skein/v1/images",
  "GET /skein/v1/networks/audit",
]);

/** A name or id that no node can take for another path or for a query. */
const PLAIN_SUBJECT = /^(?:[\w@:+-][\w@:+. -]*(?:\/|$))*$/;

/** Returns the URL to serve in place of `url`, or why the request is denied. */
export function authorizeReadOnly(method: string, url: string): Result<string, string> {
  const at = url.indexOf("?");
  const path = at < 0 ? url : url.slice(0, at);
  const match = matchRoute(method, path);
  if (!match.ok) return fail(match.error.message);
  const { route, subject } = match.value;
  const endpoint = `${route.method} ${route.path}`;
  const isOneSegment = route.path.includes("{name}") || !subject.includes("/");
  if (!READ_ONLY_ENDPOINTS.has(endpoint) || !isOneSegment || !PLAIN_SUBJECT.test(subject)) {
    const remedy = "Use a context that was created without --read-only.";
    return fail(`the client certificate is read-only, and does not allow ${endpoint}\n${remedy}`);
  }
  const query = new URLSearchParams(at < 0 ? "" : url.slice(at + 1));
  // The details of a log line can hold values of variables (`--log-opt env`). A manager that does
  // not know the replacement sends no details at all.
  if (isTruthyParameter(query.get("details") ?? undefined)) query.set(LOG_ORIGIN_PARAMETER, "1");
  query.delete("details");
  // A mask would confirm a guess that the client has made the program log. It gets no line instead.
  if (query.has(LOG_MASKED_PARAMETER)) query.set("tail", "0");
  query.delete(LOG_MASKED_PARAMETER);
  // A machine's checks start processes and create network interfaces.
  query.delete("check");
  return ok(query.size === 0 ? path : `${path}?${query}`);
}
