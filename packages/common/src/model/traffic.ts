/**
 * The traffic of a node's published ports, per service and per task, read out of the node's
 * metrics: one source for Prometheus and for `skein service top`. Counters grow while the worker
 * runs.
 */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";
import { refusalCounts } from "./trial.ts";

// Invalid metrics from one node must not hide the traffic of the others.
const counter = v.fallback(v.number(), 0);
const lenientList = <Item extends v.GenericSchema>(item: Item) => v.fallback(v.array(item), []);

const serviceTrafficSchema = v.object({
  service: v.string(),
  connections: counter,
  requests: counter,
  /** Times that a backend did not accept a connection or request, so another was tried. */
  retries: counter,
  /** Connections closed or requests answered with 503 because no backend responded in time. */
  failures: counter,
  /** The failures that are not among `codes`. */
  connectionFailures: counter,
  /** Requests that have had no response for a second, and still wait. */
  waiting: counter,
  /** Requests whose client left while they were waiting. */
  abandoned: counter,
  bytesIn: counter,
  bytesOut: counter,
  /** HTTP responses by class of status: "2xx", "5xx". */
  codes: v.fallback(v.record(v.string(), counter), {}),
  /** A cumulative latency histogram of HTTP responses, in ascending milliseconds. */
  latency: lenientList(v.object({ atMostMs: counter, count: counter })),
});
export type ServiceTraffic = Decoded<typeof serviceTrafficSchema>;

const taskTrafficSchema = v.object({
  task: v.string(),
  service: v.string(),
  requests: counter,
  /** Requests that got a 5xx response. */
  errors: counter,
  /** Connections and requests in flight. */
  open: counter,
  /** Evidence for a trial: requests that the task answered well. */
  answered: v.exactOptional(v.number()),
  /** Requests that failed by the task's fault. */
  failed: v.exactOptional(v.number()),
  /** Requests that have waited long for a response, and still wait. */
  stalled: v.exactOptional(v.number()),
  ...refusalCounts,
});
export type TaskTraffic = Decoded<typeof taskTrafficSchema>;

export const trafficCountsSchema = v.object({
  /** When the node read its counters. */
  wall: v.exactOptional(v.number()),
  services: lenientList(serviceTrafficSchema),
  tasks: lenientList(taskTrafficSchema),
});
export type TrafficCounts = Decoded<typeof trafficCountsSchema>;

const LATENCY = "skein_request_seconds";
type Labels = ReadonlyMap<string, string>;
type Writable<T> = { -readonly [K in keyof T]: T[K] };
type ServiceDraft = Writable<Omit<ServiceTraffic, "codes" | "latency">> & {
  readonly codes: Record<string, number>;
  readonly latency: { atMostMs: number; count: number }[];
};
type TaskDraft = Writable<TaskTraffic>;

const WAITING = "skein_requests_waiting";
type ServiceCounter = Exclude<keyof ServiceTraffic, "service" | "codes" | "latency">;
const SERVICE_COUNTERS: Readonly<Record<string, ServiceCounter>> = {
  skein_ingress_connections_total: "connections",
  skein_ingress_requests_total: "requests",
  skein_ingress_retries_total: "retries",
  skein_ingress_failures_total: "failures",
  skein_ingress_connection_failures_total: "connectionFailures",
  skein_requests_abandoned_total: "abandoned",
  [WAITING]: "waiting",
};
const TASK_COUNTERS: Readonly<Record<string, Exclude<keyof TaskTraffic, "task" | "service">>> = {
  skein_task_requests_total: "requests",
  skein_task_errors_total: "errors",
  skein_task_open: "open",
  skein_task_answered_total: "answered",
  skein_task_failed_total: "failed",
  skein_task_denied_total: "denied",
  skein_task_missing_total: "missing",
  skein_task_stalled: "stalled",
};

/** Ignores lines that are not about published ports. */
export function parseTrafficMetrics(metricsText: string): TrafficCounts {
  const services = new Map<string, ServiceDraft>();
  const tasks = new Map<string, TaskDraft>();
  for (const line of metricsText.split("\n")) {
    const sample = readSample(line);
    const service = sample?.labels.get("service");
    if (sample === undefined || service === undefined) continue;
    addToService(services, service, sample);
    const task = sample.labels.get("task");
    const key = TASK_COUNTERS[sample.name];
    if (task === undefined || key === undefined) continue;
    const draft = tasks.get(task) ?? { task, service, requests: 0, errors: 0, open: 0 };
    draft[key] = sample.value;
    tasks.set(task, draft);
  }
  if (metricsText.includes(WAITING)) {
    for (const draft of services.values()) {
      draft.waiting ??= 0;
      draft.connectionFailures ??= 0;
    }
  }
  return { services: [...services.values()], tasks: [...tasks.values()] };
}

interface Sample {
  readonly name: string;
  readonly labels: Labels;
  readonly value: number;
}

const SAMPLE = /^([a-z_]+)\{([^}]*)\} ([\d.e+-]+)$/;

function readSample(line: string): Sample | undefined {
  const [, name, inner, text] = SAMPLE.exec(line) ?? [];
  const value = Number(text);
  if (name === undefined || inner === undefined || !Number.isFinite(value)) return undefined;
  const pairs = inner.matchAll(/([a-z_]+)="([^"]*)"/g);
  return {
    name,
    labels: new Map([...pairs].map(([, key = "", value = ""]) => [key, value])),
    value,
  };
}

function addToService(services: Map<string, ServiceDraft>, service: string, sample: Sample): void {
  const { name, labels, value } = sample;
  const draft = services.get(service) ?? emptyService(service);
  const key = SERVICE_COUNTERS[name];
  if (key !== undefined) draft[key] = value;
  else if (name === "skein_ingress_bytes_total") {
    draft[labels.get("direction") === "in" ? "bytesIn" : "bytesOut"] = value;
  } else if (name === "skein_requests_total") draft.codes[labels.get("code") ?? ""] = value;
  else if (name === `${LATENCY}_bucket`) {
    const seconds = Number(labels.get("le"));
    // The "+Inf" bucket is skipped: the status classes already give the total.
    if (Number.isFinite(seconds)) draft.latency.push({ atMostMs: seconds * 1000, count: value });
  } else return;
  services.set(service, draft);
}

function emptyService(service: string): ServiceDraft {
  const counters = { connections: 0, requests: 0, retries: 0, failures: 0 };
  const unanswered = { connectionFailures: 0, waiting: 0, abandoned: 0 };
  return { service, ...counters, ...unanswered, bytesIn: 0, bytesOut: 0, codes: {}, latency: [] };
}
