/**
 * What a change of services would do to their data and their running tasks. A dry run reports these
 * facts, and the command line decides whether to go on. No write is refused for them.
 */

import type { ServiceRisk } from "@skein/common/api/skein-responses";
import { getMountPath } from "@skein/common/model/anonymous-copy";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import { acceptsLoss, listReportedMounts } from "../backups/mount-list.ts";
import { findUnmetConstraint } from "../leader/scheduler/constraint.ts";
import type { ClusterView } from "../store/view.ts";
import { listServiceBinds } from "../store/volumes/binds.ts";
import { listWritableSources, withServiceName } from "../store/volumes/mounts.ts";
import { mayEndTasks } from "./service-warnings.ts";
import { countReplicas } from "./volumes/warnings.ts";

export interface ServiceChange {
  /** Undefined for a new service, which has nothing to lose. */
  readonly found: Service | undefined;
  readonly spec: ServiceSpec;
}

interface RiskFacts {
  readonly view: ClusterView;
  readonly before: ServiceSpec;
  readonly spec: ServiceSpec;
  readonly runningTasks: number;
  /** The nodes that the new constraints allow, whatever their state. */
  readonly allowedNodes: number;
  /** The targets of the anonymous volumes with data, unless the new spec says what they are. */
  readonly undeclaredPaths: readonly string[];
}

const RISKS: readonly (readonly [ServiceRisk["kind"], (facts: RiskFacts) => readonly string[]])[] =
  [
    ["lost-files", listLostPaths],
    ["unshared-files", (facts) => (getsSibling(facts) ? facts.undeclaredPaths : [])],
    ["unshared-volume", listUnsharedVolumes],
    ["no-node", listUnmetConstraints],
  ];

export function listServiceRisks(
  view: ClusterView,
  changes: readonly ServiceChange[],
): readonly ServiceRisk[] {
  const mounts = listReportedMounts(view);
  return changes.flatMap(({ found, spec }) => {
    if (found === undefined || isJob(spec.mode)) return [];

    const undeclared = mounts
      .flatMap(({ item, lostWith }) => (lostWith === spec.name ? item.name : []))
      .filter((name) => !acceptsLoss(spec, name) && !mountsDataAt(spec, getMountPath(name)));
    const facts = {
      view,
      before: found.spec,
      spec,
      runningTasks: view
        .tasksOfService(found.id)
        .filter(({ desired, status }) => desired === "running" && status.state === "running")
        .length,
      allowedNodes: view.nodes
        .list()
        .filter((node) => findUnmetConstraint(spec.task.constraints, node) === undefined).length,
      undeclaredPaths: [...new Set(undeclared.map(getMountPath))],
    };
    return RISKS.flatMap(([kind, list]) => {
      const subjects = [...list(facts)];
      return subjects.length === 0 ? [] : { service: spec.name, kind, subjects };
    });
  });
}

/** A named volume, a bind mount or a tmpfs says what the files at that path are. */
function mountsDataAt({ task }: ServiceSpec, path: string): boolean {
  return (task.process.mounts ?? []).some(
    ({ kind, source, target }) =>
      target.replace(/\/+$/, "") === path.replace(/\/+$/, "") &&
      (kind !== "volume" || source !== ""),
  );
}

function listLostPaths({ before, spec, runningTasks, undeclaredPaths }: RiskFacts) {
  const isOnlyReplica =
    before.mode.kind === "global" ? runningTasks === 1 : countReplicas(before) === 1;
  return isOnlyReplica && mayEndTasks(before, spec) ? undeclaredPaths : [];
}

function getsSibling({ before, spec }: RiskFacts): boolean {
  return countReplicas(before) <= 1 && countReplicas(spec) > 1;
}

function listUnsharedVolumes(facts: RiskFacts): readonly string[] {
  const { view, spec, allowedNodes } = facts;
  if (!getsSibling(facts)) return [];
  // Replicas on one node mount the same directory.
  if (allowedNodes <= 1) return [];
  if ("skein.update.volumes" in spec.labels) return [];
  if (spec.labels["skein.placement.volumes"] === "failover") return [];

  // A name with a slot or a node in it asks for separate copies, and matches no copy here.
  const volumes = listWritableSources(spec.task).map((source) =>
    withServiceName(source, spec.name),
  );
  return [...volumes, ...listServiceBinds(spec)].filter((name) => {
    const copies = view.copiesOfVolume(name).filter((copy) => copy.hasData && !copy.isRetired);
    return copies.length === 1;
  });
}

function listUnmetConstraints({ spec, runningTasks, allowedNodes }: RiskFacts) {
  const isStranded = runningTasks > 0 && countReplicas(spec) > 0 && allowedNodes === 0;
  return isStranded ? spec.task.constraints : [];
}
