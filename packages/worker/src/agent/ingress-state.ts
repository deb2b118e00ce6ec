/** Gives the data plane each table with the cluster's settings, and tracks the ports it serves. */

import type { Log } from "@skein/common/io/log";
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import { getLabelDefault } from "@skein/common/model/labels/read";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { PublishAddresses } from "@skein/common/model/publish-addresses";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import type {
  MessageFromDataPlane,
  MessageToDataPlane,
  ServedTable,
} from "../dataplane/protocol.ts";
import { applyLocalPorts } from "./local-ports.ts";

/** How long a node's health check fails before the node stops, unless the cluster sets a time. */
const SHUTDOWN_DELAY_MS = getLabelDefault("skein.ingress.shutdown-delay");

export interface IngressStateDeps {
  readonly config: NodeConfig;
  readonly log: Log;
  readonly dataPlane: { post(message: MessageToDataPlane): void };
  /** The cluster's settings as last received. */
  readonly ingress?: IngressSettings | undefined;
  /** The published ports this node serves have changed. */
  readonly published: (ports: readonly number[], loopback: ReadonlyMap<number, string>) => void;
}

type PortReport = Extract<
  MessageFromDataPlane,
  { kind: "listening" | "unlistened" | "listen-failed" }
>;

export class IngressState {
  readonly #deps: IngressStateDeps;
  readonly #published = new Set<number>();
  readonly #loopback = new Map<number, string>();
  #table: ServedTable | undefined;
  #publishAddresses: PublishAddresses | undefined;
  #settings: IngressSettings | undefined;
  #isStopping = false;
  #hasAllKeys = false;
  #isRemoved = false;

  constructor(deps: IngressStateDeps) {
    this.#deps = deps;
    this.#settings = deps.ingress;
    this.#publishAddresses = deps.config.publishAddresses;
  }

  /** The settings go with every table, so no port opens under earlier ones. */
  serve(table: ServedTable): void {
    this.#table = table;
    const publishAddresses = this.#publishAddresses;
    const ingress = this.#settings;
    this.#deps.dataPlane.post({
      kind: "routes",
      ...table,
      routes: this.#isRemoved ? [] : applyLocalPorts(table.routes, this.#deps.config.local),
      ...(publishAddresses && { publishAddresses }),
      ...(ingress && { ingress, isStopping: this.#isStopping, hasAllKeys: this.#hasAllKeys }),
    });
  }

  onTrustNotice({ publishAddresses, ingress }: CaUpdate): void {
    // A local cluster stays on loopback, even if it was restored from a backup of servers.
    const addresses = this.#deps.config.local ? undefined : publishAddresses;
    if (addresses?.join() !== this.#publishAddresses?.join()) {
      this.#publishAddresses = addresses;
      this.#changed();
    }
    if (JSON.stringify(ingress) !== JSON.stringify(this.#settings)) {
      this.#settings = ingress;
      this.#changed();
    }
  }

  onPortReport(report: PortReport): void {
    const { log, published } = this.#deps;
    const { publishedPort: port, transport = "tcp" } = report;
    if (report.kind === "listen-failed") {
      const { error } = report;
      return log.write("warn", "cannot serve a published port", { port, transport, error });
    }
    // The launcher of a local cluster forwards only TCP ports on 127.0.0.1, so skip UDP.
    if (transport === "udp") return;
    this.#published.delete(port);
    this.#loopback.delete(port);
    if (report.kind === "listening") {
      if (report.hostAddress === undefined) this.#published.add(port);
      else this.#loopback.set(port, report.hostAddress);
    }
    const ports = [...this.#published].toSorted((a, b) => a - b);
    published(ports, this.#loopback);
  }

  /** The leader sends its certificates ahead of its tables. */
  leaderTableArrived(): void {
    if (this.#hasAllKeys) return;
    this.#hasAllKeys = true;
    if (this.#settings !== undefined) this.#changed();
  }

  /** Closes the published ports for good. With its last table, the node could only answer 503. */
  nodeRemoved(): void {
    this.#isRemoved = true;
    this.#changed();
  }

  /** Returns the time that a balancer gets to notice. */
  failHealthCheck(): number {
    if (this.#settings?.healthPath === undefined) return 0;
    this.#isStopping = true;
    this.#changed();
    return this.#settings.shutdownDelayMs ?? SHUTDOWN_DELAY_MS;
  }

  #changed(): void {
    if (this.#table !== undefined) this.serve(this.#table);
  }
}
