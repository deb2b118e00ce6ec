/**
 * Decides where each client goes while connections are steered, and what that means for the runs.
 *
 * Invariants:
 * S1. Only a run's own connection to a port of its replica's service is steered.
 * S2. A run is `whole` only if no connection that may have been its own has gone elsewhere.
 */
import type { ClientOwner } from "./client-sessions.ts";
import { getReplicaService } from "./replica-numbers.ts";
import type { SteeringOutcome } from "./steering-protocol.ts";

export interface SteeredClient {
  readonly port: number;
  /** The replica whose own address the client has dialled. Undefined for the published port. */
  readonly dialled: string | undefined;
}

interface Run {
  readonly replica: string;
  pid: number | undefined;
  hasReached: boolean;
  hasEscaped: boolean;
}

export class SteeredRuns {
  readonly #runs = new Map<number, Run>();
  readonly #services: ReadonlyMap<number, ReadonlySet<string>>;

  /** Takes the services of each port. */
  constructor(services: ReadonlyMap<number, ReadonlySet<string>>) {
    this.#services = services;
  }

  begin(id: number, replica: string): void {
    this.#runs.set(id, { replica, pid: undefined, hasReached: false, hasEscaped: false });
  }

  setPid(id: number, pid: number | undefined): void {
    const run = this.#runs.get(id);
    if (run !== undefined) run.pid = pid;
  }

  /** Clients are about to be routed although the run's pid is not known. */
  miss(id: number): void {
    const run = this.#runs.get(id);
    if (run !== undefined) run.hasEscaped = true; // S2
  }

  listPids(): ReadonlySet<number> {
    return new Set([...this.#runs.values()].flatMap(({ pid }) => pid ?? []));
  }

  /** Returns the replica that gets the client, or undefined if it is balanced. */
  route({ port, dialled }: SteeredClient, owner: ClientOwner): string | undefined {
    const services = this.#services.get(port);
    const concerned = [...this.#runs.values()].filter(({ replica }) => {
      const service = getReplicaService(replica);
      return dialled === undefined
        ? services?.has(service)
        : getReplicaService(dialled) === service;
    });
    const own = concerned.findLast(({ pid }) => pid === owner);
    // On a shared port, only a request's host and path show which service it is for.
    const replica = dialled ?? (services?.size === 1 ? own?.replica : undefined); // S1

    if (own !== undefined && own.replica === replica) own.hasReached = true;
    for (const run of concerned) {
      const mayOwn = run === own || owner === "unknown";
      if (mayOwn && run.replica !== replica) run.hasEscaped = true; // S2
    }
    return replica;
  }

  end(id: number): SteeringOutcome {
    const run = this.#runs.get(id);
    this.#runs.delete(id);
    if (run?.hasReached !== true) return "none";
    return run.hasEscaped ? "part" : "whole";
  }
}
