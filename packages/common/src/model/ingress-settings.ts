/** The cluster's settings for a CDN or load balancer in front. They are labels of its spec. */
import * as v from "valibot";
import { parseDuration } from "../duration.ts";
import { parseIpRange } from "../ip-ranges.ts";
import { fail, ok, type Result } from "../result.ts";
import { count, type Decoded, shortText, strings } from "../schema.ts";

/** In a node's `namespaces`: it applies these settings. An earlier release ignores them. */
export const INGRESS_SETTINGS_CAPABILITY = "ingress-settings";

/** The rest of each label is the name of its flag of `swarm update`. */
export const INGRESS_SETTING_PREFIX = "skein.ingress.";

/** Each request from a proxy is compared with all entries. */
const TRUSTED_PROXIES_MAX = 500;
/** `swarm leave` waits 30 s for this and for the tasks to stop. */
const SHUTDOWN_DELAY_MS_MAX = 20_000;
const IDLE_TIMEOUT_MS_MAX = 24 * 3_600_000;
const PROXY_PROTOCOL_PORTS_MAX = 100;

export const ingressSettingsSchema = v.object({
  /** Addresses and prefixes. */
  trustedProxies: v.exactOptional(strings),
  /** The ports on which trusted proxies send a PROXY header. Empty means all. */
  proxyProtocolPorts: v.exactOptional(v.array(count)),
  healthPath: v.exactOptional(shortText),
  shutdownDelayMs: v.exactOptional(count),
  idleTimeoutMs: v.exactOptional(count),
  hasDetailedErrors: v.exactOptional(v.boolean()),
  /** Not a label. The leader sets it for a drained node, if there is a health path. */
  isDrained: v.exactOptional(v.literal(true)),
});
export type IngressSettings = Decoded<typeof ingressSettingsSchema>;

type Labels = Readonly<Record<string, string>>;
type Parsed = Result<IngressSettings, string>;

const PARSERS: ReadonlyMap<string, (value: string) => Parsed> = new Map([
  ["trusted-proxies", parseTrustedProxies],
  ["proxy-protocol", parseProxyProtocolPorts],
  ["health-path", parseHealthPath],
  ["shutdown-delay", parseShutdownDelay],
  ["idle-timeout", parseIdleTimeout],
  ["error-pages", parseErrorPages],
]);

/** Skips invalid labels, which a manager of an earlier release stores like any other. */
export function readIngressSettings(labels: Labels = {}): IngressSettings | undefined {
  const valid = parseLabels(labels).flatMap((parsed) => (parsed.ok ? [parsed.value] : []));
  return valid.length === 0 ? undefined : valid.reduce((all, one) => ({ ...all, ...one }));
}

/** Returns what is wrong with these settings among a cluster's labels, if anything. */
export function validateIngressSettings(labels: Labels): string | undefined {
  for (const parsed of parseLabels(labels)) if (!parsed.ok) return parsed.error;
  const { proxyProtocolPorts, trustedProxies } = readIngressSettings(labels) ?? {};
  if (proxyProtocolPorts === undefined || trustedProxies !== undefined) return undefined;
  return "--proxy-protocol needs --trusted-proxies: only those addresses may send the header";
}

/** Whether trusted proxies send a PROXY header to this port, if it is in ingress mode. */
export function expectsProxyHeader(settings: IngressSettings | undefined, port: number): boolean {
  const ports = settings?.proxyProtocolPorts;
  return ports !== undefined && (ports.length === 0 || ports.includes(port));
}

/** Splits at commas and white space. A list from a file may have comments. */
export function splitSettingList(text: string): readonly string[] {
  const entries = text.replaceAll(/#.*/g, "").split(/[\s,]+/);
  return [...new Set(entries.filter((entry) => entry !== ""))];
}

/** An empty value means unset. */
function parseLabels(labels: Labels): readonly Parsed[] {
  return Object.entries(labels).flatMap(([label, value]) => {
    if (!label.startsWith(INGRESS_SETTING_PREFIX) || value === "") return [];
    const name = label.slice(INGRESS_SETTING_PREFIX.length);
    const parsed = PARSERS.get(name)?.(value);
    if (parsed !== undefined)
      return parsed.ok ? parsed : fail(`invalid --${name}: ${parsed.error}`);
    return fail(`unknown label ${label}: it must end in one of ${[...PARSERS.keys()].join(", ")}`);
  });
}

function parseTrustedProxies(value: string): Parsed {
  const trustedProxies = [...splitSettingList(value)];
  if (trustedProxies.length === 0 || trustedProxies.length > TRUSTED_PROXIES_MAX) {
    return fail(`expected 1 to ${TRUSTED_PROXIES_MAX} entries, got ${trustedProxies.length}`);
  }
  for (const entry of trustedProxies) {
    if (parseIpRange(entry) === undefined) {
      return fail(`${JSON.stringify(entry.slice(0, 60))} is not an IP address or a CIDR prefix`);
    }
    if (/\/0+$/.test(entry)) {
      return fail(`${entry} would let every client forge its address: list only your proxies`);
    }
  }
  return ok({ trustedProxies });
}

function parseProxyProtocolPorts(value: string): Parsed {
  if (value === "all") return ok({ proxyProtocolPorts: [] });
  const ports = splitSettingList(value).map((entry) => (/^\d+$/.test(entry) ? Number(entry) : 0));
  const isValid = ports.length > 0 && ports.every((port) => port > 0 && port < 65_536);
  if (isValid && ports.length <= PROXY_PROTOCOL_PORTS_MAX) return ok({ proxyProtocolPorts: ports });
  return fail(`it must be all, or up to ${PROXY_PROTOCOL_PORTS_MAX} ports, such as 80,443`);
}

function parseHealthPath(healthPath: string): Parsed {
  if (!/^\/[\w.~/-]{1,200}$/.test(healthPath)) {
    return fail("it must be a path of letters, digits and ._~-/, such as /skein-health");
  }
  const isChallenge = healthPath.startsWith("/.well-known/acme-challenge/");
  return isChallenge ? fail("that path is for ACME challenges") : ok({ healthPath });
}

function parseShutdownDelay(value: string): Parsed {
  const shutdownDelayMs = parseDuration(value, "ms");
  return shutdownDelayMs !== undefined && shutdownDelayMs <= SHUTDOWN_DELAY_MS_MAX
    ? ok({ shutdownDelayMs })
    : fail(`it must be a duration from 0s to ${SHUTDOWN_DELAY_MS_MAX / 1000}s`);
}

function parseIdleTimeout(value: string): Parsed {
  const idleTimeoutMs = parseDuration(value, "ms") ?? 0;
  return idleTimeoutMs >= 1000 && idleTimeoutMs <= IDLE_TIMEOUT_MS_MAX
    ? ok({ idleTimeoutMs })
    : fail("it must be a duration from 1s to 24h, such as 16m");
}

function parseErrorPages(value: string): Parsed {
  const isKnown = value === "plain" || value === "detailed";
  if (!isKnown) return fail("it must be plain or detailed");
  return ok({ hasDetailedErrors: value === "detailed" });
}
