/** Draws constraints and node labels, and evaluates them without the product's help. */
import { must } from "@skein/common/assert";
import type { Node } from "@skein/common/model/node";
import type { ServiceSpec } from "@skein/common/model/service";
import type { Command } from "@skein/manager/store/command";
import type { SimRandom } from "../sim-random.ts";
import type { SimNode } from "../world/sim-node.ts";
import type { SetWorld } from "./set-world.ts";

export const ON_MANAGER = "node.role==manager";
export const ON_WORKER = "node.role==worker";
export const ON_SSD = "node.labels.disk==ssd";
export const OUTSIDE_DMZ = "node.labels.zone!=dmz";

const TESTS: Readonly<Record<string, (spec: Node["spec"]) => boolean>> = {
  [ON_MANAGER]: ({ role }) => role === "manager",
  [ON_WORKER]: ({ role }) => role === "worker",
  [ON_SSD]: ({ labels }) => labels["disk"] === "ssd",
  [OUTSIDE_DMZ]: ({ labels }) => labels["zone"] !== "dmz",
};

export type NodeLabels = Readonly<Record<"disk" | "zone", string>>;

/** A node with these labels meets every constraint on labels. */
export const ADMITTING: NodeLabels = { disk: "ssd", zone: "inner" };
export const EXCLUDING: NodeLabels = { disk: "hdd", zone: "dmz" };

/** The first constraint that the node does not meet. */
export function findExclusion({ task }: ServiceSpec, node: Node): string | undefined {
  return task.constraints.find((text) => !must(TESTS[text], text)(node.spec));
}

/** A worker with the right labels meets them. */
export function drawConstraints(random: SimRandom): readonly string[] {
  return random.pick([[], [], [ON_SSD], [OUTSIDE_DMZ], [ON_WORKER, ON_SSD, OUTSIDE_DMZ]]);
}

export function drawNodeLabels(random: SimRandom): NodeLabels {
  return { disk: random.pick(["ssd", "hdd"]), zone: random.pick(["inner", "inner", "dmz"]) };
}

export function withConstraints(spec: ServiceSpec, constraints: readonly string[]): ServiceSpec {
  return { ...spec, task: { ...spec.task, constraints: [...constraints] } };
}

export function planNodeLabels({ id, version, spec }: Node, added: NodeLabels): Command {
  const labels = { ...spec.labels, ...added };
  return { kind: "update-node", nodeId: id, version, spec: { ...spec, labels } };
}

/** Repeats a write that has lost a race. Does nothing for a machine that has not joined. */
export function labelServer(sim: SetWorld, { name, config }: SimNode, labels: NodeLabels): void {
  for (;;) {
    const node = sim.history.view.nodes.get(config.nodeId);
    const { disk, zone } = node?.spec.labels ?? labels;
    if (node === undefined || (disk === labels.disk && zone === labels.zone)) return;
    sim.world.note(`label ${name} ${Object.values(labels)}`);
    sim.world.write(planNodeLabels(node, labels));
  }
}

export function admitEverywhere(sim: SetWorld): void {
  for (const node of sim.servers) labelServer(sim, node, ADMITTING);
}
