/** A simulated cluster with services and jobs, and random faults whose effects are known. */
import { must } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import type { ServiceSpec } from "@skein/common/model/service";
import type { SimRandom } from "../sim/sim-random.ts";
import { serviceSpec } from "../sim/world/operator.ts";
import type { SimNode } from "../sim/world/sim-node.ts";
import { World } from "../sim/world/world.ts";

export const REPLICAS = { web: 3, api: 1 } as const;
const ONCE = { kind: "replicated-job", completions: 1, concurrent: 1 } as const;
/** How long a job's task or a crashing task runs. */
const RUN_MS = 1500;

export class SimHistory {
  readonly world: World;
  readonly #random: SimRandom;
  readonly killed = new Set<SimNode>();
  /** Each of these is alone in its partition. */
  readonly isolated = new Set<SimNode>();
  /** While true, every task of `api` exits soon after its start. */
  isCrashing = false;
  /** The exit code of the newest run of the job `migrate`. */
  jobExitCode = 0;

  constructor(seed: number) {
    const world = new World({ seed, managers: 3, workers: 3 });
    this.world = world;
    this.#random = world.random.fork("history");
    world.start();
    world.until("every node", 20_000, () => {
      const nodes = world.leader()?.manager?.view.nodes.list() ?? [];
      return nodes.filter(({ status }) => status.state === "ready").length === world.nodes.length;
    });
    for (const { machine } of world.workers) {
      machine.began = ({ taskId, env }) => {
        world.clock.after(RUN_MS, () => {
          if (env["SERVICE"] === "migrate") machine.end(taskId, this.jobExitCode);
          if (env["SERVICE"] === "api" && this.isCrashing) machine.end(taskId, 1);
        });
      };
    }
    const specs: readonly ServiceSpec[] = [
      ...Object.entries(REPLICAS).map(([name, replicas]) =>
        buildSpec(name, { kind: "replicated", replicas }),
      ),
      buildSpec("migrate", ONCE),
      buildSpec("yearly", {
        ...ONCE,
        schedule: { cron: "0 3 1 7 *", missed: "skip", overlap: "skip" },
      }),
    ];
    for (const spec of specs)
      world.write({ kind: "create-service", serviceId: serviceId(spec.name), spec });
  }

  get lost(): readonly SimNode[] {
    return this.world.nodes.filter((node) => this.killed.has(node) || this.isolated.has(node));
  }

  /** Named as in `skein status`. */
  listBroken(): readonly string[] {
    return [
      ...this.lost.map(({ name }) => `node ${name}`),
      ...(this.isCrashing ? ["service api"] : []),
      ...(this.jobExitCode === 0 ? [] : ["service migrate"]),
    ];
  }

  /** The processes of a service that really run on these nodes. */
  listProcesses(service: string, nodes: readonly SimNode[]) {
    return nodes
      .flatMap(({ machine }) => machine.running())
      .filter(({ spec }) => spec.env["SERVICE"] === service);
  }

  /** Adds one random fault. One worker always stays, so that `api` has a node to crash on. */
  injectFault(): void {
    const random = this.#random;
    const { managers, workers } = this.world;
    const draw = random.below(6);
    if (draw === 0) return this.#startCrashing();
    if (this.lost.length === 0 && this.jobExitCode === 0 && random.once(3)) return this.#runJob(1);
    const candidates = (draw < 3 ? workers : managers).filter((node) => !this.lost.includes(node));
    if (candidates.length < 2) return;
    const node = must(candidates[random.below(candidates.length)], "a node");
    if (random.once(2)) {
      this.killed.add(node);
      return node.lose();
    }
    this.isolated.add(node);
    const rest = this.world.nodes.filter((other) => !this.isolated.has(other));
    const sides = [rest, ...[...this.isolated].map((alone) => [alone])];
    this.world.network.partition(sides.map((side) => side.map(({ config }) => config.address)));
  }

  repair(): void {
    this.world.network.heal();
    for (const node of this.killed) node.startAll();
    this.killed.clear();
    this.isolated.clear();
    this.isCrashing = false;
    if (this.jobExitCode !== 0) this.#runJob(0);
  }

  #startCrashing(): void {
    this.isCrashing = true;
    for (const node of this.world.workers) {
      for (const { spec } of this.listProcesses("api", [node])) node.machine.end(spec.taskId, 1);
    }
  }

  #runJob(exitCode: number): void {
    const { world } = this;
    world.until("a leader", 20_000, () => world.leader() !== undefined);
    const {
      id,
      version,
      spec: before,
    } = must(world.leader()?.manager?.view.serviceByName("migrate"), "the job");
    const spec = { ...before, task: { ...before.task, forceUpdate: version } };
    this.jobExitCode = exitCode;
    world.write({ kind: "update-service", serviceId: id, version, spec, rollback: false });
  }
}

function buildSpec(name: string, mode: ServiceSpec["mode"]): ServiceSpec {
  const spec = serviceSpec(name, 1, 0);
  const process = { ...spec.task.process, env: [`SERVICE=${name}`] };
  const restart = { condition: mode.kind === "replicated" ? "any" : "none", delayMs: 500 } as const;
  return { ...spec, mode, task: { ...spec.task, process, restart } };
}
