/**
 * The worker's side of the relay: how this node reaches others and is reached through managers. It
 * covers both listeners: the control port, and the data port in the data plane's thread.
 */
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Network } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { NodeDescription } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { DemotedNodes } from "@skein/common/relay/demoted-nodes";
import { formatNodeAddress } from "@skein/common/relay/node-address";
import { RelayClient } from "@skein/common/relay/relay-client";
import { RelayNetwork } from "@skein/common/relay/relay-network";
import { untilTickMs } from "@skein/common/time";
import type { RelayCall } from "@skein/common/wire/relay-messages";
import type { MessageFromDataPlane, MessageToDataPlaneHost } from "../dataplane/protocol.ts";

/** A worker's data-plane thread learns of a changed set of managers within this time. */
const RELAY_MANAGERS_POLL_MS = 1000;

export interface WorkerRelayDeps {
  readonly config: NodeConfig;
  readonly network: Network;
  readonly demoted?: DemotedNodes;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly dataPlane: {
    post(message: MessageToDataPlaneHost): void;
    onMessage(listener: (message: MessageFromDataPlane) => void): void;
  };
  /** The managers' addresses that the worker currently knows. */
  readonly managers: () => readonly string[];
  /** Called when the addresses that this node advertises have changed. */
  readonly changed: () => void;
}

export class WorkerRelay {
  readonly #deps: WorkerRelayDeps;
  readonly network: RelayNetwork;
  readonly #client: RelayClient;
  #lastPosted = "";
  #isClosed = false;

  constructor(deps: WorkerRelayDeps) {
    this.#deps = deps;
    const { config, managers } = deps;
    this.#client = new RelayClient({
      ...deps,
      control: `${config.address}:${config.controlPort}`,
      data: `${config.address}:${config.dataPort}`,
      changed: () => {
        this.#postState();
        deps.changed();
      },
      called: (call, manager) => this.#called(call, manager),
    });
    deps.dataPlane.onMessage((message) => {
      if (message.kind === "refused") this.#client.refuse(message.manager, message.refusal);
    });
    this.network = new RelayNetwork({
      ...deps,
      managers,
      self: config,
      host: config.address,
      isUnreachable: () => this.#client.isUnreachable,
    });
  }

  /** A local cluster shares one host, so its nodes skip the reachability check. */
  start(): void {
    if (!this.#deps.config.local) this.#client.start();
    this.#postPeriodically();
  }

  get isUnreachable(): boolean {
    return this.#client.isUnreachable;
  }

  /** Tells `done` whether a manager can dial this node's ports now. */
  check(done: (isReachable: boolean) => void): void {
    if (this.#deps.config.local) done(true);
    else this.#client.check(done);
  }

  /** Adds the relay to the description's addresses if this node cannot be dialled directly. */
  describe(description: NodeDescription): NodeDescription {
    const { via } = this.#client;
    if (via === undefined) return description;
    const [controlAddress, dataAddress] = [description.controlAddress, description.dataAddress].map(
      (address) => formatNodeAddress({ address, via }),
    ) as [string, string];
    return { ...description, controlAddress, dataAddress };
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  /** A relayed request for a `/stream` link goes to the data plane, which dials back itself. */
  #called(call: RelayCall, manager: string): string | undefined {
    if (call.path !== "/stream") return this.network.acceptCall(call, manager);
    this.#deps.dataPlane.post({ kind: "call", call, manager });
    return undefined;
  }

  #postPeriodically(): void {
    if (this.#isClosed) return;
    this.#postState();
    const { clock } = this.#deps;
    clock.after(untilTickMs(clock.now(), RELAY_MANAGERS_POLL_MS), () => this.#postPeriodically());
  }

  #postState(): void {
    const managers = this.#deps.managers();
    const { isUnreachable } = this.#client;
    const summary = `${isUnreachable} ${managers.join()}`;
    if (summary === this.#lastPosted) return;
    this.#lastPosted = summary;
    this.#deps.dataPlane.post({ kind: "reach", managers, isShut: isUnreachable });
  }
}
