/**
 * Asks the launcher to send all connections of one run of a command to one replica, although the
 * command uses the published port. steering-session.ts is the other end.
 */
import { connect, type Socket } from "node:net";
import { fail, ok, type Result } from "@skein/common/result";
import { getSteeringSocketPath } from "./paths.ts";
import { resolveSocketDirectory } from "./state-directory.ts";
import {
  onSteeringMessages,
  type SteeringOutcome,
  sendSteeringMessage,
  steeringResponseSchema,
} from "./steering-protocol.ts";

export type { SteeringOutcome };

/** A launcher answers much sooner, unless it is suspended. */
const START_TIMEOUT_MS = 30_000;
const OUTCOME_TIMEOUT_MS = 5000;

export interface SteeredRun {
  /** Call in the same tick as `spawn`, even if that failed. The process must lead a session. */
  started(pid: number | undefined): void;
  /** Call after the command has ended. Never rejects. */
  end(): Promise<SteeringOutcome>;
}

export interface Steering {
  /** Call right before `spawn`. `replica` is a name such as "web.1". */
  beginRun(replica: string): SteeredRun;
  /** The end of this process has the same effect. */
  close(): void;
}

/** Covers the services' published TCP ports. The error is a clause that says why it cannot. */
export function startSteering(
  stateDir: string,
  services: readonly string[],
): Promise<Result<Steering, string>> {
  const socket = connect(getSteeringSocketPath(resolveSocketDirectory(stateDir))).unref();
  const client = new SteeringClient(socket);
  sendSteeringMessage(socket, { do: "start", services });

  return new Promise((resolve) => {
    const finish = (error: string | undefined): void => {
      clearTimeout(timer);
      if (error !== undefined) socket.destroy();
      resolve(error === undefined ? ok(client) : fail(error));
    };
    const timer = setTimeout(() => finish("the launcher does not respond"), START_TIMEOUT_MS);
    socket.once("close", () => finish("the launcher is not running, or is of an earlier release"));
    onSteeringMessages(socket, steeringResponseSchema, (response) => {
      if (response.kind === "started") finish(response.error);
      else client.settle(response.run, response.outcome);
    });
  });
}

class SteeringClient implements Steering {
  readonly #socket: Socket;
  readonly #ending = new Map<number, (outcome: SteeringOutcome) => void>();
  #lastRun = 0;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.once("close", () => {
      for (const run of this.#ending.keys()) this.settle(run, "none");
    });
  }

  beginRun(replica: string): SteeredRun {
    this.#lastRun += 1;
    const run = this.#lastRun;
    sendSteeringMessage(this.#socket, { do: "begin", run, replica });
    return {
      started: (pid) => sendSteeringMessage(this.#socket, { do: "spawned", run, pid }),
      end: () => this.#end(run),
    };
  }

  close(): void {
    this.#socket.destroy();
  }

  settle(run: number, outcome: SteeringOutcome): void {
    this.#ending.get(run)?.(outcome);
    this.#ending.delete(run);
  }

  #end(run: number): Promise<SteeringOutcome> {
    if (this.#socket.destroyed) return Promise.resolve("none");
    sendSteeringMessage(this.#socket, { do: "end", run });
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.settle(run, "none"), OUTCOME_TIMEOUT_MS);
      this.#ending.set(run, (outcome) => {
        clearTimeout(timer);
        resolve(outcome);
      });
    });
  }
}
