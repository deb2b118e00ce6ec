/** Says which traffic a partition or a slow link does not reach, and what would change that. */
import type { PlaneName } from "@skein/common/model/cluster";
import { SHARED_LOOPBACK } from "@skein/common/model/shared-loopback";
import type { ClusterFile } from "../../local/cluster-file.ts";
import { inspectTaskTraffic, type TaskTraffic } from "../../local/task-traffic.ts";

export interface UnaffectedServices {
  readonly services: readonly string[];
  /** The cause, and on a second line the remedy. */
  readonly warning: string;
}

/** `one-address`: all nodes and tasks share 127.0.0.1, as on macOS. */
type TaskNetwork = PlaneName | "one-address";

/** Needs no manager, so it also works after the fault. */
export async function findUnaffectedServices(
  stateDir: string,
  file: ClusterFile,
): Promise<UnaffectedServices | undefined> {
  const network =
    file.nodes[0]?.address === SHARED_LOOPBACK ? "one-address" : (file.plane ?? "loopback");
  return decideUnaffected(network, await inspectTaskTraffic(stateDir, file));
}

export function decideUnaffected(
  network: TaskNetwork,
  tasks: readonly TaskTraffic[],
): UnaffectedServices | undefined {
  switch (network) {
    case "rootless":
      return undefined;
    case "kernel":
      return describe(tasks, "connections", [
        "the kernel plane carries them without Skein",
        "Create the cluster without --plane, or with --plane rootless.",
      ]);
    case "one-address":
      return describe(tasks, "direct connections", [
        "all tasks share 127.0.0.1 on this system",
        "To include them, run these services on Linux with --own-network.",
      ]);
    case "loopback":
      return describe(tasks.filter(bypassesNode), "direct connections", [
        "only service names, and TCP from Node.js, go through a task's node",
        "Run these services with --own-network (in a Compose file, the label skein.network: own).",
      ]);
  }
}

function bypassesNode({ isPlainOnNetwork, usesRelay, usesUdp }: TaskTraffic): boolean {
  return isPlainOnNetwork && (!usesRelay || usesUdp);
}

function describe(
  tasks: readonly TaskTraffic[],
  traffic: string,
  [cause, remedy]: readonly [string, string],
): UnaffectedServices | undefined {
  const services = [...new Set(tasks.map(({ service }) => service))].toSorted();
  if (services.length === 0) return undefined;

  const subject = `${traffic} from ${services.join(", ")} to other tasks`;
  return { services, warning: `${subject} are not affected: ${cause}\n${remedy}` };
}

/** A manager that is in no group reaches all groups, and relays links that have no direct path. */
export function describeRelayAround(
  groups: readonly (readonly string[])[],
  managers: readonly string[],
): string | undefined {
  const relays = managers.filter((name) => !groups.flat().includes(name));
  if (relays.length === 0) return undefined;

  return (
    `${relays.join(", ")} can relay around this partition, so traffic resumes within seconds\n` +
    `To prevent that, put every manager in a group: ${groups.map(String).join(" / ")},rest`
  );
}
