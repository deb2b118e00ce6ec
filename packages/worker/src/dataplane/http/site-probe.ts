/** Decides whether and how a node sends `GET /` to one of its tasks, and judges the response. */
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import type { ProbeOutcome, SiteProbe } from "@skein/common/api/site";
import { matchRoutingRule } from "@skein/common/model/request-rules";
import type { PortRoute } from "../balancer.ts";
import type { LocalTask } from "../protocol.ts";
import { encodeProxyHeader } from "../proxy-header.ts";
import type { EntryEvidence } from "./entry-evidence.ts";
import { parseRequestHeadText } from "./http-head.ts";
import { formatUpstreamRequest } from "./http-rewrite.ts";
import { isRestrictedTarget } from "./path-guard.ts";

/** A host as a service states it. It has no character that could end a header. */
const STATED_HOST = /^(\*\.)?[\w.-]{1,253}$/;

/** What a node knows when it is asked for a probe. */
export interface ProbingNode {
  readonly address: string;
  /** The probe's task. Undefined if it does not run here. */
  readonly task: LocalTask | undefined;
  readonly routes: Iterable<PortRoute>;
  readonly entries: Pick<EntryEvidence, "getLastGoodHost">;
}

export interface ProbePlan {
  readonly address: string;
  readonly port: number;
  readonly asProxy: boolean;
  readonly proxyHeader: Uint8Array | undefined;
  readonly head: string;
  /** The service states the probe's `Host`, so visitors send the same one. */
  readonly isHostStated: boolean;
}

/** Undefined if nothing may be sent. */
export function planSiteProbe(probe: SiteProbe, node: ProbingNode): ProbePlan | undefined {
  const { task, address } = node;
  if (task === undefined || task.draining) return undefined;
  if (probe.host !== undefined && !STATED_HOST.test(probe.host)) return undefined;

  const route = findProbedRoute(probe, task, node.routes);
  if (route === undefined || !isForwarded(route, task)) return undefined;

  const host = chooseHost(probe, route, node);
  if (host === undefined) return undefined;

  const { certificates, proxyProtocol, usesProxyAddress } = route.options;
  const head = formatProbe(host, address, certificates === undefined ? "http" : "https");
  if (head === undefined) return undefined;

  const server = { address, port: probe.port };
  return {
    address: task.hostAddress,
    port: route.targetPort,
    asProxy: usesProxyAddress === true,
    proxyHeader: proxyProtocol ? encodeProxyHeader(server, server) : undefined,
    head,
    isHostStated: host === probe.host,
  };
}

/**
 * A 4xx status may be intended, as for a new login. But a program that calls a plain request for
 * its own host bad refuses all visitors, as Django does with a wrong `ALLOWED_HOSTS`.
 */
export function judgeProbeStatus(status: number, isHostStated: boolean): ProbeOutcome {
  if (status < 400) return "answered";
  if (status === 400 && isHostStated) return "failed";
  return status < 500 ? "unknown" : "failed";
}

function findProbedRoute(
  { port, host = "" }: SiteProbe,
  { serviceId }: LocalTask,
  routes: Iterable<PortRoute>,
): PortRoute | undefined {
  // A host-mode route has the task's slot after the service's id.
  const isOwn = (route: PortRoute): boolean =>
    route.isHostMode ? route.serviceId.startsWith(`${serviceId}.`) : route.serviceId === serviceId;
  const own = [...routes].filter((it) => it.transport === "tcp" && it.port === port && isOwn(it));
  return matchRoutingRule(own, { host, target: "/" });
}

/** True if the ingress would read an anonymous `GET /` on this route, and pass it to the task. */
function isForwarded({ options, redirectTo, targetPort }: PortRoute, task: LocalTask): boolean {
  const { protocol, http } = options;
  if (protocol === "tcp" || redirectTo !== undefined) return false;
  if (isRestrictedTarget(http, "/")) return false;
  return task.targetPorts.includes(targetPort);
}

/** Many programs refuse a host that they do not know, so a visitor's is the best guess. */
function chooseHost(probe: SiteProbe, route: PortRoute, node: ProbingNode): string | undefined {
  const visited = node.entries.getLastGoodHost(route.key);
  if (probe.host === undefined) return visited ?? `${node.address}:${probe.port}`;
  return probe.host.startsWith("*.") ? visited : probe.host;
}

function formatProbe(host: string, client: string, proto: "http" | "https"): string | undefined {
  const fields = `Host: ${host}\r\nUser-Agent: Skein-Probe/${SKEIN_VERSION}\r\nAccept: */*\r\n`;
  const parsed = parseRequestHeadText(`GET / HTTP/1.1\r\n${fields}`);
  if (parsed.kind !== "head") return undefined;

  const head = formatUpstreamRequest(parsed.head, { client, proto, trusted: false });
  return `${head.slice(0, -2)}Connection: close\r\n\r\n`;
}
