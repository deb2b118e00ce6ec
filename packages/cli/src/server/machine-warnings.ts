/** Warns of faults of single machines, and of differences between machines. */

import { formatAge } from "../output/age.ts";
import type { MachineReport } from "./machines.ts";

/** `machine ls` warns if a clock is off by more than this, since logs no longer sort by time. */
const MACHINE_CLOCK_WARNING_MS = 1000;

export function findMachineWarnings(machines: readonly MachineReport[]): readonly string[] {
  const builds = namesBy(machines, ({ build }) => [build]);
  const majors = namesBy(machines, ({ nodeVersion }) => nodeVersion.split(".", 1));
  const listed = (groups: ReadonlyMap<string, string>): string =>
    [...groups].map(([value, names]) => `${value} on ${names}`).join("; ");
  return [
    ...(builds.size > 1 ? [`Skein versions differ (${listed(builds)}); run skein upgrade`] : []),
    ...(majors.size > 1 ? [`Node.js versions differ (${listed(majors)})`] : []),
    ...[...namesBy(machines, findFaults)].map(([fault, names]) => `${names}: ${fault}`),
  ];
}

/** Undefined if the offset is too small to matter. */
export function describeClockOffset(offsetMs: number): string | undefined {
  if (Math.abs(offsetMs) <= MACHINE_CLOCK_WARNING_MS) return undefined;
  const direction = offsetMs > 0 ? "ahead of" : "behind";
  return `the clock is ${formatAge(Math.abs(offsetMs))} ${direction} this machine's`;
}

function findFaults(machine: MachineReport): readonly string[] {
  const { clockOffsetMs, upgrade, lacks } = machine;
  const faults: string[] = [];
  if (!machine.connected) faults.push("no contact with the leader; run skein doctor");
  const clock = describeClockOffset(clockOffsetMs);
  if (clock !== undefined) faults.push(`${clock}; run timedatectl set-ntp true`);
  if (machine.diskLevel !== "enough") {
    faults.push("the disk is nearly full; run skein system df");
  }
  const kinds = Object.entries(lacks).map(([name, reason]) => ({ name, reason }));
  for (const [reason, names] of namesBy(kinds, (kind) => [kind.reason])) {
    faults.push(`cannot limit ${names}: ${reason}`);
  }
  if (upgrade?.state === "failed") {
    faults.push(`the upgrade to ${upgrade.to} failed: ${upgrade.reason}`);
  }
  return faults;
}

/** Maps each key to the comma-separated names of the items that have it. */
function namesBy<Item extends { readonly name: string }>(
  items: readonly Item[],
  getKeys: (item: Item) => readonly string[],
): ReadonlyMap<string, string> {
  const groups = new Map<string, string>();
  for (const item of items) {
    for (const key of getKeys(item)) {
      groups.set(key, groups.has(key) ? `${groups.get(key)}, ${item.name}` : item.name);
    }
  }
  return groups;
}
