/**
 * After a restore, an old node that had labels stays listed until a machine has replaced it
 * (store/rebase.ts). Labels decide where secrets go, so a name alone does not earn them. A manager
 * has all secrets anyway, so it inherits them. For a worker, `skein status` has the command.
 * That also applies to a cluster without off-site backups, whose restore may be scripted.
 */
import type { Node } from "@skein/common/model/node";
import { withVolumeClaims } from "@skein/common/model/volume-claims";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { nodeName } from "../../store/node-name.ts";

export function replaceRestoredNodes({ view }: ControllerContext): ControllerDecision {
  if (view.cluster?.labels?.["skein.backup.restored-from"] === undefined) return { commands: [] };
  const nodes = view.nodes.list();
  const commands = nodes.filter(isLeftByRestore).flatMap((old): Command | readonly Command[] => {
    const successor = nodes.find(
      (node) =>
        node.spec.role === "manager" &&
        node.status.state === "ready" &&
        nodeName(node) === nodeName(old),
    );
    if (successor === undefined) return [];
    const { id: nodeId, version, spec } = successor;
    const inherited = withVolumeClaims(old.spec.labels, []);
    if (Object.keys(inherited).every((key) => Object.hasOwn(spec.labels, key))) {
      return { kind: "remove-node", nodeId: old.id, force: true };
    }
    const labels = { ...inherited, ...spec.labels };
    return { kind: "update-node", nodeId, version, spec: { ...spec, labels } };
  });
  return { commands: commands.slice(0, 1) };
}

function isLeftByRestore({ description, status, spec }: Node): boolean {
  const hasNeverJoined = description.address === "" && status.session === undefined;
  return hasNeverJoined && Object.keys(spec.labels).length > 0;
}
