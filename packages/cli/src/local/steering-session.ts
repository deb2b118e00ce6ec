/**
 * Steers connections for one client of the steering socket, until that client closes it or dies.
 * Clients of the published ports are attributed in batches, since each batch reads a socket table.
 */
import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pollUntil } from "@skein/common/system/poll";
import { ClientSessions } from "./client-sessions.ts";
import type { PortTakeover } from "./port-takeover.ts";
import type { ReplicaPorts } from "./replica-ports.ts";
import { type SteeredClient, SteeredRuns } from "./steered-runs.ts";
import { type SteeringRequest, sendSteeringMessage } from "./steering-protocol.ts";

/** Clients wait this long for the pid of a command that is being spawned. */
const SPAWN_POLL = { timeoutMs: 1000, intervalMs: 1 };
/** A batch ends with this many clients, even if more keep arriving. */
const BATCH_MAX = 256;

export interface SteeringDeps {
  readonly replicas: Pick<ReplicaPorts, "pass">;
  readonly takeover: Pick<PortTakeover, "pass">;
}

export class SteeringSession {
  readonly #control: Socket;
  readonly #deps: SteeringDeps;
  readonly #runs: SteeredRuns;
  readonly #sessions = new ClientSessions();
  readonly #clients: (SteeredClient & { readonly socket: Socket })[] = [];
  readonly #spawning = new Set<number>();
  readonly #ending: number[] = [];
  #isWorking = false;

  constructor(control: Socket, runs: SteeredRuns, deps: SteeringDeps) {
    this.#control = control;
    this.#runs = runs;
    this.#deps = deps;
  }

  handle(request: Exclude<SteeringRequest, { readonly do: "start" }>): void {
    if (request.do === "begin") {
      this.#spawning.add(request.run);
      return this.#runs.begin(request.run, request.replica);
    }
    this.#spawning.delete(request.run);
    if (request.do === "spawned") return this.#runs.setPid(request.run, request.pid);
    this.#ending.push(request.run);
    void this.#work();
  }

  accept(socket: Socket, client: SteeredClient): void {
    this.#clients.push({ socket, ...client });
    void this.#work();
  }

  async #work(): Promise<void> {
    if (this.#isWorking) return;
    this.#isWorking = true;
    while (this.#clients.length + this.#ending.length > 0) {
      const ending = this.#ending.splice(0);
      await this.#gather();
      await this.#passBatch();
      for (const run of ending)
        sendSteeringMessage(this.#control, { kind: "ended", run, outcome: this.#runs.end(run) });
    }
    this.#isWorking = false;
  }

  /**
   * Waits until a whole poll of the sockets brings no client. By then, the `begin` that preceded a
   * client has been read, and the last client of a run that has ended has been accepted.
   */
  async #gather(): Promise<void> {
    for (let seen = -1; seen < this.#clients.length && seen < BATCH_MAX; ) {
      seen = this.#clients.length;
      await nextTurn();
      await nextTurn();
    }
  }

  async #passBatch(): Promise<void> {
    const batch = this.#clients.splice(0);
    if (batch.length === 0) return;
    const spawning = [...this.#spawning];
    await pollUntil(() => !spawning.some((run) => this.#spawning.has(run)), SPAWN_POLL);
    // The other process may be suspended, and must not delay every batch.
    for (const run of spawning) if (this.#spawning.delete(run)) this.#runs.miss(run);

    const pids = this.#runs.listPids();
    const sockets = batch.map(({ socket }) => socket);
    const owners = pids.size === 0 ? [] : this.#sessions.findOwners(sockets, pids);
    for (const [at, client] of batch.entries()) {
      const replica = this.#runs.route(client, owners[at] ?? "other");
      if (replica === undefined) this.#deps.takeover.pass(client.socket, client.port);
      else this.#deps.replicas.pass(client.socket, client.port, replica);
    }
  }
}
