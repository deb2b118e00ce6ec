/** The gauges of sets. Each volume of a set has its own series. */
import type { Metrics } from "@skein/common/io/metrics";
import { toReportedSet } from "../../../leader/volumes/sets/standbys.ts";
import type { ClusterView } from "../../../store/view.ts";
import { describePlace } from "../../../store/volumes/place.ts";

export function reportSetMetrics(metrics: Pick<Metrics, "gauge">, view: ClusterView): void {
  for (const set of view.volumeSets.list()) {
    const { volumes, owner, standby, retired, operation } = toReportedSet(view, set);
    const node = owner === undefined ? "" : describePlace(view, owner).node;
    for (const volume of volumes) {
      const labels = { volume, node };
      metrics.gauge("skein_volume_retired_copies", retired.length, labels);
      if (operation !== undefined) {
        const { kind, phase } = operation;
        metrics.gauge("skein_volume_operation", 1, { volume, node, kind, phase });
      }
      if (standby === undefined) continue;
      const { takenAt = 0, pauseMs = 0, bytes = 0 } = standby.snapshot ?? {};
      metrics.gauge("skein_volume_snapshot_timestamp_seconds", takenAt / 1000, labels);
      metrics.gauge("skein_volume_snapshot_pause_seconds", pauseMs / 1000, labels);
      metrics.gauge("skein_volume_snapshot_bytes", bytes, labels);
    }
  }
}
