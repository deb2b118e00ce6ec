/** Draws from a seed the order in which two servers get what they lacked at their boot. */
import { SimRandom } from "../../sim/sim-random.ts";

/** The services of the worker, each with the mount point that holds its data. */
export const DISKS = {
  device: "/mnt/data",
  volume: "/var/lib/skein/volumes/volume/_data",
  bind: "/srv/photos",
} as const;
export type Disk = keyof typeof DISKS;
export const DISK_NAMES = Object.keys(DISKS) as readonly Disk[];

/** The worker's tasks start only after all of these. */
export const NODE_NEEDS = [
  "manager's address",
  "manager's clock",
  "worker's address",
  "worker's clock",
  "port",
] as const;
export type Arrival = (typeof NODE_NEEDS)[number] | Disk | "name server";

export interface BootPlan {
  readonly order: readonly Arrival[];
  readonly daysBehind: number;
  /** This server's interface has an IPv6 address before it has its own. */
  readonly withIpv6: "manager" | "worker";
}

export function planBoot(seed: number): BootPlan {
  const random = new SimRandom(seed);
  const left: Arrival[] = [...NODE_NEEDS, ...DISK_NAMES, "name server"];
  const order = [...left].flatMap(() => left.splice(random.below(left.length), 1));
  const withIpv6 = random.pick(["manager", "worker"] as const);
  return { order, daysBehind: random.between(2, 3650), withIpv6 };
}
