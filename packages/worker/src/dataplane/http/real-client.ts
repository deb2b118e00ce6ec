/**
 * Finds the client of a request that came through trusted proxies.
 *
 * Invariant:
 * F1. Each proxy appends the address that it got the request from. An entry is believed only if all
 *     addresses to its right are trusted, so nothing that a client writes is believed.
 */
import { formatIpAddress, parseIpAddress } from "@skein/common/ip-ranges";
import type { ContainerClient } from "../cluster-clients.ts";
import type { ProxyAddress } from "../proxy-header.ts";
import type { RequestHead } from "./http-head.ts";

/** Trusted proxies in a row that are followed. */
const PROXY_HOPS_MAX = 16;

export interface RequestOrigin {
  /** The port is 0 if a proxy has named the client without one. */
  readonly client: ProxyAddress;
  /** The client used TLS, to this node or to a trusted proxy. */
  readonly isHttps: boolean;
  /** `client` is only a proxy or relay, which has not named its own client. */
  readonly isClientUnknown?: boolean;
  readonly container?: ContainerClient;
}

/**
 * `direct` describes the other end of the connection, or with `isNamed` the client in its PROXY
 * header. A connection that Skein does not read has no `head`.
 */
export function findRequestOrigin(
  isTrusted: (address: string) => boolean,
  direct: RequestOrigin,
  head: RequestHead | undefined,
  isNamed: boolean,
): RequestOrigin {
  let { client } = direct;
  if (!isTrusted(client.address)) return direct;
  let isClientUnknown = !isNamed;
  if (head === undefined) return { client, isHttps: direct.isHttps, isClientUnknown };

  let proxies = 1;
  for (const entry of listEntries(head, "x-forwarded-for").toReversed()) {
    const [, bracketed, ipv4, port = "0"] = WITH_PORT.exec(entry) ?? [];
    const address = parseIpAddress(bracketed ?? ipv4 ?? entry);
    isClientUnknown = address === undefined;
    if (address === undefined) break;
    client = { address: formatIpAddress(address), port: Number(port) % 65_536 };
    if (!isTrusted(client.address)) break; // F1
    proxies += 1;
  }
  const schemes = listEntries(head, "x-forwarded-proto");
  const scheme = schemes.at(-proxies) ?? schemes[0];
  // A balancer behind Cloudflare replaces X-Forwarded-Proto. A single proxy may be any other, which
  // passes on a client's CF-Visitor.
  if ((proxies > 1 || scheme === undefined) && isCloudflareHttps(head)) {
    return { client, isHttps: true, isClientUnknown };
  }
  const isHttps = scheme === undefined ? direct.isHttps : isSecureScheme(scheme);
  return { client, isHttps, isClientUnknown };
}
const WITH_PORT = /^(?:\[(.*)\]|([\d.]+))(?::(\d{1,5}))?$/;

/** The advice for a redirect to HTTPS, if the request claims to have used it already. */
export function adviseOnRedirect(
  head: RequestHead,
  { client }: RequestOrigin,
): { readonly advice?: { readonly cause: string; readonly remedy: string } } {
  const schemes = listEntries(head, "x-forwarded-proto");
  if (!schemes.some(isSecureScheme) && !isCloudflareHttps(head)) return {};
  const cause = "possible redirect loop: an untrusted address says that it received HTTPS";
  const remedy = `If ${client.address} is your proxy, see: skein swarm update --trusted-proxies`;
  return { advice: { cause, remedy } };
}

/** The last entries of a list, which may be spread over several fields. */
function listEntries({ fields }: RequestHead, name: string): readonly string[] {
  const values = fields.list.filter(({ lower }) => lower === name).map(({ value }) => value);
  const entries = values.join().split(",").slice(-PROXY_HOPS_MAX);
  return values.length === 0 ? [] : entries.map((entry) => entry.trim());
}

function isSecureScheme(scheme: string): boolean {
  return /^(?:https|wss)$/i.test(scheme);
}

function isCloudflareHttps(head: RequestHead): boolean {
  return listEntries(head, "cf-visitor").some((entry) => /"scheme" *: *"https"/.test(entry));
}
