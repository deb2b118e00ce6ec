/**
 * Before a service with a new bind source is written, the nodes are asked whether they have it.
 * Their answers become rows without data, so the first task avoids the nodes that lack the path.
 */

import { type NodePaths, PATH_CHECK_PATHS_MAX } from "@skein/common/api/path-check";
import { nodeId } from "@skein/common/ids";
import { isLocalNode } from "@skein/common/model/node";
import type { Command } from "../../store/command.ts";
import { listWrittenSpecs } from "../../store/command-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { listServiceBinds } from "../../store/volumes/binds.ts";
import { planVolumeReport } from "../../store/volumes/commands.ts";
import { isCopyWanted, listCopies } from "../../store/volumes/copies.ts";

/** The command's bind sources that no task has been placed on. */
export function listUnplacedBinds(view: ClusterView, command: Command): readonly string[] {
  const names = new Set(listWrittenSpecs(command).flatMap((spec) => listServiceBinds(spec)));
  if (names.size === 0 || view.nodes.list().some(isLocalNode)) return [];
  const unplaced = [...names].filter((name) => !listCopies(view, name).some(isCopyWanted));
  return unplaced.slice(0, PATH_CHECK_PATHS_MAX);
}

/** The reports that store the answers. A path that every node has needs no rows. */
export function planBindReports(
  view: ClusterView,
  paths: readonly string[],
  answers: readonly NodePaths[],
): readonly Command[] {
  const known = answers.filter((answer) => answer.Error === undefined);
  const isEverywhere = (path: string): boolean => known.every(({ Found }) => Found.includes(path));
  // Another deploy may have placed a task while the nodes answered.
  const open = paths.filter((path) => !listCopies(view, path).some(isCopyWanted));
  return known.flatMap(({ ID, Found }): Command[] => {
    const node = view.nodes.get(nodeId(ID));
    const session = node?.status.session;
    if (node === undefined || session === undefined) return [];
    const found = open.filter((path) => Found.includes(path) && !isEverywhere(path));
    const report = {
      found: found.map((name) => ({ name, identity: ID })),
      removed: open.filter((path) => !found.includes(path)),
      isPartial: true,
    } as const;
    if (planVolumeReport(view, node, report, 0).size === 0) return [];
    return [{ kind: "report-volumes", nodeId: node.id, session, report }];
  });
}
