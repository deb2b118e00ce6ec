/** Chooses the proxy for a URL from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. */
import { BlockList, isIP } from "node:net";
import { unescape as decodePercents } from "node:querystring";

/** A failure of the proxy or its setting. The message has neither a login nor the request's URL. */
export class ProxyError extends Error {
  /** That of the failed connection to the proxy, or else `EPROXY`. */
  readonly code: string;

  constructor(message: string, code = "EPROXY") {
    super(message);
    this.code = code;
  }
}

export interface HttpProxy {
  /** Without the login. */
  readonly url: URL;
  /** The variable that names the proxy. */
  readonly variable: string;
  readonly headers: { readonly "proxy-authorization"?: string };
}

type Environment = Readonly<Record<string, string | undefined>>;

const LOOPBACK = "localhost,127.0.0.0/8,::1";

/** Throws a `ProxyError` if the URL needs a proxy and its variable is invalid. */
export function selectProxy(target: URL, env: Environment): HttpProxy | undefined {
  const { variable, value } = readVariable(env, `${target.protocol.slice(0, -1)}_proxy`);
  if (value === "") return undefined;
  const exceptions = `${LOOPBACK},${readVariable(env, "no_proxy").value}`.toLowerCase();
  if (exceptions.split(/[\s,]+/).some((entry) => matchesEntry(target, entry))) return undefined;
  const text = value.includes("://") ? value : `http://${value}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  // A "/", "?" or "#" in a password ends the host early, and errors would show a part of the login.
  if (url === undefined || `${url.pathname}${url.search}${url.hash}`.includes("@")) {
    const remedy = "use http://USER:PASSWORD@HOST:PORT, and percent-encode the login";
    throw new ProxyError(`${variable} is not a valid URL: ${remedy}`);
  }
  if (url.protocol !== "http:" && url.protocol !== "https:") {
    const remedy = "use an http:// or https:// proxy, or add the host to NO_PROXY";
    throw new ProxyError(`${variable} names an unsupported kind of proxy: ${remedy}`);
  }
  const login = toBasicAuthorization(url);
  const headers = login === undefined ? {} : { "proxy-authorization": login };
  return { url: new URL(url.origin), variable, headers };
}

/** The part of an environment that `selectProxy` reads, for a child process that sends requests. */
export function pickProxyVariables(env: Environment): Environment {
  const pattern = /^(?:https?|no)_proxy$/i;
  return Object.fromEntries(Object.entries(env).filter(([name]) => pattern.test(name)));
}

/** The header's value for the login in a URL. */
export function toBasicAuthorization({ username, password }: URL): string | undefined {
  if (username === "" && password === "") return undefined;
  return `Basic ${Buffer.from(decodePercents(`${username}:${password}`)).toString("base64")}`;
}

/** The host of a URL, without the brackets of an IPv6 address, and its port. */
export function getUrlEndpoint({ hostname, port, protocol }: URL): { host: string; port: number } {
  const host = hostname.replace(/^\[|\]$/g, "");
  return { host, port: Number(port || (protocol === "https:" ? 443 : 80)) };
}

/** The name in lower case wins, as in curl. */
function readVariable(env: Environment, name: string): { variable: string; value: string } {
  const variable = env[name]?.trim() ? name : name.toUpperCase();
  return { variable, value: env[variable]?.trim() ?? "" };
}

/** Names are not resolved: an address or a range matches only a URL that has an address. */
function matchesEntry(target: URL, entry: string): boolean {
  if (entry === "*") return true;
  const { host, port } = getUrlEndpoint(target);
  const [, name = entry, entryPort] =
    /^\[(.+)\](?::(\d+))?$/.exec(entry) ?? /^([^:]+):(\d+)$/.exec(entry) ?? [];
  if (entryPort !== undefined && Number(entryPort) !== port) return false;
  if (isIP(host) !== 0) return isInRange(host, name);
  const domain = name.replace(/^\*?\.|\.$/g, "");
  return domain !== "" && `.${host.replace(/\.$/, "")}`.endsWith(`.${domain}`);
}

function isInRange(address: string, range: string): boolean {
  const [, base = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? [];
  const [family, bitsMax] =
    isIP(address) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  if (isIP(base) !== isIP(address) || Number(bits) > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(base, Number(bits ?? bitsMax), family);
  return list.check(address, family);
}
