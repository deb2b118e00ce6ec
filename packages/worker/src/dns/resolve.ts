/**
 * Answers a DNS question from the node's serving table. Pure.
 *
 * Invariants:
 * R1. Names resolve on the client's networks only. A client cannot resolve a service that shares no
 *     network with it.
 * R2. An existing name without a record of the requested type gets NODATA, because musl gives up on
 *     a name after NXDOMAIN. An unknown name gets NXDOMAIN. Both carry the zone's SOA, without
 *     which caches keep neither (RFC 2308, 5).
 * R3. Names in the cluster's zone and cluster addresses are never forwarded.
 * R4. A name resolves to suspect tasks only if it has no better ones.
 * R5. A task's own names resolve whether or not it is in rotation, so that the members of a cluster
 *     can meet before they are healthy. They never hide the name of a service.
 * R6. While a task waits for its health check, its service's name leads it to itself, if the check
 *     names the service or the service has no other task. Otherwise the task may be looking for
 *     peers to join, and must not find itself.
 */
import { compareIds, type NetworkId } from "@skein/common/ids";
import { formatIpv6 } from "@skein/common/ipv6";
import { type RouteBackend, selectPreferredBackends } from "@skein/common/model/routes";
import type { DnsAddressData, DnsQuestion, DnsRecord, DnsResponse } from "./message.ts";
import { DNS_RECORD_TYPES } from "./message.ts";
import type { DnsNameTable, DnsService } from "./name-table.ts";

/** TTL of a virtual address, which lives as long as its service. */
const DNS_VIP_TTL_S = 5;
/** TTL of task addresses: short, because tasks come and go. */
const DNS_TASKS_TTL_S = 1;
/** TTL of a negative answer: short, so that a new service is found soon. */
const DNS_NEGATIVE_TTL_S = 1;
/** The cluster's own zone: `api.skein.internal` is `api`. */
export const CLUSTER_DNS_ZONE = "skein.internal";

/** A task whose health check has not passed yet. */
export interface StartingClient {
  /** Its addresses on its networks. */
  readonly addresses: readonly string[];
  /** The names that its health check may call. */
  readonly checkHosts: readonly string[];
}

export interface DnsClient {
  /** The querying task's networks. Undefined for the node itself, which can resolve every name. */
  readonly networks: readonly NetworkId[] | undefined;
  /** Aliases that only this client has, each with the name that it stands for. */
  readonly links?: ReadonlyMap<string, string> | undefined;
  readonly starting?: StartingClient | undefined;
  /** Increases with every question, to rotate the order of addresses in answers. */
  readonly rotation: number;
}

/** Returns undefined if the question should be forwarded. */
export function resolveDnsQuestion(
  table: DnsNameTable,
  client: DnsClient,
  question: DnsQuestion,
): DnsResponse | undefined {
  const queried = question.name.toLowerCase();
  if (/(?:^|\.)localhost$/.test(queried)) return loopback(question);
  const reverse = parseReverseName(table, client, queried);
  if (reverse !== undefined) return answerPtr(table, client, { question, address: reverse });
  const inZone = isInZone(queried);
  const name = inZone
    ? queried.slice(0, Math.max(0, queried.length - CLUSTER_DNS_ZONE.length - 1))
    : queried;
  const found = lookup(table, client, client.links?.get(name) ?? name);
  if (found?.kind === "none") return buildNegativeResponse(question, "nxdomain");
  if (found !== undefined) {
    const own = found.kind === "service" ? findSelf(client, found, queried) : undefined;
    return answerAddresses(table, client, { question, found: own ?? found });
  }
  if (queried === CLUSTER_DNS_ZONE) return buildNegativeResponse(question, "noerror");
  return inZone ? buildNegativeResponse(question, "nxdomain") : undefined;
}

/** `localhost` and the names under it resolve to loopback (RFC 6761, 6.3). */
function loopback(question: DnsQuestion): DnsResponse {
  const data = [
    { type: "A", address: "127.0.0.1" },
    { type: "AAAA", address: "::1" },
  ] as const;
  const { name, type } = question;
  const answers = data
    .filter((record) => matchesType(type, record))
    .map((record) => ({ ...record, name, ttl: DNS_VIP_TTL_S }));
  return answers.length === 0 ? buildNegativeResponse(question, "noerror") : positive(answers);
}

function isInZone(name: string): boolean {
  return name === CLUSTER_DNS_ZONE || name.endsWith(`.${CLUSTER_DNS_ZONE}`);
}

interface Found {
  /**
   * `service`: answer with the virtual address, if there is one. `tasks`: answer with the tasks'
   * addresses. `none`: the service exists but the slot does not.
   */
  readonly kind: "service" | "tasks" | "srv" | "none";
  readonly services: readonly DnsService[];
  readonly slot?: number;
  /** The port in an SRV name: a number, or a port's name. */
  readonly port?: string;
}

/** Looks up a name of the form `name`, `tasks.name`, `2.name`, `_http._tcp.name`, or a task's. */
function lookup(table: DnsNameTable, client: DnsClient, name: string): Found | undefined {
  const plain = visible(table, client, name);
  if (plain.length > 0) return { kind: "service", services: plain };
  const [first = "", second = "", ...rest] = name.split(".");
  const below = visible(table, client, [second, ...rest].join("."));
  if (below.length > 0 && first === "tasks") return { kind: "tasks", services: below };
  if (below.length > 0 && /^[1-9]\d{0,8}$/.test(first)) {
    const slot = Number(first);
    const has = below.some(({ tasks }) => tasks.some((task) => task.slot === slot));
    return { kind: has ? "tasks" : "none", services: below, slot };
  }
  if (!first.startsWith("_") || second !== "_tcp") {
    const tasks = scope(client, table.tasks(name)); // R5
    return tasks.length === 0 ? undefined : { kind: "tasks", services: tasks };
  }
  const services = visible(table, client, rest.join("."));
  const port = first.slice(1);
  return services.length === 0 ? undefined : { kind: "srv", services, port };
}

/** R6. */
function findSelf({ starting }: DnsClient, { services }: Found, name: string): Found | undefined {
  if (starting === undefined) return undefined;
  const isSelf = ({ networks = [] }: RouteBackend): boolean =>
    networks.some(({ address }) => starting.addresses.includes(address));
  const all = services.flatMap(({ tasks, expected = [] }) => [...tasks, ...expected]);
  if (!starting.checkHosts.includes(name) && !all.every(isSelf)) return undefined;
  const own = services
    .map((service) => ({ ...service, tasks: (service.expected ?? []).filter(isSelf) }))
    .filter(({ tasks }) => tasks.length > 0);
  return own.length === 0 ? undefined : { kind: "tasks", services: own };
}

function visible(table: DnsNameTable, client: DnsClient, name: string): readonly DnsService[] {
  return scope(client, table.services(name));
}

/** R1: those of the services that are on the client's networks, in their order, each once. */
function scope({ networks }: DnsClient, named: readonly DnsService[]): readonly DnsService[] {
  const order = networks ?? [...new Set(named.map(({ attachment }) => attachment.networkId))];
  const seen = new Set<string>();
  return order
    .flatMap((id) => named.filter(({ attachment }) => attachment.networkId === id))
    .filter(({ service }) => seen.size < seen.add(service).size);
}

interface Match {
  readonly question: DnsQuestion;
  readonly found: Found;
}

function answerAddresses(
  table: DnsNameTable,
  client: DnsClient,
  { question, found }: Match,
): DnsResponse {
  const { type, name } = question;
  if (found.kind === "srv") return answerSrv(table, client, { question, found });
  const answers = found.services.flatMap((service): readonly DnsRecord[] => {
    const { attachment, dnsrr } = service;
    if (found.kind === "service" && attachment.vip !== undefined && !dnsrr) {
      const data = table.vipAddresses(attachment).filter((record) => matchesType(type, record));
      return data.map((record) => ({ ...record, name, ttl: DNS_VIP_TTL_S }));
    }
    return listTasks(service, found.slot)
      .flatMap((task) => table.taskAddresses(attachment, task))
      .filter((record) => matchesType(type, record))
      .map((record) => ({ ...record, name, ttl: DNS_TASKS_TTL_S }));
  });
  if (answers.length === 0) return buildNegativeResponse(question, "noerror");
  return positive(rotated(answers, client.rotation));
}

function answerSrv(
  table: DnsNameTable,
  client: DnsClient,
  { question, found }: Match,
): DnsResponse {
  if (question.type !== DNS_RECORD_TYPES.SRV && question.type !== DNS_RECORD_TYPES.ANY)
    return buildNegativeResponse(question, "noerror");
  const answers: DnsRecord[] = [];
  const additional: DnsRecord[] = [];
  for (const service of found.services) {
    for (const task of listTasks(service)) {
      const port = findPort(service, task, found.port ?? "");
      if (port === undefined) continue;
      const target = `${task.slot ?? 0}.${service.service}.${CLUSTER_DNS_ZONE}`;
      const ttl = DNS_TASKS_TTL_S;
      answers.push({ type: "SRV", name: question.name, ttl, port, target });
      const addresses = table.taskAddresses(service.attachment, task);
      additional.push(...addresses.map((record) => ({ ...record, name: target, ttl })));
    }
  }
  if (answers.length === 0) return buildNegativeResponse(question, "nxdomain");
  return { ...positive(rotated(answers, client.rotation)), additional };
}

function findPort(
  { namedPorts }: DnsService,
  task: RouteBackend,
  label: string,
): number | undefined {
  const named = namedPorts.find(({ name }) => name.toLowerCase() === label)?.port;
  if (named !== undefined) return named;
  const number = /^[1-9]\d{0,4}$/.test(label) ? Number(label) : 0;
  return task.listens?.includes(number) === true ? number : undefined;
}

function answerPtr(
  table: DnsNameTable,
  { networks }: DnsClient,
  { question, address }: { readonly question: DnsQuestion; readonly address: string },
): DnsResponse {
  const owner = table.owner(address);
  if (owner === undefined || networks?.includes(owner.networkId) === false) {
    return buildNegativeResponse(question, "nxdomain");
  }
  if (question.type !== DNS_RECORD_TYPES.PTR && question.type !== DNS_RECORD_TYPES.ANY) {
    return buildNegativeResponse(question, "noerror");
  }
  const slot = owner.slot === undefined ? "" : `${owner.slot}.`;
  const target = owner.container ?? `${slot}${owner.service}.${CLUSTER_DNS_ZONE}`;
  const { name } = question;
  return positive([{ type: "PTR", name, ttl: DNS_TASKS_TTL_S, target }]);
}

/** The address that a reverse name stands for, if it is the cluster's or a peer's. */
function parseReverseName(
  table: DnsNameTable,
  { networks }: DnsClient,
  name: string,
): string | undefined {
  const digits = /^((?:[\da-f]\.){32})ip6\.arpa$/.exec(name)?.[1]?.split(".").toReversed();
  if (digits !== undefined) {
    const address = formatIpv6(BigInt(`0x${digits.join("")}`));
    return table.isInNetwork(address) ? address : undefined;
  }
  const parts = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/.exec(name);
  if (parts === null) return undefined;
  const [d = "", c = "", b = "", a = ""] = parts.slice(1);
  const isOurs = (a === "10" || a === "127") && Number(b) >= 64 && Number(b) <= 127;
  const address = [a, b, c, d].join(".");
  const isPeer = networks?.some((id) => id === table.owner(address)?.networkId) === true;
  return isOurs || isPeer ? address : undefined;
}

function listTasks(service: DnsService, slot?: number): readonly RouteBackend[] {
  const tasks = service.tasks.filter((task) => slot === undefined || task.slot === slot);
  return selectPreferredBackends(tasks).toSorted(
    (x, y) => (x.slot ?? 0) - (y.slot ?? 0) || compareIds(x.taskId, y.taskId),
  );
}

function matchesType(type: number, { type: has }: DnsAddressData): boolean {
  return type === DNS_RECORD_TYPES.ANY || type === DNS_RECORD_TYPES[has];
}

function rotated<Item>(items: readonly Item[], rotation: number): readonly Item[] {
  const start = items.length === 0 ? 0 : rotation % items.length;
  return [...items.slice(start), ...items.slice(0, start)];
}

function positive(answers: readonly DnsRecord[]): DnsResponse {
  return { rcode: "noerror", authoritative: true, answers, authority: [], additional: [] };
}

/** R2. A name outside the cluster's zone, such as `nope`, gets the SOA of the root. */
export function buildNegativeResponse(
  { name: queried }: DnsQuestion,
  rcode: "noerror" | "nxdomain",
): DnsResponse {
  const minimum = DNS_NEGATIVE_TTL_S;
  const name = isInZone(queried.toLowerCase()) ? CLUSTER_DNS_ZONE : "";
  const soa: DnsRecord = { type: "SOA", name, ttl: minimum, minimum };
  return { rcode, authoritative: true, answers: [], authority: [soa], additional: [] };
}
