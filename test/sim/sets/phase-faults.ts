/** Crashes, reboots and cuts off the leader, source and target of an operation, in every phase. */
import { OPERATION_PHASES, type VolumeSet } from "@skein/common/model/volume-set";
import type { SimNode } from "../world/sim-node.ts";
import type { SetWorld } from "./set-world.ts";

const ROLES = ["leader", "source", "target"] as const;
const KINDS = ["crash", "reboot", "partition"] as const;
const FAULTS = ROLES.flatMap((role) => KINDS.map((kind) => ({ role, kind })));
type Fault = (typeof FAULTS)[number];

export class PhaseFaults {
  /** Counts a fault only if its node was up, and the phase had not ended. */
  readonly counts: Record<string, number> = Object.fromEntries(
    OPERATION_PHASES.flatMap((phase) => FAULTS.map((fault) => [describe(fault, phase), 0])),
  );
  readonly #sim: SetWorld;
  readonly #isolated: SimNode[] = [];

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  phaseBegan({ id, operation }: VolumeSet): void {
    const { world, random, history } = this.#sim;
    if (operation === undefined || !random.once(operation.kind === "move" ? 3 : 2)) return;
    const fault = random.pick(FAULTS);
    world.clock.after(random.between(0, random.pick([5, 30, 200])), () => {
      const set = history.view.volumeSets.get(id);
      if (!this.#sim.isFaulty || set?.operation === undefined) return;
      const { previous = set.owner, target, phase } = set.operation;
      const name = {
        leader: world.leader()?.name,
        source: previous?.nodeName,
        target: target?.nodeName,
      }[fault.role];
      const node = world.nodes.find((one) => one.name === name);
      if (node?.workerLives !== true) return;
      const key = describe(fault, phase);
      world.note(`fault: ${key}, ${node.name}`);
      this.counts[key] = (this.counts[key] ?? 0) + 1;
      const heal = this.#inject(fault, node);
      world.clock.after(random.between(50, random.once(4) ? 15_000 : 2000), heal);
    });
  }

  /** Returns the function that connects the node again. */
  isolate(node: SimNode): () => void {
    this.#isolated.push(node);
    this.#cut();
    return () => {
      this.#isolated.splice(this.#isolated.indexOf(node), 1);
      this.#cut();
    };
  }

  #inject({ role, kind }: Fault, node: SimNode): () => void {
    if (kind === "partition") return this.isolate(node);
    if (kind === "reboot") node.lose();
    else if (role === "leader") node.killManager(false);
    else node.killWorker();
    return () => node.startAll();
  }

  #cut(): void {
    const { network, nodes } = this.#sim.world;
    const rest = nodes.filter((node) => !this.#isolated.includes(node));
    const groups = [rest, ...[...new Set(this.#isolated)].map((node) => [node])];
    network.partition(groups.map((group) => group.map(({ config }) => config.address)));
  }
}

function describe({ role, kind }: Fault, phase: string): string {
  return `${kind} of the ${role} while ${phase}`;
}
