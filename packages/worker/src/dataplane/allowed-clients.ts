/** Decides whether a service's allow list admits a client. An unknown client is refused. */
import { type IpRange, isInIpRanges, parseIpAddress } from "@skein/common/ip-ranges";
import { toIpRanges } from "@skein/common/model/allow-list";
import type { HttpOptions } from "@skein/common/model/http-labels";
import { admitsContainer, type ContainerClient } from "./cluster-clients.ts";
import { buildErrorResponse, type OwnResponse } from "./http/http-rewrite.ts";
import { isOnPaths } from "./http/path-guard.ts";
import type { RequestOrigin } from "./http/real-client.ts";

/** Each list is parsed once for each table. */
const parsed = new WeakMap<readonly string[], readonly IpRange[]>();

/** These name neither the list nor the client, whose address would make each a new log line. */
const NOT_LISTED: OwnResponse = {
  ...buildErrorResponse(
    403,
    "the client's address is not allowed",
    "The service label skein.lb.allow sets the addresses, and the access log shows this one.",
  ),
  refused: "address-not-allowed",
};
const UNKNOWN: OwnResponse = {
  ...buildErrorResponse(
    403,
    "a proxy in front has not named the client's address",
    "The service label skein.lb.allow needs X-Forwarded-For or the PROXY protocol from it.",
  ),
  refused: "address-unknown",
};

/** Undefined if the client may pass. A connection that Skein does not read has no `target`. */
export function findAddressRefusal(
  http: HttpOptions | undefined,
  { client, isClientUnknown, container }: RequestOrigin,
  target: string | undefined,
): OwnResponse | undefined {
  if (http?.allow === undefined) return undefined;
  if (target !== undefined && !isOnPaths(http.allowPaths, target)) return undefined;
  if (isClientUnknown) return UNKNOWN;

  const ranges = parsed.get(http.allow) ?? toIpRanges(http.allow);
  parsed.set(http.allow, ranges);
  if (container !== undefined) {
    return admitsContainer(ranges, client.address, container) ? undefined : refuse(container);
  }
  return isInIpRanges(ranges, parseIpAddress(client.address)) ? undefined : NOT_LISTED;
}

/** The access log shows a container's own address, which changes. So this names one that stays. */
function refuse({ dialled }: ContainerClient): OwnResponse {
  const cause = "a client on this node needs the node's exact address in the allow list";
  const remedy =
    dialled === undefined
      ? "Call that address without a proxy, and add it to the service label skein.lb.allow."
      : `Add ${dialled} to the service label skein.lb.allow.`;
  return { refused: "node-not-listed", ...buildErrorResponse(403, cause, remedy) };
}
