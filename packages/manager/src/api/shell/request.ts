/** A parsed HTTP request: its route, parameters and body. */

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { type ListFilters, parseFilters } from "@skein/common/api/filters";
import { withExactForceUpdate } from "@skein/common/api/force-update";
import { parseGoJson } from "@skein/common/api/go-json";
import type { RouteMatch } from "@skein/common/api/match-route";
import { type RequestId, requestId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { readBody } from "@skein/common/system/http/http-server";
import { REQUEST_ID_HEADER } from "@skein/common/system/http/reply";
import { BODY_BYTES_MAX } from "../../limits.ts";
import { undoForceUpdateRounding } from "../engine/force-update.ts";
import { restoreMountFields } from "../engine/service-mounts.ts";
import type { ApiAdmissionBudget } from "./budget.ts";

/**
 * Body of `configs/create`: Docker's largest config (1000 KiB) as base64, with its name and labels.
 */
const CONFIG_BODY_BYTES_MAX = 1536 * 1024;
/** Bytes of an oversized body that are read and discarded, so the client sees the error. */
const DISCARD_BYTES_MAX = 64 * 1024 * 1024;
/** Body of a stack deployment, including its configs and secrets in base64. */
const STACK_BODY_BYTES_MAX = 16 * 1024 * 1024;

export interface ApiRequest extends RouteMatch {
  readonly method: string;
  /** Path and query as received. Forwarding uses this text. */
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly query: URLSearchParams;
  readonly body: Buffer;
  readonly requestId: RequestId;
  /** The budget that all requests to this manager share. */
  readonly budget: ApiAdmissionBudget;
}

export function isReadRequest({ method }: { readonly method?: string | undefined }): boolean {
  return method === "GET" || method === "HEAD";
}

/** Returns the parameter's first value, like Go's `r.FormValue`. An empty value stays "". */
export function getParameter(request: ApiRequest, name: string): string | undefined {
  return request.query.get(name) ?? undefined;
}

export function readFilters(request: ApiRequest, known: readonly string[]): Checked<ListFilters> {
  return parseFilters(getParameter(request, "filters"), known);
}

/** The name of the request's object, for the audit trail. Prefers the body's `Name` to an id. */
export function getObjectName({ body, subject, query }: ApiRequest): string {
  const otherwise = subject === "" ? (query.get("name") ?? "") : subject;
  if (body.length === 0) return otherwise;
  const parsed = parsedBody(body);
  const name: unknown = parsed.ok ? Reflect.get(Object(parsed.value), "Name") : undefined;
  return typeof name === "string" && name !== "" ? name : otherwise;
}

/** Lets the audit trail and the handler share one parse. Weak, since a body may hold a secret. */
const PARSED = new WeakMap<Buffer, ReturnType<typeof parseGoJson>>();

function parsedBody(body: Buffer): ReturnType<typeof parseGoJson> {
  const known = PARSED.get(body);
  if (known !== undefined) return known;
  const parsed = parseGoJson(body.toString("utf8"));
  PARSED.set(body, parsed);
  return parsed;
}

/** Parses the JSON body. Errors use Go's wording. */
export function jsonBody(request: ApiRequest): Checked<unknown> {
  const type = request.headers["content-type"] ?? "";
  if (!/^application\/json\s*(;|$)/i.test(type)) {
    return badRequest(`unsupported Content-Type header (${type}): must be 'application/json'`);
  }
  if (request.body.length === 0) return badRequest("got EOF while reading request body");
  const parsed = parsedBody(request.body);
  return parsed.ok ? parsed : badRequest(parsed.error);
}

/** Restores what a client or the parser lost of a service spec. `current` is being updated. */
export function restoreExactSpec(request: ApiRequest, parsed: unknown, current?: Service): unknown {
  const { body, headers } = request;
  if (current !== undefined) restoreMountFields(parsed, current.spec, request.apiVersion);
  return withExactForceUpdate(parsed, body.toString("utf8"), (sent) =>
    current === undefined
      ? sent
      : undoForceUpdateRounding(sent, current.spec.task, headers["user-agent"]),
  );
}

/** Body limits of the routes that carry file contents. */
const BODY_BOUNDS: Readonly<Partial<Record<string, number>>> = {
  "config-create": CONFIG_BODY_BYTES_MAX,
  "stack-deploy": STACK_BODY_BYTES_MAX,
};

/** Reads the body up to its limit. A larger body is rejected and discarded. */
export async function readApiBody(
  incoming: IncomingMessage,
  match: RouteMatch,
): Promise<Checked<Buffer>> {
  const bound = BODY_BOUNDS[match.route.name] ?? BODY_BYTES_MAX;
  const body = await readBody(incoming, bound);
  if (body.ok) return body;
  discardBody(incoming);
  return apiError(body.error.status, body.error.code, body.error.message);
}

/**
 * Drains an unwanted body. If the connection closed while the client was still writing, the client
 * would show "broken pipe" instead of the response.
 */
export function discardBody(incoming: IncomingMessage): void {
  let bytes = 0;
  incoming.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > DISCARD_BYTES_MAX) incoming.destroy();
  });
  incoming.resume();
}

/** Returns the client's idempotency key, else the id from a forwarding manager, else a new id. */
export function readRequestId(
  headers: IncomingHttpHeaders,
  newId: () => string,
): Checked<RequestId> {
  const given = headers["idempotency-key"] ?? headers[REQUEST_ID_HEADER];
  if (given === undefined) return ok(requestId(newId()));
  if (typeof given === "string" && /^[\w.:-]{1,64}$/.test(given)) return ok(requestId(given));
  return badRequest(
    "invalid Idempotency-Key: 1 to 64 letters, digits and any of . _ : - are allowed",
  );
}
