/**
 * Asks a host for a challenge before the authority does. A failure here costs no rate limit.
 * Each request names its address, so it takes the direct path, and never a proxy.
 */
import { randomBytes } from "node:crypto";
import { lookup } from "node:dns/promises";
import { BlockList, isIPv6 } from "node:net";
import { ACME_CHALLENGE_PATH, HTTP_PORT, HTTPS_PORT } from "@skein/common/model/domain";
import { fetchText, type TextResponse } from "@skein/common/system/outbound/client";
import type { HostCheck } from "../protocol.ts";

const REQUEST_TIMEOUT_MS = 5000;
/** Bounds the requests to one address, with all redirects. */
const CHECK_TIMEOUT_MS = 15_000;
/** Addresses of one host that are checked. */
const CHECKED_ADDRESSES_MAX = 16;
/** Let's Encrypt follows this many redirects, with these statuses, and accepts any certificate. */
const REDIRECTS_MAX = 10;
const REDIRECT_STATUSES = [301, 302, 307, 308];
/** Loopback, link-local, private and shared addresses. */
const INTERNAL_RANGES =
  "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16 " +
  "::/127 fc00::/7 fe80::/10";

export interface HostCheckDeps {
  resolve(host: string): Promise<readonly string[]>;
  readonly fetchText: typeof fetchText;
}

const SYSTEM: HostCheckDeps = {
  resolve: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  fetchText,
};

/** The authority may pick any address, so one wrong response fails the check. */
export async function checkHost(
  host: string,
  thumbprint: string,
  deps = SYSTEM,
): Promise<HostCheck> {
  let addresses: readonly string[];
  try {
    addresses = [...new Set(await deps.resolve(host))].toSorted();
  } catch (error) {
    const code = String(Reflect.get(Object(error), "code"));
    const reason =
      code === "ENOTFOUND" ? "it has no DNS record" : `its DNS lookup failed (${code})`;
    return { verdict: "no-address", reason };
  }
  const checks = await Promise.all(
    addresses.slice(0, CHECKED_ADDRESSES_MAX).map((at) => checkAddress(host, at, thumbprint, deps)),
  );
  const find = (wanted: string) => checks.find(({ verdict }) => verdict === wanted);
  return find("wrong") ?? find("ok") ?? { verdict: "unreachable", reason: addresses.join(", ") };
}

/** A reason is stored when it changes, so it has no token and nothing of the body. */
async function checkAddress(
  host: string,
  address: string,
  thumbprint: string,
  deps: HostCheckDeps,
): Promise<HostCheck> {
  const token = randomBytes(16).toString("base64url");
  const signal = AbortSignal.timeout(CHECK_TIMEOUT_MS);
  const get = async (url: URL): Promise<TextResponse | undefined> => {
    const name = url.hostname.replaceAll(/[[\]]/g, "");
    const found = name === host ? [address] : await deps.resolve(name).catch(() => []);
    // A stranger's server must not be able to send the leader into the cluster's own network.
    const allowed = found.filter((each) => isInternal(address) || !isInternal(each));
    for (const at of allowed.slice(0, CHECKED_ADDRESSES_MAX)) {
      const options = { address: at, insecure: true, timeoutMs: REQUEST_TIMEOUT_MS, signal };
      const response = await deps.fetchText(url, options).catch(() => undefined);
      if (response !== undefined) return response;
    }
    return undefined;
  };
  let url = new URL(`http://${host}${ACME_CHALLENGE_PATH}${token}`);
  for (let redirects = 0; ; redirects += 1) {
    const response = await get(url);
    const wrong = (what: string): HostCheck => {
      const way = redirects === 0 ? "" : ` and redirects to ${url.protocol}//${url.host}`;
      return { verdict: "wrong", reason: `it resolves to ${address}${way}, ${what}` };
    };
    if (response === undefined) {
      if (redirects === 0) return { verdict: "unreachable", reason: address };
      return wrong("which the leader cannot reach");
    }
    const { status, headers, text } = response;
    if (status === 200 && text.trimEnd() === `${token}.${thumbprint}`) return { verdict: "ok" };
    const port = redirects === 0 ? ` on port ${HTTP_PORT}` : "";
    if (status === 200) return wrong(`where another server answers${port}`);
    const { location = "" } = headers;
    if (
      !REDIRECT_STATUSES.includes(status) ||
      location === "" ||
      !URL.canParse(location, url.href)
    ) {
      return wrong(`where the challenge gets status ${status}${port}`);
    }
    if (redirects === REDIRECTS_MAX) return wrong(`with more than ${REDIRECTS_MAX} redirects`);
    const next = new URL(location, url);
    if (!isFollowed(next)) {
      const ports = `ports ${HTTP_PORT} and ${HTTPS_PORT}`;
      return wrong(`which redirects to ${next.protocol}//${next.host}, outside HTTP on ${ports}`);
    }
    url = next;
  }
}

function isFollowed({ protocol, port }: URL): boolean {
  return /^https?:$/.test(protocol) && [0, HTTP_PORT, HTTPS_PORT].includes(Number(port));
}

function isInternal(address: string): boolean {
  const family = (text: string) => (isIPv6(text) ? "ipv6" : "ipv4");
  const ranges = new BlockList();
  for (const range of INTERNAL_RANGES.split(" ")) {
    const [network = "", bits] = range.split("/");
    ranges.addSubnet(network, Number(bits), family(network));
  }
  return ranges.check(address, family(address));
}
