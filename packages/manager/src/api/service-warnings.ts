/** The warnings about a write of services, for one service and for a stack alike. */

import {
  formatLabelFault,
  type LabelFault,
  listLabelFaults,
} from "@skein/common/model/labels/check";
import type { ServiceSpec } from "@skein/common/model/service";
import { listActiveServices } from "../leader/orchestrator/slot-state.ts";
import type { ClusterView } from "../store/view.ts";
import { findOpenPaths } from "./engine/password-rules.ts";
import { listEndedProtections } from "./engine/protections.ts";
import { listSharingWarnings } from "./volumes/warnings.ts";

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
  const risks = [
    ...writes.flatMap(({ before, spec }) =>
      [
        ...listServiceLabelFaults(spec).map(formatLabelFault),
        ...listEndedProtections(before, spec),
      ].map((text) => `service ${spec.name}: ${text}`),
    ),
    ...findOpenPaths([...others, ...specs])
      .filter(({ services }) => services.some((name) => names.has(name)))
      .map(formatLabelFault),
  ];
  // Clients print these lines as they are, among their progress.
  return [...risks.map((text) => `warning: ${text}`), ...listSharingWarnings(view, specs, removed)];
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
