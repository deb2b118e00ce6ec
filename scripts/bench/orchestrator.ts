/** A cluster of Skein or Swarm, one node per machine. Both get the same API requests. */
import { join } from "node:path";
import { fieldAt, listAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { requestApi } from "../../test/support/api-client.ts";
import { until } from "../../test/support/wait.ts";
import type { BenchMachine } from "./machine.ts";
import { CONFIG_WRITE, type ReplicatedStore } from "./replicated-store.ts";

const MANAGERS = 3;
const WAIT_MS_MAX = 90_000;

interface ImageArchive {
  readonly archive: string;
  readonly name: string;
}

export interface Engine {
  readonly name: string;
  /** The file name of its API's socket, in the directory that `command` gets. */
  readonly socket: string;
  command(directory: string, nodeName: string): readonly string[];
  /** Gets the sockets of the nodes. Returns the image's name for a service. */
  loadImage(image: ImageArchive, manager: string, workers: readonly string[]): Promise<string>;
}

export class Orchestrator implements ReplicatedStore {
  readonly name: string;
  readonly write = CONFIG_WRITE;
  readonly targets: readonly string[];
  /** The first three are the managers. */
  readonly machines: readonly BenchMachine[];
  readonly workers: readonly BenchMachine[];
  readonly #engine: Engine;
  readonly #byNodeId = new Map<string, BenchMachine>();

  constructor(engine: Engine, machines: readonly BenchMachine[]) {
    this.name = engine.name;
    this.#engine = engine;
    this.machines = machines;
    this.workers = machines.slice(MANAGERS);
    this.targets = machines.slice(0, MANAGERS).map((machine) => this.#socketOf(machine));
  }

  async start(): Promise<void> {
    const servers = this.machines.map((machine, at) => ({
      machine,
      server: machine.run(this.#engine.command(machine.directory, `node-${at + 1}`)),
    }));
    for (const { machine, server } of servers) {
      await server.waitUntil(() => callDockerApi(this.#socketOf(machine), "GET /_ping"));
    }
    const [first, ...others] = this.machines;
    await this.#enter(must(first, "a manager"), "init", {});
    const swarm = await until(WAIT_MS_MAX, "join tokens", () => this.call("GET /swarm"));
    for (const machine of others) {
      const role = this.workers.includes(machine) ? "Worker" : "Manager";
      const JoinToken = textAt(swarm, "JoinTokens", role);
      await this.#enter(machine, "join", { RemoteAddrs: [`${first?.address}:2377`], JoinToken });
    }
    await this.waitForNodes();
  }

  loadImage(image: ImageArchive): Promise<string> {
    const workers = this.workers.map((machine) => this.#socketOf(machine));
    return this.#engine.loadImage(image, must(this.targets[0], "a manager"), workers);
  }

  /** Sends a request to the first manager. */
  call(what: string, body?: object): Promise<unknown> {
    return callDockerApi(must(this.targets[0], "a manager"), what, body);
  }

  findMachine(nodeId: string): BenchMachine {
    return must(this.#byNodeId.get(nodeId), `node ${nodeId}`);
  }

  findLeader(): Promise<string> {
    return until(WAIT_MS_MAX, `${this.name} has a leader`, async () => {
      const nodes = listAt(await this.call("GET /nodes"));
      const leader = nodes.find((node) => fieldAt(node, "ManagerStatus", "Leader") === true);
      return this.#socketOf(this.findMachine(textAt(leader, "ID")));
    });
  }

  async waitForNodes(): Promise<void> {
    await until(WAIT_MS_MAX, `all nodes of ${this.name} are ready`, async () => {
      const nodes = listAt(await this.call("GET /nodes"));
      return nodes.every((node) => textAt(node, "Status", "State") === "ready");
    });
  }

  async #enter(machine: BenchMachine, how: "init" | "join", request: object): Promise<void> {
    const socket = this.#socketOf(machine);
    const addresses = { ListenAddr: machine.address, AdvertiseAddr: machine.address };
    await callDockerApi(socket, `POST /swarm/${how}`, { ...addresses, ...request });
    const info = await until(WAIT_MS_MAX, "its id", () => callDockerApi(socket, "GET /info"));
    this.#byNodeId.set(textAt(info, "Swarm", "NodeID"), machine);
  }

  #socketOf({ directory }: BenchMachine): string {
    return join(directory, this.#engine.socket);
  }
}

/** Returns the body of the response, or throws its error. */
export async function callDockerApi(socket: string, what: string, body?: object): Promise<unknown> {
  const response = await requestApi(socket, what, { body, timeoutMs: 60_000 });
  if (response.status >= 300) throw new Error(`${what}: ${response.status} ${response.message}`);
  return response.body;
}
