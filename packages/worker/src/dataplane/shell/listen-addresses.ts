/**
 * Follows the addresses on which published ports listen. Each gets its own socket, because a
 * wildcard socket would take the port from tasks and virtual IPs at 127.x.y.z, and could not reply
 * to a datagram from the address that it was sent to. Node.js has no netlink, so the host's
 * addresses are polled.
 *
 * Addresses that only a `local` route provides are not seen.
 */
import { networkInterfaces } from "node:os";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import { PUBLISH_ADDRESSES_MAX } from "@skein/common/limits";
import {
  listMatchingAddresses,
  PUBLISH_ADVERTISED,
  type PublishAddresses,
  type PublishingNode,
  resolvePublishAddresses,
  selectListenAddresses,
  selectOwnAddress,
} from "@skein/common/model/publish-addresses";
import { hasPublishedPorts } from "@skein/common/model/routes";
import { untilTickMs } from "@skein/common/time";
import type { FaultReport, MessageToDataPlane } from "../protocol.ts";

/** How often the host's addresses are read while a port is published on more than one. */
const ADDRESS_POLL_MS = 1000;

/** The addresses of the host's interfaces that are up. */
export function listInterfaceAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((all = []) => all.map((one) => one.address));
}

/** The address of this host at which clients of the node's advertised address arrive. */
export function findOwnAddress(node: PublishingNode): string {
  if (node.listenAddress === undefined) return node.address;
  return selectOwnAddress(node, listInterfaceAddresses());
}

export interface ListenAddressDeps {
  readonly config: PublishingNode;
  readonly clock: Clock;
  readonly log: Log;
  readonly changed: (hosts: readonly string[]) => void;
  readonly post: (report: FaultReport) => void;
}

export class ListenAddressWatcher {
  readonly #deps: ListenAddressDeps;
  #setting: PublishAddresses | undefined;
  #nodes: readonly string[] = [];
  #interfaces: readonly string[] = [];
  #hosts: readonly string[] | undefined;
  #isOverLimit: boolean | undefined;
  #hasPorts = false;
  #hasFailed = false;
  #isClosed = false;
  #timer: Timer | undefined;

  constructor(deps: ListenAddressDeps) {
    this.#deps = deps;
  }

  /** Call this before the ports of a table are opened. */
  handle(message: MessageToDataPlane): void {
    if (message.kind === "hosts") this.#nodes = message.hosts;
    else if (message.kind === "routes") {
      this.#setting = message.publishAddresses;
      this.#hasPorts = message.routes.some(hasPublishedPorts);
    } else return;
    this.#refresh();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #refresh(): void {
    if (this.#isClosed) return;
    if (!this.#hasPorts) return this.#reportLimit(false);
    const { config, log, changed } = this.#deps;
    const needsInterfaces = this.#setting !== undefined || config.listenAddress !== undefined;
    // Tables can be frequent. While the timer runs, it keeps the list fresh.
    if (needsInterfaces && this.#timer === undefined) this.#poll();
    const host = { interfaces: this.#interfaces, nodes: this.#nodes, listening: this.#hosts ?? [] };
    const hosts = selectListenAddresses(this.#setting, config, host);
    this.#reportLimit(
      hosts.length === PUBLISH_ADDRESSES_MAX &&
        listMatchingAddresses(this.#setting, config, host).length > hosts.length,
    );
    if (hosts.join() === this.#hosts?.join()) return;
    this.#hosts = hosts;
    if (this.#setting !== undefined) log.write("info", "published ports listen", { hosts });
    changed(hosts);
  }

  /** The first report also replaces that of a previous data plane. */
  #reportLimit(exceeded: boolean): void {
    if (exceeded === this.#isOverLimit) return;
    this.#isOverLimit = exceeded;
    this.#deps.post({ kind: "fault", name: "listen-addresses", isPresent: exceeded });
  }

  #poll(): void {
    const { config, clock, log } = this.#deps;
    try {
      this.#interfaces = listInterfaceAddresses();
      this.#hasFailed = false;
    } catch (error) {
      // The process may be out of descriptors. The last list stays, so no port closes.
      if (!this.#hasFailed) log.write("warn", "cannot list the host's addresses", { error });
      this.#hasFailed = true;
    }
    if (resolvePublishAddresses(this.#setting, config).join() === PUBLISH_ADVERTISED) return;
    this.#timer = clock.after(untilTickMs(clock.now(), ADDRESS_POLL_MS), () => {
      this.#timer = undefined;
      if (!this.#hasPorts) return;
      const before = JSON.stringify(this.#interfaces);
      this.#poll();
      if (JSON.stringify(this.#interfaces) !== before) this.#refresh();
    });
  }
}
