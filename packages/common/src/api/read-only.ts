/**
 * What a read-only client may do. A route without a rule in shown/responses.ts is denied, so a new
 * route is closed until it is added.
 */
import { fail, ok, type Result } from "../result.ts";
import { LOG_MASKED_PARAMETER, LOG_ORIGIN_PARAMETER } from "./log-frame.ts";
import { matchRoute } from "./match-route.ts";
import { isTruthyParameter } from "./query.ts";
import { findResponseRule, type ResponseRule } from "./shown/responses.ts";

export interface ReadOnlyRequest {
  /** The URL to serve in place of the client's. */
  readonly url: string;
  readonly rule: ResponseRule;
}

/** A name or id that no node can take for another path or for a query. */
const PLAIN_SUBJECT = /^(?:[\w@:+-][\w@:+. -]*(?:\/|$))*$/;

/** Returns the request to serve, or why it is denied. */
export function authorizeReadOnly(method: string, url: string): Result<ReadOnlyRequest, string> {
  const at = url.indexOf("?");
  const path = at < 0 ? url : url.slice(0, at);
  const match = matchRoute(method, path);
  if (!match.ok) return fail(match.error.message);
  const { route, subject } = match.value;
  const endpoint = `${route.method} ${route.path}`;
  const isOneSegment = route.path.includes("{name}") || !subject.includes("/");
  const rule = findResponseRule(endpoint);
  if (rule === undefined || !isOneSegment || !PLAIN_SUBJECT.test(subject)) {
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
  return ok({ url: query.size === 0 ? path : `${path}?${query}`, rule });
}
