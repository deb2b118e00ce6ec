/** Finds the proxies in a build's arguments. Only the user who starts the build sets those. */
import { getUrlEndpoint } from "@skein/common/system/outbound/proxy";
import { isProxyBuildArg } from "./stage-order.ts";

export interface ProxyEndpoint {
  readonly host: string;
  readonly port: number;
}

const SOCKS_PORT = 1080;

/** Without duplicates. A value that is no URL is left out: the step's programs report it. */
export function listProxyEndpoints(args: Readonly<Record<string, string>>): ProxyEndpoint[] {
  const endpoints = Object.entries(args)
    .filter(([name]) => isProxyBuildArg(name) && name.toLowerCase() !== "no_proxy")
    .flatMap(([, value]) => parseProxy(value.trim()) ?? []);
  return [...new Map(endpoints.map((one) => [`${one.host} ${one.port}`, one])).values()];
}

function parseProxy(value: string): ProxyEndpoint | undefined {
  const text = value.includes("://") ? value : `http://${value}`;
  if (!URL.canParse(text)) return undefined;
  const url = new URL(text);
  const { host, port } = getUrlEndpoint(url);
  if (host === "" || port === 0) return undefined;
  const isDefaultSocks = url.protocol.startsWith("socks") && url.port === "";
  return { host: host.toLowerCase(), port: isDefaultSocks ? SOCKS_PORT : port };
}
