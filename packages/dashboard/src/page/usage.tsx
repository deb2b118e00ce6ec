/** CPU, memory and disk usage as table columns and as tiles. */
import type { TaskUsage } from "../details.ts";
import { buildSmoothPath } from "../model/timeline.ts";
import { formatBytes, formatPercent } from "../model/usage.ts";
import type { TableColumn } from "./table.tsx";

const WARNING_SHARE = 0.8;
const CRITICAL_SHARE = 0.9;

function createColumn(
  title: string,
  field: keyof TaskUsage,
  format: typeof formatBytes,
): TableColumn<TaskUsage> {
  return { title, style: "numeric", value: (row) => row[field], cell: (row) => format(row[field]) };
}

export const CPU_COLUMN = createColumn("CPU", "cores", formatPercent);
export const MEMORY_COLUMN = createColumn("Memory", "memoryBytes", formatBytes);
export const DISK_COLUMN = createColumn("Disk", "diskBytes", formatBytes);

export function UsageBar({ share }: { readonly share: number }) {
  const level = share >= CRITICAL_SHARE ? "critical" : share >= WARNING_SHARE ? "high" : "";
  return (
    <span class={`usage-bar ${level}`}>
      <i style={{ width: formatPercent(share) }} />
    </span>
  );
}

interface TileProps {
  readonly title: string;
  /** Oldest first. */
  readonly values: readonly (number | undefined)[];
  readonly format: (value: number | undefined) => string;
  readonly unit?: string | undefined;
  /** The values are shares of a capacity. */
  readonly isShare?: boolean;
}

export function UsageTile({ title, values, format, unit, isShare }: TileProps) {
  const last = values.at(-1);
  const known = last === undefined ? [] : values.flatMap((value) => value ?? []);
  const points = known.length === 1 ? [...known, ...known] : known;
  const most = Math.max(1, ...points);
  const step = 200 / Math.max(1, points.length - 1);
  const curve = buildSmoothPath(points.map((value, at) => [at * step, 42 - (38 * value) / most]));
  return (
    <div>
      <small>{title}</small>
      <p>
        <b>{format(last)}</b> {last !== undefined && unit}
      </p>
      {isShare && last !== undefined && <UsageBar share={last} />}
      <svg viewBox="0 0 200 44" preserveAspectRatio="none" aria-hidden="true">
        {points.length > 0 && <path class="usage-area" d={`${curve}V44H0Z`} />}
        <path class="curve tint0" d={curve} />
      </svg>
    </div>
  );
}
