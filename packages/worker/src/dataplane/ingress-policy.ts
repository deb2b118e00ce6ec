/** Applies the cluster's ingress settings to this node's connections and requests. */
import type { Log, LogLevel } from "@skein/common/io/log";
import { type IpRange, parseIpRange } from "@skein/common/ip-ranges";
import { expectsProxyHeader, type IngressSettings } from "@skein/common/model/ingress-settings";
import type { ClusterClients } from "./cluster-clients.ts";
import type { RequestHead } from "./http/http-head.ts";
import { type Advice, describeStatus, type OwnResponse } from "./http/http-rewrite.ts";
import { HTTP_IDLE_MS } from "./http/limits.ts";
import { findRequestOrigin, type RequestOrigin } from "./http/real-client.ts";
import type { ServedTable } from "./protocol.ts";
import type { ProxyAddress, ServerAddress } from "./proxy-header.ts";

/** Each cause is logged once in this time for each service. */
const ADVICE_INTERVAL_MS = 60_000;
/** Lines in that time, whatever their causes. */
const ADVICE_LINES_MAX = 100;

/** The two ends of a client's connection. `peer` is the client that a PROXY header has named. */
export interface ConnectionEnds {
  readonly server: ServerAddress;
  readonly peer: ProxyAddress;
}

export class IngressPolicy {
  idleTimeoutMs = HTTP_IDLE_MS;
  readonly #log: Log;
  readonly #now: () => number;
  readonly #clients: ClusterClients;
  #settings: IngressSettings = {};
  #trusted: readonly IpRange[] | undefined;
  #hostModePorts: readonly number[] = [];
  #isStopping = false;
  #awaitsKeys = false;
  #hasKeys = false;
  readonly #logged = new Set<string>();
  #loggedSince = 0;

  constructor(log: Log, now: () => number, clients: ClusterClients) {
    this.#log = log;
    this.#now = now;
    this.#clients = clients;
  }

  update({ routes, ingress = {}, isStopping, hasAllKeys }: ServedTable): void {
    this.#settings = ingress;
    this.idleTimeoutMs = ingress.idleTimeoutMs ?? HTTP_IDLE_MS;
    this.#trusted = ingress.trustedProxies?.flatMap((entry) => parseIpRange(entry) ?? []);
    this.#hostModePorts = routes.flatMap(({ hostMode, ports }) =>
      hostMode === true ? ports.map(({ publishedPort }) => publishedPort) : [],
    );
    this.#isStopping = isStopping === true;
    this.#hasKeys ||= hasAllKeys === true;
    this.#awaitsKeys = routes.some((route) => route.domain ?? route.ingress?.certificates);
  }

  /**
   * A manager sends all keys at once. A key that is missing after that is missing on every node,
   * and its ACME challenge must still pass the balancer.
   */
  keyArrived(): void {
    this.#hasKeys = true;
  }

  /** The header is required where it is allowed. Otherwise a proxy's client could send its own. */
  expectsProxyHeader(server: ServerAddress, conn: { peer(): ProxyAddress }): boolean {
    const { port } = server;
    if (this.#trusted === undefined || !expectsProxyHeader(this.#settings, port)) return false;
    if (this.#hostModePorts.includes(port)) return false;
    return this.isTrusted(conn.peer().address, server);
  }

  isTrusted(address: string, server: ServerAddress): boolean {
    if (this.#trusted === undefined) return false;
    return this.#clients.isTrusted(this.#trusted, address, server.address);
  }

  /** A connection that Skein does not read has no `head`. */
  findOrigin(ends: ConnectionEnds, isTls: boolean, head?: RequestHead): RequestOrigin {
    const origin = this.#followProxies(ends, isTls, head);
    if (isRelayedByLauncher(ends)) return { ...origin, isClientUnknown: true };

    const { server, peer } = ends;
    const { address } = origin.client;
    const isDirect = server.header === undefined && origin.client === peer;
    const container = this.#clients.findContainer(address, isDirect ? server.address : undefined);
    return container === undefined ? origin : { container, ...origin };
  }

  #followProxies(ends: ConnectionEnds, isTls: boolean, head?: RequestHead): RequestOrigin {
    const { server, peer: client } = ends;
    if (this.#trusted === undefined) return { client, isHttps: isTls };
    const { header } = server;
    const direct = { client, isHttps: isTls || header?.isTls === true };
    // A proxy that cannot name its client still relays that client's headers.
    if (header !== undefined && header.client === undefined)
      return { ...direct, isClientUnknown: true };
    const isTrusted = (address: string): boolean => this.isTrusted(address, server);
    return findRequestOrigin(isTrusted, direct, head, header !== undefined);
  }

  isHealthCheck({ target }: Pick<RequestHead, "target">): boolean {
    const { healthPath } = this.#settings;
    return healthPath !== undefined && target.split("?", 1)[0] === healthPath;
  }

  answerHealthCheck(): OwnResponse {
    const isLeaving = this.#isStopping || this.#settings.isDrained === true;
    const status = isLeaving || (this.#awaitsKeys && !this.#hasKeys) ? 503 : 200;
    return { status, fields: "Cache-Control: no-store\r\n", body: `${describeStatus(status)}\n` };
  }

  /** Logs a response's advice, and adds it as a header. */
  explain(response: OwnResponse, service: string): OwnResponse {
    const { status, fields, body, advice } = response;
    if (advice === undefined) return response;
    this.logAdvice(response, service);
    const { cause, remedy } = advice;
    const isDetailed = status >= 400 && this.#settings.hasDetailedErrors === true;
    return {
      status,
      fields: `${fields}Skein-Error: ${`${cause}. ${remedy}`.replaceAll(/[^ -~]/g, "?")}\r\n`,
      body: isDetailed ? `${describeStatus(status)}: ${cause}\nSent by Skein. ${remedy}\n` : body,
    };
  }

  logAdvice({ status, advice }: OwnResponse, service: string): void {
    if (advice === undefined) return;
    const level = status >= 400 && status < 500 ? "info" : "warn";
    this.log(level, "the ingress answered a request itself", { status, service, ...advice });
  }

  /** Rate-limited, because clients decide how often this happens. */
  log(level: LogLevel, message: string, fields: Advice & Readonly<Record<string, unknown>>): void {
    const now = this.#now();
    if (now - this.#loggedSince >= ADVICE_INTERVAL_MS) this.#logged.clear();
    if (this.#logged.size === 0) this.#loggedSince = now;
    const key = `${String(fields["service"])} ${fields.cause}`;
    if (this.#logged.has(key) || this.#logged.size >= ADVICE_LINES_MAX) return;
    this.#logged.add(key);
    this.#log.write(level, message, fields);
  }
}

/**
 * A launcher's sockets are on loopback. So any other address is one of `skein up --listen`, which
 * relays every client from there, with whatever headers that client has written.
 */
function isRelayedByLauncher({ server, peer }: ConnectionEnds): boolean {
  if (server.withdrawn === undefined) return false;
  const address = server.sender ?? peer.address;
  return !address.startsWith("127.") && address !== "::1";
}
