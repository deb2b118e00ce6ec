/** Finds stored labels that have no effect, and protected paths that are open elsewhere. */

import type { ClusterProblem } from "@skein/common/api/status-response";
import { type LabelFault, listLabelFaults } from "@skein/common/model/labels/check";
import type { LabelPlace, Labels } from "@skein/common/model/labels/row";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { findOpenPaths } from "../engine/password-rules.ts";
import { listServiceLabelFaults } from "../service-warnings.ts";

/** Rows are immutable, so a status checks only the specs that have changed. */
const checked = new WeakMap<object, readonly LabelFault[]>();

export function findLabelProblems(
  view: ClusterView,
  services: readonly Service[],
): readonly ClusterProblem[] {
  const check = (place: LabelPlace, name: string, labels: Labels = {}) =>
    toProblems(place, name, labels, () => listLabelFaults(labels, place));
  const specs = services.map(({ spec }) => spec);
  const networks = view.networks.list().filter(({ removedAt }) => removedAt === undefined);
  return [
    ...findOpenPaths(specs).map(({ services: [name = ""], problem, remedy }) => ({
      ...classifyProblem("path-unprotected", name),
      object: `service ${name}`,
      problem,
      remedy,
    })),
    ...specs.flatMap((spec) =>
      toProblems("service", spec.name, spec, () => listServiceLabelFaults(spec)),
    ),
    ...check("cluster", "cluster", view.cluster?.labels),
    ...view.nodes.list().flatMap((node) => check("node", nodeName(node), node.spec.labels)),
    ...networks.flatMap(({ spec }) => check("network", spec.name, spec.labels)),
    ...view.secrets.list().flatMap(({ spec }) => check("secret", spec.name, spec.labels)),
    ...view.configs.list().flatMap(({ spec }) => check("config", spec.name, spec.labels)),
  ];
}

function toProblems(
  place: LabelPlace,
  name: string,
  key: object,
  listFaults: () => readonly LabelFault[],
): readonly ClusterProblem[] {
  const faults = checked.get(key) ?? listFaults();
  checked.set(key, faults);
  const object = place === "cluster" ? place : `${place} ${name}`;
  return faults.map((fault) => ({ ...classifyProblem("label-ignored", name), object, ...fault }));
}
