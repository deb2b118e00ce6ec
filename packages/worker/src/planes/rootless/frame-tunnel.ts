/**
 * Carries frames between a socket in the tasks' network and links to other hosts. It carries all
 * frames of an inner network, and those of encrypted networks on the kernel plane.
 */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { LinkReceiver, Network, PeerIdentity } from "@skein/common/io/network";
import type { ServiceRoute } from "@skein/common/model/routes";
import { ENCRYPTED_PORT } from "../kernel/rules.ts";
import { toInnerAddress } from "./frame.ts";
import { FRAMES_SWEEP_MS, TunnelLinks } from "./frame-links.ts";
import { countDroppedFrame, FrameSocket } from "./frame-socket.ts";
import type { BindAddress } from "./socket-broker.ts";

export interface FrameTunnelOptions {
  /** The node's address, as other nodes know it. */
  readonly address: string;
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** The query parameter of a frame link. It holds the dialling host's inner address. */
const FRAMES = "frames";

export class FrameTunnel {
  readonly #options: FrameTunnelOptions;
  readonly #links: TunnelLinks;
  #socket: FrameSocket | undefined;
  #timer: Timer | undefined;

  constructor(options: FrameTunnelOptions) {
    this.#options = options;
    const { network, clock, metrics, address } = options;
    const self = toInnerAddress(address);
    const query = new URLSearchParams({ [FRAMES]: self }).toString();
    this.#links = new TunnelLinks({
      self,
      dial: ({ nodeId: expect, dataAddress }, receiver, isSilent) => {
        network.dial({ address: dataAddress, path: "/stream", query, expect, isSilent }, receiver);
      },
      deliver: (frame) => this.#socket?.deliver(frame),
      dropped: (reason) => countDroppedFrame(metrics, reason),
      now: () => clock.now(),
    });
  }

  /** Sets the socket to which frames from other hosts go. Until then links are refused. */
  connect(socket: FrameSocket): void {
    if (this.#socket === undefined) this.#sweep();
    this.#socket = socket;
  }

  /** Carries the frames of the kernel plane's encrypted networks. */
  connectToHostNetwork(): void {
    const onFrame = (frame: Uint8Array): void => this.send(frame);
    this.connect(new FrameSocket({ ...this.#options, open, port: ENCRYPTED_PORT, onFrame }));
  }

  send(frame: Uint8Array): void {
    this.#links.send(frame);
  }

  /** Returns undefined if the link does not carry frames. */
  accept(peer: PeerIdentity, query: URLSearchParams): LinkReceiver | string | undefined {
    const host = query.get(FRAMES);
    if (host === null) return undefined;
    if (this.#socket === undefined) return "no task on this node has a network of its own";
    return this.#links.accept(peer, host);
  }

  routes(routes: readonly ServiceRoute[]): void {
    this.#links.routes(routes);
  }

  shut(): void {
    this.#timer?.cancel();
    this.#links.shut();
    this.#socket?.close();
  }

  #sweep(): void {
    this.#timer = this.#options.clock.after(FRAMES_SWEEP_MS, () => {
      this.#links.sweep();
      this.#sweep();
    });
  }
}

async function open(at: BindAddress): Promise<Socket> {
  const socket = createSocket("udp4");
  socket.bind({ ...at, exclusive: true });
  await once(socket, "listening");
  return socket;
}
