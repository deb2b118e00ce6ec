/** The cluster's settings for a CDN or load balancer in front. They are labels of its spec. */
import * as v from "valibot";
import { omitUndefined } from "../omit-undefined.ts";
import { count, type Decoded, shortText, strings } from "../schema.ts";
import { readSetLabel } from "./labels/read.ts";
import type { Labels } from "./labels/row.ts";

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

/** Skips invalid labels, which a manager of an earlier release stores like any other. */
export function readIngressSettings(labels: Labels = {}): IngressSettings | undefined {
  const errorPages = readSetLabel(labels, "skein.ingress.error-pages");
  const settings = omitUndefined({
    trustedProxies: readSetLabel(labels, "skein.ingress.trusted-proxies"),
    proxyProtocolPorts: readSetLabel(labels, "skein.ingress.proxy-protocol"),
    healthPath: readSetLabel(labels, "skein.ingress.health-path"),
    shutdownDelayMs: readSetLabel(labels, "skein.ingress.shutdown-delay"),
    idleTimeoutMs: readSetLabel(labels, "skein.ingress.idle-timeout"),
    hasDetailedErrors: errorPages && errorPages === "detailed",
  });
  return Object.keys(settings).length === 0 ? undefined : settings;
}

/** Whether trusted proxies send a PROXY header to this port, if it is in ingress mode. */
export function expectsProxyHeader(settings: IngressSettings | undefined, port: number): boolean {
  const ports = settings?.proxyProtocolPorts;
  return ports !== undefined && (ports.length === 0 || ports.includes(port));
}
