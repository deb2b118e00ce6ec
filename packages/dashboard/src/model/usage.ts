/** Sums and formats CPU, memory and disk usage. */
import type { ClusterUsage, TaskUsage, UsedCapacity } from "../details.ts";
import type { DashboardTask } from "../protocol.ts";
import { formatList } from "./format.ts";

export const NO_VALUE = "–";
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/** "512 B", "1.5 GiB", "24 GiB". */
export function formatBytes(bytes: number | undefined): string {
  if (bytes === undefined) return NO_VALUE;
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${UNITS[power]}`;
}

export function formatPercent(share: number | undefined): string {
  return share === undefined ? NO_VALUE : `${Math.round(share * 100)}%`;
}

export function getUsedShare(capacity: UsedCapacity | undefined): number | undefined {
  return capacity === undefined || capacity.total <= 0 ? undefined : capacity.used / capacity.total;
}

/** By service name. Tasks without a reading are not counted. */
export function sumUsageByService(
  tasks: readonly DashboardTask[],
  usage: ClusterUsage | undefined,
): ReadonlyMap<string, TaskUsage> {
  const sums = new Map<string, TaskUsage>();
  for (const { id, service } of tasks) {
    const add = (field: keyof TaskUsage): number | undefined => {
      const [sum, own] = [sums.get(service)?.[field], usage?.tasks[id]?.[field]];
      return own === undefined ? sum : own + (sum ?? 0);
    };
    sums.set(service, { cores: add("cores"), memoryBytes: add("memoryBytes") });
  }
  return sums;
}

/** One sentence for each reason. */
export function describeMissingUsage(
  nodes: readonly { readonly name: string; readonly missing?: string }[],
): readonly string[] {
  return [...new Set(nodes.flatMap(({ missing }) => missing ?? []))].map((reason) => {
    const names = nodes.filter(({ missing }) => missing === reason).map(({ name }) => name);
    return `Data is missing from ${formatList(names)}: ${reason}`;
  });
}
