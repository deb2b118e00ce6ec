/** A whole simulated cluster that runs a shop's programs, with visitors and the leader's poller. */
import { assert, must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { Manager } from "@skein/manager/manager";
import { COMMAND_VERSION } from "@skein/manager/store/command-version";
import type { ClusterView } from "@skein/manager/store/view";
import type { ProgramFault, Release } from "../../support/bad-releases.ts";
import type { SimRandom } from "../sim-random.ts";
import { nodesReady } from "../world/run-seed.ts";
import type { SimNode } from "../world/sim-node.ts";
import { World } from "../world/world.ts";
import { repeat, type SimApp, SimIngress } from "./ingress.ts";
import { SimPoller } from "./poller.ts";

const BOOT_MS = 300;
const DOWN_MS = 2000;
const WAIT_MS_MAX = 900_000;

export type Role = keyof Release;

export interface Program extends ProgramFault {
  /** How long a migration runs. */
  readonly endsAfterMs?: number;
}

export interface ShopOptions {
  getProgram(role: Role, version: number): Program;
  /** Called for each manager process, before it starts. */
  readonly follow?: (manager: Manager) => void;
}

export class SimShop {
  readonly world: World;
  readonly random: SimRandom;
  readonly poller: SimPoller;
  /** How many visitors' requests have failed. */
  lost = 0;
  #lostAt = Number.NEGATIVE_INFINITY;
  readonly #programs = new Map<TaskId, { node: SimNode; fault: ProgramFault }>();
  /** By data plane, so that a reboot clears the counters. */
  readonly #ingresses = new Map<object, SimIngress>();

  constructor(seed: number, { getProgram, follow }: ShopOptions) {
    this.world = new World({ seed, managers: 3, workers: 3, ...(follow && { follow }) });
    this.random = this.world.random.fork("shop");
    const { world } = this;
    for (const node of world.workers) this.#runPrograms(node, getProgram);
    world.start();
    world.until(
      "a cluster",
      20_000,
      () => this.view?.cluster?.clusterVersion === COMMAND_VERSION && nodesReady(world),
    );
    this.poller = this.#startPoller();
  }

  get view(): ClusterView | undefined {
    return this.world.leader()?.liveManager?.view;
  }

  /** True if a visitor's request has just failed. */
  get isDown(): boolean {
    return this.world.clock.now() - this.#lostAt < DOWN_MS;
  }

  startVisitors(pauseMs: number): void {
    repeat(
      this.world.clock,
      () => pauseMs,
      () => {
        const entry = this.#getIngress(this.random.pick(this.world.workers));
        if (entry?.send({ client: "visitor", target: "/" }) !== false) return;
        this.lost += 1;
        this.#lostAt = this.world.clock.now();
      },
    );
  }

  /** The role and version of each process that the machines run: "web 1". */
  listVersions(): readonly string[] {
    return this.world.workers.flatMap(({ machine }) =>
      machine.running().map(({ spec: { env } }) => `${env["ROLE"]} ${env["V"]}`),
    );
  }

  reboot(node: SimNode | undefined): void {
    node?.lose();
    this.world.clock.after(this.random.between(500, 8000), () => node?.startAll());
  }

  waitFor(what: string, isDone: () => boolean): void {
    const { clock } = this.world;
    const deadline = clock.now() + WAIT_MS_MAX;
    for (; !isDone(); this.world.run(100))
      assert(clock.now() < deadline, () => `${what}: not within ${WAIT_MS_MAX} ms`);
  }

  #runPrograms(node: SimNode, getProgram: ShopOptions["getProgram"]): void {
    const { machine } = node;
    const { clock } = this.world;
    machine.began = ({ taskId, env }) => {
      const role = env["ROLE"] as Role;
      const fault = getProgram(role, Number(env["V"]));
      this.#programs.set(taskId, { node, fault });

      const process = must(machine.processes.get(taskId), "a process");
      process.isClosed = role === "web";
      process.isSick = fault.failsHealthCheck === true;
      clock.after(fault.listensAfterMs ?? BOOT_MS, () => {
        process.isClosed = fault.hasWrongPort === true;
      });

      const { crashesAfterMs, leaks, endsAfterMs = BOOT_MS } = fault;
      if (crashesAfterMs) clock.after(crashesAfterMs, () => machine.end(taskId, leaks ? 137 : 1));
      else if (role === "migrate") clock.after(endsAfterMs, () => machine.end(taskId, 0));
    };
  }

  readonly #respond: SimApp = (task) => {
    const { node, fault = {} } = this.#programs.get(task) ?? {};
    const process = node?.machine.processes.get(task);
    if (process?.state !== "running" || process.isClosed) return undefined;

    const effect = this.random.below(100) < (fault.percent ?? 100) ? fault.onRequest : undefined;
    if (effect === "crash") node?.machine.end(task, 1);
    return {
      status: effect ? 500 : (fault.refusesWith ?? 200),
      afterMs: effect === "hang" ? Infinity : 5,
    };
  };

  /** Visitors do not reach a machine that is off or has no routes yet. */
  #getIngress({ dataPlane, config }: SimNode): SimIngress | undefined {
    if (dataPlane === undefined || dataPlane.routes.length === 0) return undefined;
    const ingress =
      this.#ingresses.get(dataPlane) ??
      new SimIngress(this.world.clock, config.nodeId, this.#respond);
    this.#ingresses.set(dataPlane, ingress);
    ingress.setRoutes(dataPlane.routes);
    return ingress;
  }

  #startPoller(): SimPoller {
    const { world } = this;
    return new SimPoller({
      clock: world.clock,
      respond: this.#respond,
      getContext: () => {
        const manager = world.leader()?.liveManager;
        return manager && { view: manager.view, now: manager.storeNow() };
      },
      listIngresses: () =>
        new Map(
          world.workers.flatMap((node) => {
            const ingress = this.#getIngress(node);
            return ingress ? [[node.config.nodeId, ingress] as const] : [];
          }),
        ),
      mayProbe: (task) =>
        this.#programs.get(task)?.node.machine.processes.get(task)?.state === "running",
      hasWritten: () => false,
      propose: (command) => world.propose(command, () => undefined),
    });
  }
}
