/** Decides whether and how a node sends `GET /` to one of its tasks, and judges the response. */
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import type { ProbeOutcome, ProbeResult, SiteProbe } from "@skein/common/api/site";
import { matchRoutingRule, type RequestTarget } from "@skein/common/model/request-rules";
import type { PortRoute } from "../balancer.ts";
import type { LocalTask } from "../protocol.ts";
import { encodeProxyHeader } from "../proxy-header.ts";
import type { EntryEvidence } from "./entry-evidence.ts";
import { parseRequestHeadText, type ResponseHead } from "./http-head.ts";
import { formatUpstreamRequest } from "./http-rewrite.ts";
import { needsPassword, PathGuard } from "./path-guard.ts";
import { type ServedPages, toRefusal } from "./served-pages.ts";

/** A host as a service states it. It has no character that could end a header. */
const STATED_HOST = /^(\*\.)?[\w.-]{1,253}$/;
/** A longer chain is not followed to its end. It may be a loop that needs a cookie. */
const REDIRECTS_MAX = 5;
const REDIRECTS = [301, 302, 303, 307, 308];

/** What a node knows when it is asked for a probe. */
export interface ProbingNode {
  readonly address: string;
  /** The probe's task. Undefined if it does not run here. */
  readonly task: LocalTask | undefined;
  readonly routes: Iterable<PortRoute>;
  readonly entries: Pick<EntryEvidence, "getLastGoodHost" | "pages">;
}

export interface ProbePlan {
  readonly address: string;
  readonly port: number;
  readonly asProxy: boolean;
  readonly proxyHeader: Uint8Array | undefined;
  readonly head: string;
  /** The service states the probe's `Host`, so visitors send the same one. */
  readonly isHostStated: boolean;
  readonly host: string;
  /** "https://shop.example/login" */
  readonly url: string;
  /** How many redirects have led here. */
  readonly redirects: number;
}

/** A task's response, or why there is none. */
export type ProbeResponse = Pick<ResponseHead, "status"> | "failed" | "unknown";

/** Undefined if nothing may be sent. */
export function planSiteProbe(
  probe: SiteProbe,
  node: ProbingNode,
  next?: Redirect,
): ProbePlan | undefined {
  const { target = "/", redirects = 0 } = next ?? {};
  const { task, address } = node;
  if (task === undefined || task.draining) return undefined;
  if (probe.host !== undefined && !STATED_HOST.test(probe.host)) return undefined;

  const rules = [...node.routes].filter((it) => it.transport === "tcp" && it.port === probe.port);
  const route = findProbedRoute(probe, task, rules);
  if (route === undefined || !isForwarded(route, task, target)) return undefined;

  const host = next?.host ?? chooseHost(probe, route, node);
  if (host === undefined || (next && !staysOnRoute(next, route, rules))) return undefined;

  const { certificates, proxyProtocol, usesProxyAddress } = route.options;
  const proto = certificates === undefined ? "http" : "https";
  const head = formatProbe({ host, target }, address, proto);
  if (head === undefined) return undefined;

  const server = { address, port: probe.port };
  return {
    address: task.hostAddress,
    port: route.targetPort,
    asProxy: usesProxyAddress === true,
    proxyHeader: proxyProtocol ? encodeProxyHeader(server, server) : undefined,
    head,
    isHostStated: host === probe.host,
    host,
    url: `${proto}://${host}${target}`,
    redirects,
  };
}

export interface Redirect extends RequestTarget {
  readonly redirects: number;
}

/** Undefined unless the response redirects to the same scheme, host and port. */
export function findRedirect(
  plan: ProbePlan,
  { status, fields }: ResponseHead,
): Redirect | undefined {
  const location = fields.list.find(({ lower }) => lower === "location")?.value;
  if (!REDIRECTS.includes(status) || location === undefined) return undefined;
  if (plan.redirects >= REDIRECTS_MAX || !URL.canParse(location, plan.url)) return undefined;

  const { origin, pathname, search } = new URL(location, plan.url);
  if (origin !== new URL(plan.url).origin) return undefined;
  return { host: plan.host, target: pathname + search, redirects: plan.redirects + 1 };
}

/**
 * `last` is the response after any redirects. A program may refuse a host that it does not know, so
 * a refusal counts only for a stated host, or for one whose `/` has succeeded on this node.
 */
export function judgeProbe(
  now: number,
  pages: ServedPages,
  { port, host, isHostStated }: Pick<ProbePlan, "port" | "host" | "isHostStated">,
  [first, last]: readonly [ProbeResponse, ProbeResponse],
): ProbeResult {
  const outcome = judgeResponse(first, isHostStated);
  if (typeof last === "string") return { outcome, page: last };

  const known = pages.record(now, { port, host, method: "GET", target: "/" }, last.status);
  const refusal = isHostStated ? toRefusal(last.status) : known;
  return { outcome, page: refusal ?? judgeResponse(last, isHostStated && last === first) };
}

/**
 * A program that calls a plain request for its own host bad refuses all visitors, as Django does
 * with a wrong `ALLOWED_HOSTS`.
 */
function judgeResponse(response: ProbeResponse, isHostStated: boolean): ProbeOutcome {
  if (typeof response === "string") return response;
  const { status } = response;
  if (status < 400) return "answered";
  if (status === 400 && isHostStated) return "failed";
  return status < 500 ? "unknown" : "failed";
}

function findProbedRoute(
  { host = "" }: SiteProbe,
  { serviceId }: LocalTask,
  rules: readonly PortRoute[],
): PortRoute | undefined {
  // A host-mode route has the task's slot after the service's id.
  const isOwn = (route: PortRoute): boolean =>
    route.isHostMode ? route.serviceId.startsWith(`${serviceId}.`) : route.serviceId === serviceId;
  return matchRoutingRule(rules.filter(isOwn), { host, target: "/" });
}

/** False if another service has the path, or if a server could read it as a protected one. */
function staysOnRoute(
  request: RequestTarget,
  route: PortRoute,
  rules: readonly PortRoute[],
): boolean {
  const isOwn = matchRoutingRule([route, ...rules], request) === route;
  return isOwn && !new PathGuard(rules).isAmbiguous(request, route);
}

/** True if the ingress would read an anonymous `GET` on this route, and pass it to the task. */
function isForwarded(
  { options, redirectTo, targetPort }: PortRoute,
  task: LocalTask,
  target: string,
): boolean {
  const { protocol, http } = options;
  if (protocol === "tcp" || redirectTo !== undefined) return false;
  // An allow list stops no probe: it is for clients, and a task expects nothing of it.
  if (needsPassword(http, target)) return false;
  return task.targetPorts.includes(targetPort);
}

/** Many programs refuse a host that they do not know, so a visitor's is the best guess. */
function chooseHost(probe: SiteProbe, route: PortRoute, node: ProbingNode): string | undefined {
  const visited = node.entries.getLastGoodHost(route.key);
  if (probe.host === undefined) return visited ?? `${node.address}:${probe.port}`;
  return probe.host.startsWith("*.") ? visited : probe.host;
}

function formatProbe(
  { host, target }: RequestTarget,
  client: string,
  proto: "http" | "https",
): string | undefined {
  const fields = `Host: ${host}\r\nUser-Agent: Skein-Probe/${SKEIN_VERSION}\r\nAccept: */*\r\n`;
  const parsed = parseRequestHeadText(`GET ${target} HTTP/1.1\r\n${fields}`);
  if (parsed.kind !== "head") return undefined;

  const head = formatUpstreamRequest(parsed.head, { client, proto, trusted: false });
  return `${head.slice(0, -2)}Connection: close\r\n\r\n`;
}
