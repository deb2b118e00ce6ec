/** A test fixture: a small cluster whose services mount volumes and whose nodes report them. */
import { nodeId } from "@skein/common/ids";
import type { VolumeReport } from "@skein/common/model/volume";
import { withVolumePolicy } from "../../store/volumes/policy.ts";
import type { ServiceShape } from "../orchestrator/small-cluster.testing.ts";
import { SmallCluster, serviceSpec, taskSpec } from "../orchestrator/small-cluster.testing.ts";

/** The spec as a client sends it. Each service runs a program of its own. */
export function mounting(name: string, volumes: string, shape: ServiceShape = {}) {
  const mounts = volumes.split(" ").map((text) => {
    const [source = "", ro] = text.split(":");
    return { kind: "volume", source, target: `/${source}`, readOnly: ro === "ro" } as const;
  });
  const process = { ...taskSpec().process, args: [name], mounts };
  return serviceSpec(name, { ...shape, task: { process, ...shape.task } });
}

export const on = (node: string) => ({ task: { constraints: [`node.hostname==${node}`] } });
export const JOB = { mode: { kind: "replicated-job", completions: 1, concurrent: 1 } } as const;

export class VolumeCluster extends SmallCluster {
  constructor(commandVersion?: number) {
    super(1, commandVersion);
    for (const name of ["w1", "w2", "w3"]) this.join(name);
  }
  add(name: string, volumes: string, shape?: ServiceShape): void {
    this.create(name, withVolumePolicy(mounting(name, volumes, shape)));
  }
  /** Runs the service on that node, and leaves it without a constraint. */
  runOn(node: string, name: string, volumes: string, shape?: ServiceShape): void {
    this.add(name, volumes, { ...shape, ...on(node) });
    this.converge();
    this.change(name, { task: { constraints: [] } });
  }
  drop(name: string): void {
    this.apply({ kind: "remove-service", serviceId: this.service(name).id });
  }
  removeNode(name: string): void {
    this.apply({ kind: "remove-node", nodeId: nodeId(name), force: true });
  }
  disk(name: string, report: Partial<VolumeReport>): void {
    const { id, status } = this.node(name);
    if (status.session === undefined) throw new Error(`${name} has no session`);
    const full = { found: [], removed: [], ...report };
    this.apply({ kind: "report-volumes", nodeId: id, session: status.session, report: full });
  }
  /** The node of the slot's task, or why it has none. */
  where(name: string, slot = 1): string | undefined {
    this.converge();
    const task = this.task(name, slot);
    return task.nodeId ?? task.status.error;
  }
}
