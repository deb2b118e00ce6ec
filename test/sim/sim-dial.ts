/** One simulated dial: the handshake, the listener's decision, and the link's two ends. */
import { must } from "@skein/common/assert";
import type { Dial, DialTarget, Link, LinkCloseInfo, LinkReceiver } from "@skein/common/io/network";
import { chooseTlsTimeoutMs } from "@skein/common/io/tls-timeout";
import { DIAL_TIMEOUT_MS } from "@skein/common/limits";
import { readRefusalCause, SPLIT_REFUSAL } from "@skein/common/trust/refusal-cause";
import type { SimProcessClock } from "./sim-clock.ts";
import { SimLink } from "./sim-link.ts";
import type { Endpoint, Service } from "./sim-network.ts";

/** One-way trips before the listener decides: SYN, SYN-ACK, two for TLS, the upgrade request. */
const HANDSHAKE_TRIPS = 5;
const RETRANSMIT_MS = 200;

export class SimDial implements Dial {
  readonly #endpoint: Endpoint;
  readonly #target: DialTarget;
  readonly #receiver: LinkReceiver;
  #timer: { cancel(): void } | undefined;
  #isConnected = false;
  #link: SimLink | undefined;
  #done = false;

  constructor(endpoint: Endpoint, target: DialTarget, receiver: LinkReceiver) {
    this.#endpoint = endpoint;
    this.#target = target;
    this.#receiver = receiver;
    this.#restartDeadline(DIAL_TIMEOUT_MS);
    endpoint.process.clock.deliver(this.#trips(1), () => this.#arrive());
  }

  isConnected(): boolean {
    return this.#isConnected;
  }

  cancel(): void {
    this.#fail({ kind: "closed", reason: "cancelled" });
    if (this.#link?.isOpen() === true) this.#link.close("cancelled");
  }

  /** Fails the dial because the listening process was killed. */
  reset(): void {
    if (this.#silent()) return;
    const end: LinkCloseInfo = {
      kind: "closed",
      reason: "the connection was lost while it opened",
    };
    this.#endpoint.process.clock.deliver(this.#trips(1), () => this.#fail(end));
  }

  #restartDeadline(timeoutMs: number): void {
    const { clock } = this.#endpoint.process;
    const reason = `no response from ${this.#target.address} within ${timeoutMs} ms`;
    this.#timer?.cancel();
    this.#timer = clock.after(timeoutMs, () => this.#fail({ kind: "timeout", reason }));
  }

  #trips(count: number): number {
    let total = 0;
    for (let trip = 0; trip < count; trip += 1) total += this.#endpoint.network.wire.travelMs(0);
    return total;
  }

  #hosts(): readonly [string, string] {
    return [this.#endpoint.process.host, this.#target.address.split(":")[0] ?? ""];
  }

  #silent(): boolean {
    const [own, other] = this.#hosts();
    const { wire } = this.#endpoint.network;
    return wire.isCut(own, other) || wire.isCut(other, own);
  }

  /** Whether the dial gets no answer: a cut, or a firewall that blocks only inbound dials. */
  #unanswered(): boolean {
    const [own, other] = this.#hosts();
    return this.#silent() || (own !== other && this.#endpoint.network.isShielded(other));
  }

  /** The first packet reaches the target host. */
  #arrive(): void {
    const { network, process } = this.#endpoint;
    if (this.#done || this.#unanswered()) return;
    const service = network.services.get(this.#target.address);
    if (service === undefined) {
      const reason = `connect ECONNREFUSED ${this.#target.address}`;
      process.clock.deliver(this.#trips(1), () => this.#fail({ kind: "refused", reason }));
      return;
    }
    const { owner } = service;
    owner.knocking.add(this);
    this.#isConnected = true;
    this.#restartDeadline(chooseTlsTimeoutMs(this.#target));
    if (network.dropsTls(...this.#hosts())) return;
    if (this.#target.isProbe) {
      const rejected = (): void => this.#fail({ kind: "protocol", reason: "no shared cipher" });
      owner.process.clock.deliver(this.#trips(2) + network.backlogMs(owner.process.host), () => {
        owner.knocking.delete(this);
        process.clock.deliver(this.#trips(1), rejected);
      });
      return;
    }
    const workMs = Math.max(...this.#hosts().map((host) => network.queueHandshake(host)));
    const delayMs = this.#trips(HANDSHAKE_TRIPS - 1) + workMs;
    owner.process.clock.deliver(delayMs, () => this.#decided(service));
  }

  /** Runs in the listening process. */
  #decided(service: Service): void {
    if (!this.#done && this.#silent()) {
      // TCP retransmits, so the handshake goes on if the cut heals in time.
      service.owner.process.clock.deliver(RETRANSMIT_MS, () => this.#decided(service));
      return;
    }
    service.owner.knocking.delete(this);
    if (this.#done) return;
    const error = this.#decide(service);
    if (typeof error === "function") return this.#open(service, error());
    this.#endpoint.process.clock.deliver(this.#trips(1), () => this.#fail(error));
  }

  #decide(service: Service): LinkCloseInfo | (() => LinkReceiver) {
    const dialler = this.#endpoint.process.identity;
    const own = service.owner.process.identity;
    const { path, query } = this.#target;
    if (dialler.clusterId !== own.clusterId) {
      const reason = `This node belongs to cluster ${own.clusterId}, not ${dialler.clusterId}.`;
      return { kind: "forbidden", reason };
    }
    const isRemoval = service.owner.removed.has(dialler.nodeId) && path !== "/split-brain";
    if (isRemoval && service.owner.isSplit()) return { kind: "forbidden", reason: SPLIT_REFUSAL };
    const refuse = (reason: string): LinkCloseInfo => {
      const isFormer = (node: string): boolean => this.#endpoint.removed.has(node);
      const cause = readRefusalCause({ by: own, isRemoval, reason }, dialler.clusterId, isFormer);
      return { kind: "forbidden", reason, ...(cause && { cause }) };
    };
    if (isRemoval) return refuse(`Node ${dialler.nodeId} was removed from the cluster.`);
    const accept = service.accept[path];
    if (accept === undefined) {
      return { kind: "protocol", reason: `Nothing is served at ${path} here.` };
    }
    const receiver = accept(dialler, new URLSearchParams(query ?? ""));
    return typeof receiver === "string" ? refuse(receiver) : () => receiver;
  }

  #open(service: Service, serverReceiver: LinkReceiver): void {
    const { toClient, serverEnd } = this.#pair(service.owner, serverReceiver);
    toClient.put({ kind: "open" });
    serverEnd.open();
  }

  #pair(server: Endpoint, serverReceiver: LinkReceiver) {
    const client = this.#endpoint;
    const network = this.#endpoint.network;
    let ended = 0;
    const released = (endpoint: Endpoint, end: () => SimLink) => () => {
      endpoint.links.delete(end());
      ended += 1;
      if (ended === 2) network.disconnect([pipes.toServer, pipes.toClient]);
    };
    const clientEnd: SimLink = new SimLink({
      ...this.#half(server, client.process.clock),
      remote: this.#target.address,
      receiver: { ...bound(this.#receiver), opened: (link) => this.#opened(link) },
      out: () => pipes.toServer,
      in: () => pipes.toClient,
      released: released(client, () => clientEnd),
    });
    const serverEnd: SimLink = new SimLink({
      ...this.#half(client, server.process.clock),
      remote: `${client.process.host}:0`,
      receiver: serverReceiver,
      out: () => pipes.toClient,
      in: () => pipes.toServer,
      released: released(server, () => serverEnd),
    });
    const pipes = network.connect(
      {
        ...client.process,
        arrived: (item) => clientEnd.take(item),
        drained: () => client.process.clock.deliver(0, () => clientEnd.drained()),
      },
      {
        ...server.process,
        arrived: (item) => serverEnd.take(item),
        drained: () => server.process.clock.deliver(0, () => serverEnd.drained()),
      },
    );
    client.links.add(clientEnd);
    server.links.add(serverEnd);
    this.#link = clientEnd;
    return { toClient: pipes.toClient, serverEnd };
  }

  #half(peer: Endpoint, clock: SimProcessClock) {
    const { wire } = this.#endpoint.network;
    const responsive = () => !this.#silent() && peer.process.clock.state() === "running";
    return { peer: peer.process.identity, clock, wire, responsive };
  }

  /** The listener's answer has reached the dialler, which now checks the peer's identity. */
  #opened(link: Link): void {
    if (this.#done) return;
    const { expect, expectRole, address } = this.#target;
    const { nodeId, role } = link.peer;
    if (expect !== undefined && expect !== nodeId) {
      this.#misfit(`${address}: the node at this address is ${nodeId}, not ${expect}`);
    } else if (expectRole !== undefined && expectRole !== role) {
      this.#misfit(`${address}: node ${nodeId} is a ${role}, not a ${expectRole}`);
    } else if (this.#endpoint.removed.has(nodeId) && this.#target.path !== "/split-brain") {
      this.#misfit(`Node ${nodeId} was removed from the cluster.`);
    } else {
      this.#finish();
      this.#receiver.opened(link);
    }
  }

  #misfit(reason: string): void {
    this.#finish();
    must(this.#link, "the link that opened").fail({ kind: "forbidden", reason });
  }

  #fail(end: LinkCloseInfo): void {
    if (!this.#finish()) return;
    // If the link already exists, fail it at both ends. The link then notifies the receiver.
    if (this.#link !== undefined) this.#link.fail(end);
    else this.#endpoint.process.clock.deliver(0, () => this.#receiver.closed(end));
  }

  #finish(): boolean {
    if (this.#done) return false;
    this.#done = true;
    this.#timer?.cancel();
    return true;
  }
}

/** Wraps the receiver's methods as own properties, because a spread omits class methods. */
function bound(receiver: LinkReceiver): LinkReceiver {
  return {
    opened: (link) => receiver.opened(link),
    message: (bytes) => receiver.message(bytes),
    closed: (end) => receiver.closed(end),
    drained: () => receiver.drained?.(),
  };
}
