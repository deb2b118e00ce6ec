/** The launcher's two ways to one replica: its own address, and steering at the published port. */
import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import { HAS_PROCFS } from "@skein/common/system/process/ps";
import { ConnectionHandover } from "./connection-handover.ts";
import { PortTakeover, type PortTakeoverDeps } from "./port-takeover.ts";
import { ReplicaPorts, type ReplicaPortsDeps } from "./replica-ports.ts";
import { SteeredRuns } from "./steered-runs.ts";
import {
  onSteeringMessages,
  sendSteeringMessage,
  steeringRequestSchema,
} from "./steering-protocol.ts";
import { SteeringSession } from "./steering-session.ts";

/** The takeover of each port searches all processes. */
const STEERED_PORTS_MAX = 64;

type ReplicaAccessDeps = Omit<ReplicaPortsDeps & PortTakeoverDeps, "connections" | "onClient">;

interface ActiveSteering {
  readonly control: Socket;
  readonly ports: readonly number[];
  readonly session: SteeringSession;
  /** Resolves when the ports are back with the nodes. */
  readonly ended: Promise<void>;
}

export class ReplicaAccess {
  readonly connections = new ConnectionHandover();
  readonly replicas: ReplicaPorts;
  readonly takeover: PortTakeover;
  #steering: ActiveSteering | undefined;

  constructor(deps: ReplicaAccessDeps) {
    const { connections } = this;
    this.takeover = new PortTakeover({ connections, ...deps });
    this.replicas = new ReplicaPorts({
      connections,
      onClient: (socket, port, dialled) => {
        if (this.#steering?.ports.includes(port))
          this.#steering.session.accept(socket, { port, dialled });
        else this.replicas.pass(socket, port, dialled);
      },
      ...deps,
    });
  }

  /** Call when a node's process has exited. */
  forget(child: ChildProcess): void {
    this.replicas.forget(child);
    this.connections.setTakesConnections(child, false);
  }

  /** Serves a client of the steering socket. */
  serveSteering(control: Socket): void {
    onSteeringMessages(control.unref(), steeringRequestSchema, async (request) => {
      if (request.do === "start") {
        const error = await this.#start(control, request.services);
        sendSteeringMessage(control, { kind: "started", error });
        if (error !== undefined) control.destroySoon();
      } else if (this.#steering?.control === control) this.#steering.session.handle(request);
    });
  }

  /** Returns the reason if it cannot. */
  async #start(control: Socket, services: readonly string[]): Promise<string | undefined> {
    if (!HAS_PROCFS) return "this system does not show which process has opened a connection";
    if (this.#steering?.control.destroyed) await this.#steering.ended;
    if (this.#steering !== undefined) return "another test is steering this cluster's connections";
    const byPort = this.replicas.indexServices();
    const ports = [...byPort.keys()].filter((port) =>
      services.some((service) => byPort.get(port)?.has(service)),
    );
    if (ports.length === 0) return "no task on this machine has a published TCP port";
    if (ports.length > STEERED_PORTS_MAX)
      return `more than ${STEERED_PORTS_MAX} ports are published`;
    if (control.destroyed) return "the client has left";

    const session = new SteeringSession(control, new SteeredRuns(byPort), this);
    const begun = this.takeover.begin(ports, (socket, port) =>
      session.accept(socket, { port, dialled: undefined }),
    );
    const closed = new Promise((resolve) => control.once("close", resolve));
    const ended = Promise.allSettled([begun, closed]).then(() => {
      this.#steering = undefined;
      this.takeover.end();
    });
    this.#steering = { control, ports, session, ended };
    const result = await begun;
    return result.ok ? undefined : result.error;
  }
}
