/**
 * Finds what a change would take away although the user did not visibly remove it
 * (docs/reference/stacks.md#changes-that-stop-a-command). A missing fact finds nothing.
 */
import type { ServiceRisk } from "@skein/common/api/skein-responses";
import { toVolumeName } from "@skein/common/model/anonymous-copy";
import type { ChangePlan, Loss } from "./plan.ts";
import { findEmptiedVariables, findMissingFlags } from "./rerun-losses.ts";
import { findBlankInputs, findMissingServices, findTakeover } from "./stack-losses.ts";

export function findLosses({ stack, rerun, risks = [] }: ChangePlan): readonly Loss[] {
  // Another project lacks everything, which needs no list.
  const takeover = stack ? findTakeover(stack) : [];
  if (takeover.length > 0) return takeover;

  return [
    ...(stack ? [...findBlankInputs(stack), ...findMissingServices(stack)] : []),
    ...(rerun ? [...findEmptiedVariables(rerun), ...findMissingFlags(rerun)] : []),
    ...risks.map(describeRisk),
  ];
}

function describeRisk({ service, kind, subjects }: ServiceRisk): Loss {
  const listed = subjects.join(", ");
  const written = `${service} has written files to ${listed}, an anonymous volume`;
  const label = `skein.backup.uncovered=${subjects.join()}`;
  const cache = `If they are a cache, add the service label ${label}.`;
  const volume = toVolumeName(`${service}:${subjects[0]}`);
  switch (kind) {
    case "lost-files":
      return {
        name: "lost-files",
        effect: `${written}. Its next task would start without them`,
        remedy:
          `${cache}\nTo keep them, run: skein scale --accept lost-files ${service}=0\n` +
          `Then find the copy in skein volume ls, run skein volume promote ${volume} --copy ID, ` +
          "and mount that volume.",
      };
    case "unshared-files":
      return {
        name: "empty-replica",
        effect: `${written}. A second replica would serve without them`,
        remedy: `${cache} Otherwise keep one replica.`,
      };
    case "unshared-volume":
      return {
        name: "empty-replica",
        effect:
          `${service} has its data in ${listed}. ` +
          "A second replica would serve from an empty copy on another node",
        remedy:
          "If each replica has its own data, as in etcd, add the service label " +
          "skein.update.volumes=exclusive.\n" +
          "To share one copy, add skein.update.volumes=shared. That is unsafe for a database.",
      };
    case "no-node":
      return {
        name: "no-node",
        effect: `${service} is running, but no node meets its new constraints: ${listed}`,
        remedy:
          "Correct the constraints, or first label a node with skein node update --label-add.",
      };
  }
}
