/** Who has used a copy. The checks and their exceptions both ask. */
import type { Placement } from "./history.ts";
import type { Directory } from "./volume-disk.ts";
import type { VolumeWorld } from "./volume-world.ts";

/** Who wrote to the directory, or was placed on it before this task and since it was given up. */
export function listEarlierUsers(
  sim: VolumeWorld,
  placement: Placement,
  directory: Directory,
): readonly string[] {
  const placed = sim.history.listPlacements(directory.name, directory.machine);
  const earlier = placed.filter(({ order }) => order < placement.order);
  return [...directory.lines, ...earlier.filter(({ at }) => at >= sim.getAskedAt(directory))].map(
    ({ replica }) => replica,
  );
}

export function getServiceName(replica: string): string {
  return replica.split(".")[0] ?? "";
}
