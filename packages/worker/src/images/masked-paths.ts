/** The paths of /proc and /sys that a container cannot read. They are those that Docker masks. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

const ALWAYS = (
  "/proc/acpi /proc/asound /proc/interrupts /proc/kcore /proc/keys /proc/latency_stats " +
  "/proc/sched_debug /proc/scsi /proc/timer_list /proc/timer_stats " +
  "/sys/devices/virtual/powercap /sys/firmware"
).split(" ");

export function listMaskedPaths(cpuDirectory = "/sys/devices/system/cpu"): readonly string[] {
  const cpus = existsSync(cpuDirectory) ? readdirSync(cpuDirectory) : [];
  const throttles = cpus.map((cpu) => join(cpuDirectory, cpu, "thermal_throttle"));
  return [...ALWAYS, ...throttles.filter((path) => existsSync(path))];
}
