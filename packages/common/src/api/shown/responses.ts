/**
 * The routes that a read-only client may call, and what it sees of each response. These reads are
 * missing on purpose:
 * - secrets, the unlock key, registry settings and recordings;
 * - a stack's Compose files and an image's history, which hold values of variables;
 * - the files of containers, volumes, images and bundles;
 * - `top`, because `ps` can print the environment.
 */
import type { TrafficCounts } from "../../model/traffic.ts";
import type { LiveStreamLine, LiveTraffic } from "../live.ts";
import type { MachineInfo } from "../machine-info.ts";
import type { ApiNode, ApiService, ApiTask } from "../objects.ts";
import type { EndpointResponse, TypedEndpoint } from "../responses.ts";
import type { Endpoint } from "../routes.ts";
import * as node from "./node-objects.ts";
import * as report from "./reports.ts";
import { type ShowRule, type ShowRuleOf, show } from "./rule.ts";
import * as swarm from "./swarm-objects.ts";

/** `unfiltered`: the response is not JSON. */
export type ResponseRule = ShowRule | "unfiltered";

/** The types of responses that `RESPONSE_SCHEMAS` lacks, or has only in part. */
interface OtherResponses {
  "GET /tasks/{id}": ApiTask;
  "GET /skein/v1/live": LiveStreamLine;
  "GET /skein/v1/traffic": LiveTraffic | TrafficCounts;
  "GET /skein/v1/machines/{id}": MachineInfo;
  "GET /skein/v1/at/{id}": ApiNode | ApiService | ApiTask;
}

type RouteRule<Route> = Route extends keyof OtherResponses
  ? ShowRuleOf<OtherResponses[Route]>
  : Route extends TypedEndpoint
    ? ShowRuleOf<EndpointResponse<Route>>
    : ResponseRule;

/** Of every response whose status is 400 or more. */
export const SHOWN_ERROR = show("message");

export const SHOWN_RESPONSES = {
  "GET /_ping": "unfiltered",
  "HEAD /_ping": "unfiltered",
  "GET /version": node.SHOWN_VERSION,
  "GET /info": node.SHOWN_INFO,
  "GET /metrics": "unfiltered",
  "GET /events": node.SHOWN_EVENT,
  "GET /system/df": node.SHOWN_DISK_USAGE,
  "GET /swarm": swarm.SHOWN_SWARM,
  "GET /nodes": swarm.SHOWN_NODE,
  "GET /nodes/{id}": swarm.SHOWN_NODE,
  "GET /services": swarm.SHOWN_SERVICE,
  "GET /services/{id}": swarm.SHOWN_SERVICE,
  "GET /services/{id}/logs": "unfiltered",
  "GET /tasks": swarm.SHOWN_TASK,
  "GET /tasks/{id}": swarm.SHOWN_TASK,
  "GET /tasks/{id}/logs": "unfiltered",
  "GET /configs": swarm.SHOWN_CONFIG,
  "GET /configs/{id}": swarm.SHOWN_CONFIG,
  "GET /networks": swarm.SHOWN_NETWORK,
  "GET /networks/{id}": swarm.SHOWN_NETWORK,
  "GET /containers/json": node.SHOWN_CONTAINER_SUMMARY,
  "GET /containers/{id}/json": node.SHOWN_CONTAINER,
  "GET /containers/{id}/logs": "unfiltered",
  "GET /containers/{id}/stats": node.SHOWN_CONTAINER_STATS,
  "GET /images/json": node.SHOWN_IMAGE_SUMMARY,
  "GET /images/{name}/json": node.SHOWN_IMAGE,
  "GET /volumes": { Volumes: node.SHOWN_VOLUME, Warnings: "shown" },
  "GET /volumes/{name}": node.SHOWN_VOLUME,
  "GET /plugins": {},
  "GET /skein/v1/status": report.SHOWN_STATUS,
  "GET /skein/v1/live": report.SHOWN_LIVE_LINE,
  "GET /skein/v1/gossip": report.SHOWN_GOSSIP,
  "GET /skein/v1/traffic": report.SHOWN_TRAFFIC,
  "GET /skein/v1/audit": report.SHOWN_AUDIT,
  "GET /skein/v1/machines/{id}": report.SHOWN_MACHINE,
  "GET /skein/v1/explain/{name}": report.SHOWN_EXPLANATION,
  "GET /skein/v1/history/{id}": report.SHOWN_SERVICE_VERSION,
  "GET /skein/v1/services/{id}/deleted-tasks": show(
    "id name node state error errorCode createdAt endedAt",
  ),
  "GET /skein/v1/logs": "unfiltered",
  "GET /skein/v1/timeline": show("at object id text"),
  "GET /skein/v1/at/{id}": {
    ...swarm.SHOWN_NODE,
    ...swarm.SHOWN_SERVICE,
    ...swarm.SHOWN_TASK,
    Spec: { ...swarm.SHOWN_NODE.Spec, ...swarm.SHOWN_SERVICE.Spec, ...swarm.SHOWN_TASK.Spec },
    Status: { ...swarm.SHOWN_NODE.Status, ...swarm.SHOWN_TASK.Status },
  },
  "GET /skein/v1/nodes/{id}/drain": report.SHOWN_DRAIN,
  "GET /skein/v1/volumes": report.SHOWN_VOLUME_COPIES,
  "GET /skein/v1/volume-sets": {
    ...show("now isSupported hasOffsiteBackups"),
    sets: report.SHOWN_VOLUME_SET,
  },
  "GET /skein/v1/volumes/{id}/history": {
    now: "shown",
    set: report.SHOWN_VOLUME_SET,
    snapshots: show("id repository takenAt bytes volumes"),
  },
  "GET /skein/v1/clients": { hosts: "shown", clients: show("id name createdAt until readOnly") },
  "GET /skein/v1/alerts": report.SHOWN_WEBHOOK,
  "GET /skein/v1/clock": show("Now"),
  "GET /skein/v1/stacks": show("Name Services Revision UpdatedAt"),
  "GET /skein/v1/bundles": report.SHOWN_BUNDLE,
  "GET /skein/v1/images": node.SHOWN_DISK_USAGE,
  "GET /skein/v1/networks/audit": report.SHOWN_NETWORK_AUDIT,
} as const satisfies { readonly [Route in Endpoint]?: RouteRule<Route> };

/** Undefined if a read-only client may not call the route. */
export function findResponseRule(endpoint: string): ResponseRule | undefined {
  const rules: Readonly<Record<string, ResponseRule>> = SHOWN_RESPONSES;
  return rules[endpoint];
}
