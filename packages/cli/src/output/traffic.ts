/**
 * Computes traffic rates from two samples of the nodes' counters. Each node counts from its own
 * start, so differences are taken per node and then summed.
 */
import type { ServiceTraffic, TaskTraffic, TrafficCounts } from "@skein/common/model/traffic";
import { trafficCountsSchema } from "@skein/common/model/traffic";
import * as v from "valibot";
import { fieldAt, listAt, numberAt } from "../api/json-path.ts";

export interface ServiceTrafficRates {
  readonly service: string;
  /** This field and the next six are per second. */
  readonly requests: number;
  /** Requests that ended, and connections that found no task. `errors` is a part of it. */
  readonly ended: number;
  readonly connections: number;
  readonly errors: number;
  readonly retries: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** Requests that wait now. */
  readonly waiting: number;
  /** Upper bounds of histogram buckets, in milliseconds. Undefined if there were no requests. */
  readonly p50: number | undefined;
  readonly p99: number | undefined;
}

export interface TaskTrafficRates {
  readonly task: string;
  readonly service: string;
  readonly requests: number;
  readonly errors: number;
  /** Connections and requests that are open now, summed over all nodes. */
  readonly open: number;
}

export interface TrafficRates {
  readonly services: readonly ServiceTrafficRates[];
  readonly tasks: readonly TaskTrafficRates[];
  /**
   * Nodes whose traffic is not in the sums, each with the reason: "worker-1: it does not answer".
   */
  readonly missing: readonly string[];
}

const COUNTERS = [
  "requests",
  "ended",
  "connections",
  "errors",
  "retries",
  "bytesIn",
  "bytesOut",
] as const;
type Counter = (typeof COUNTERS)[number];
type Counts = Record<Counter, number>;

interface Sum extends Counts {
  /** Requests by upper bound of their duration, cumulative. */
  readonly latency: Map<number, number>;
  /** The total of HTTP responses, including those slower than the last bucket of `latency`. */
  responses: number;
  waiting: number;
}

const nodeSchema = v.object({
  name: v.fallback(v.string(), ""),
  error: v.fallback(v.string(), ""),
  traffic: v.fallback(v.optional(trafficCountsSchema), undefined),
});

/** Managers pass each node's counters on unread, so they are decoded here. */
function readNode(node: unknown): v.InferOutput<typeof nodeSchema> {
  return v.parse(nodeSchema, Object(node));
}

/**
 * Takes two responses of `GET /skein/v1/traffic`. Rates use each node's own clock if it sent one,
 * because the combined response waits for the slowest node.
 */
export function computeTrafficRates(before: unknown, after: unknown): TrafficRates {
  return diffTrafficSamples(before, after, (previous, now) => {
    const ms =
      now.wall === undefined
        ? numberAt(after, "wall") - numberAt(before, "wall")
        : now.wall - (previous.wall ?? 0);
    return Math.max(0.001, ms / 1000);
  });
}

/** Divides each node's differences by `getSeconds`. With 1, the result is plain counts. */
export function diffTrafficSamples(
  before: unknown,
  after: unknown,
  getSeconds: (previous: TrafficCounts, now: TrafficCounts) => number,
): TrafficRates {
  const sums = new Map<string, Sum>();
  const tasks = new Map<string, TaskTrafficRates>();
  const missing: string[] = [];
  for (const node of listAt(after, "nodes")) {
    const { name, error, traffic } = readNode(node);
    if (traffic === undefined) {
      missing.push(`${name}: ${error}`);
      continue;
    }
    const earlier = listAt(before, "nodes").find(
      (other) => fieldAt(other, "id") === fieldAt(node, "id"),
    );
    // Ignore what a node counted before our first sample.
    const previous = readNode(earlier).traffic ?? traffic;
    const seconds = getSeconds(previous, traffic);
    for (const service of traffic.services) addService(sums, previous, service, seconds);
    for (const task of traffic.tasks) addTask(tasks, previous, task, seconds);
  }
  const services = [...sums].map(([service, sum]) => toRates(service, sum));
  return { services, tasks: [...tasks.values()], missing };
}

function addService(
  sums: Map<string, Sum>,
  previous: TrafficCounts,
  now: ServiceTraffic,
  seconds: number,
): void {
  const before = previous.services.find(({ service }) => service === now.service);
  const sum = sums.get(now.service) ?? emptySum();
  sums.set(now.service, sum);
  for (const counter of COUNTERS) {
    sum[counter] += increase(readCounter(now, counter), readCounter(before, counter)) / seconds;
  }
  sum.waiting += now.waiting;
  sum.responses += increase(countResponses(now), countResponses(before));
  for (const { atMostMs, count } of now.latency) {
    const earlier = before?.latency.find((bucket) => bucket.atMostMs === atMostMs)?.count ?? 0;
    sum.latency.set(atMostMs, (sum.latency.get(atMostMs) ?? 0) + increase(count, earlier));
  }
}

function addTask(
  tasks: Map<string, TaskTrafficRates>,
  previous: TrafficCounts,
  now: TaskTraffic,
  seconds: number,
): void {
  const before = previous.tasks.find(({ task }) => task === now.task);
  const sum = tasks.get(now.task);
  const rate = (counter: "requests" | "errors"): number =>
    increase(now[counter], before?.[counter] ?? 0) / seconds + (sum?.[counter] ?? 0);
  const open = now.open + (sum?.open ?? 0);
  tasks.set(now.task, { ...now, requests: rate("requests"), errors: rate("errors"), open });
}

function emptySum(): Sum {
  const counts = { requests: 0, connections: 0, errors: 0, retries: 0, bytesIn: 0, bytesOut: 0 };
  return { ...counts, latency: new Map(), ended: 0, responses: 0, waiting: 0 };
}

function readCounter(service: ServiceTraffic | undefined, counter: Counter): number {
  if (service === undefined) return 0;
  const { codes, connectionFailures, abandoned } = service;
  if (counter === "errors") return (codes["5xx"] ?? 0) + abandoned + connectionFailures;
  return counter === "ended" ? countResponses(service) + connectionFailures : service[counter];
}

function countResponses(service: ServiceTraffic | undefined): number {
  return Object.values(service?.codes ?? {}).reduce((sum, count) => sum + count, 0);
}

/** Returns a counter's increase. A counter that went down was reset to zero. */
function increase(now: number, before: number): number {
  return now >= before ? now - before : now;
}

function toRates(service: string, sum: Sum): ServiceTrafficRates {
  const { latency: _latency, responses: _responses, ...rates } = sum;
  return { service, ...rates, p50: quantile(sum, 0.5), p99: quantile(sum, 0.99) };
}

function quantile({ latency, responses }: Sum, share: number): number | undefined {
  if (responses === 0) return undefined;
  const bounds = [...latency].sort(([a], [b]) => a - b);
  const found = bounds.find(([, count]) => count >= responses * share);
  return found?.[0] ?? Number.POSITIVE_INFINITY;
}
