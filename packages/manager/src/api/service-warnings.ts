/** The warnings about a write of services, for one service and for a stack alike. */

import { describeRecovery } from "@skein/common/model/anonymous-copy";
import {
  formatLabelFault,
  type LabelFault,
  listLabelFaults,
} from "@skein/common/model/labels/check";
import type { ServiceSpec } from "@skein/common/model/service";
import { acceptsLoss, listReportedMounts } from "../backups/mount-list.ts";
import { listActiveServices } from "../leader/orchestrator/slot-state.ts";
import { listEndedProtections } from "../leader/protections.ts";
import { listJoinedMachineWarnings } from "../leader/scheduler/joined-machines.ts";
import { listJoinedPortNotices } from "../leader/scheduler/joined-ports.ts";
import { coversAll, getOffsitePlan } from "../leader/volumes/sets/coverage.ts";
import { isDeepEqual } from "../store/compare.ts";
import type { ClusterView } from "../store/view.ts";
import { findOpenPaths } from "./engine/password-rules.ts";
import { countReplicas, listSharingWarnings } from "./volumes/warnings.ts";

export interface SpecReplacement {
  /** Undefined for a new service. */
  readonly before: ServiceSpec | undefined;
  readonly spec: ServiceSpec;
}

/** `removed` names the services that go away with the write. */
export function listServiceWarnings(
  view: ClusterView,
  writes: readonly SpecReplacement[],
  removed: readonly string[] = [],
): readonly string[] {
  const specs = writes.map(({ spec }) => spec);
  const names = new Set([...removed, ...specs.map(({ name }) => name)]);
  const isRouted = specs.some(({ ports }) => ports.length > 0);
  const others = (isRouted ? listActiveServices(view) : []).flatMap(({ spec }) =>
    names.has(spec.name) ? [] : spec,
  );
  const isCovered = coversAll(view) && getOffsitePlan(view) !== undefined;
  const risks = [
    ...writes.flatMap(({ before, spec }) =>
      [
        ...listServiceLabelFaults(spec).map(formatLabelFault),
        ...listEndedProtections(before, spec, isCovered),
      ].map((text) => `service ${spec.name}: ${text}`),
    ),
    ...listAbandonedData(view, writes, removed),
    ...findOpenPaths([...others, ...specs])
      .filter(({ services }) => services.some((name) => names.has(name)))
      .map(formatLabelFault),
  ];
  // Clients print these lines as they are, among their progress.
  return [
    ...risks.map((text) => `warning: ${text}`),
    ...listSharingWarnings(view, specs, removed),
    ...listJoinedMachineWarnings(view, specs),
    ...listJoinedPortNotices(view, specs),
  ];
}

export function listRemovalWarnings(view: ClusterView, removed: readonly string[]): string[] {
  return listAbandonedData(view, [], removed).map((text) => `warning: ${text}`);
}

function listAbandonedData(
  view: ClusterView,
  writes: readonly SpecReplacement[],
  removed: readonly string[],
): readonly string[] {
  return listReportedMounts(view).flatMap(
    ({ item: { name, node }, lostWith = "", isAtRisk, isKept }) => {
      const { before, spec } = writes.find((one) => one.spec.name === lostWith) ?? {};
      const isLost =
        before && spec
          ? mayEndTasks(before, spec) && !acceptsLoss(spec, name)
          : isAtRisk && removed.includes(lostWith);
      if (!isLost) return [];

      const data = `the data in anonymous volume ${name} on ${node}`;
      return isKept
        ? `no other task gets ${data}. When its task ends, ` +
            `it is kept for a week as a retired copy. ${describeRecovery(name)}`
        : `${data} is lost if this change ends its task. Keep such data in a named volume`;
    },
  );
}

export function mayEndTasks(before: ServiceSpec, after: ServiceSpec): boolean {
  const isSame = isDeepEqual([before.task, before.ports], [after.task, after.ports]);
  return !isSame || countReplicas(after) < countReplicas(before);
}

export function listServiceLabelFaults({ labels, task }: ServiceSpec): readonly LabelFault[] {
  // The API copies the lease to the task.
  const { "skein.singleton.lease": _lease, ...container } = task.process.labels;
  const volumes = Object.assign({}, ...(task.process.mounts ?? []).map((mount) => mount.labels));
  return [
    ...listLabelFaults(labels, "service"),
    ...listLabelFaults(container, "container"),
    ...listLabelFaults(volumes, "volume"),
  ];
}
