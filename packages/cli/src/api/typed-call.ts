/** Calls a route of the API and checks the response against the route's type. */
import type { EndpointResponse, TypedEndpoint } from "@skein/common/api/responses";
import { RESPONSE_SCHEMAS } from "@skein/common/api/responses";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import type { ApiCallError, ApiClient, ApiRequest } from "./client.ts";

export interface RouteCallOptions extends Omit<ApiRequest, "method" | "path"> {
  /** Fills the `{id}` or `{name}` of the route. */
  readonly id?: string;
}

const BAD_GATEWAY = 502;

export async function tryCallRoute<Route extends TypedEndpoint>(
  api: ApiClient,
  route: Route,
  { id = "", ...options }: RouteCallOptions = {},
): Promise<Result<EndpointResponse<Route>, ApiCallError>> {
  const [method, pattern] = route.split(" ") as [ApiRequest["method"], string];
  const path = pattern.replace(/\{\w+\}/, encodeURIComponent(id));
  return checkResponse(route, await api.call({ ...options, method, path }));
}

/** Returns the response unchanged, so that `inspect` and `--json` keep its keys and their order. */
export function checkResponse<Route extends TypedEndpoint>(
  route: Route,
  response: Result<unknown, ApiCallError>,
): Result<EndpointResponse<Route>, ApiCallError> {
  if (!response.ok) return response;
  const decoded = decodeWith(RESPONSE_SCHEMAS[route], response.value);
  if (decoded.ok) return ok(response.value as EndpointResponse<Route>);
  // The message omits the received value, which may be a whole page of text or a secret key.
  const reason = decoded.error.reason.replace(/ but received .*/s, "").replace("Invalid key: ", "");
  const remedy = "Check that the client and the cluster have the same version.";
  const message = `unexpected response to ${route} (${reason})\n${remedy}`;
  return fail({ status: BAD_GATEWAY, message });
}
