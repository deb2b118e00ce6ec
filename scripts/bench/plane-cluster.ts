/** Two nodes in network namespaces, whose tasks have their own networks, as containers do. */
import type { PlaneName } from "@skein/common/model/cluster";
import type { BridgedHosts } from "../../test/hosts/network.ts";
import { NOBODY } from "../../test/kernel/rootless.ts";
import { Machine } from "../../test/support/machine.ts";
import { until } from "../../test/support/wait.ts";
import { SKEIN_ROOT } from "./engines.ts";

const DEADLINE_MS = 60_000;

export class PlaneCluster {
  readonly first: Machine;
  readonly second: Machine;
  readonly #plane: PlaneName;

  constructor(hosts: BridgedHosts, plane: PlaneName, firstHost: number) {
    const createMachine = (at: number): Machine => {
      const where = { address: hosts.address(at), inside: hosts.inside(at) };
      const user = plane === "rootless" ? { uid: NOBODY } : {};
      const machine = new Machine(at, { ...where, ...user, options: ["--plane", plane] });
      machine.root = SKEIN_ROOT;
      return machine;
    };
    this.#plane = plane;
    this.first = createMachine(firstHost);
    this.second = createMachine(firstHost + 1);
  }

  /** Starts the nodes, and the idle service `client` on the first. */
  async start(): Promise<void> {
    const { first, second } = this;
    await Promise.all([first.start(), second.start()]);
    await first.init();
    await second.join(first, (await until(DEADLINE_MS, "tokens", () => first.tokens())).Worker);
    await this.#skein("network", "create", "back");
    await this.create("client", ["sleep", "infinity"], first);
  }

  async create(name: string, command: readonly string[], on = this.second): Promise<void> {
    const options = `--detach --name ${name} --network back --own-network --workdir=/`.split(" ");
    const where = `--constraint=node.hostname==${on.name}`;
    // PostgreSQL needs a user with a name. A rootless node runs its tasks as itself.
    const user = this.#plane === "rootless" ? [] : [`--user=${NOBODY}`];
    await this.#skein("service", "create", ...options, ...user, where, "host", ...command);
  }

  exec(service: string, command: readonly string[]): Promise<string> {
    return this.#skein("exec", `${service}.1`, ...command);
  }

  /** Repeats the command until it succeeds. */
  async waitFor(service: string, command: readonly string[]): Promise<void> {
    await until(DEADLINE_MS, command.join(" "), () => this.exec(service, command).then(() => true));
  }

  async remove(): Promise<void> {
    await this.second.remove();
    await this.first.remove();
  }

  async #skein(...args: readonly string[]): Promise<string> {
    const { code, text } = await this.first.skein(...args);
    if (code !== 0) throw new Error(`skein ${args.join(" ")}: ${text}`);
    return text;
  }
}
