/**
 * Compose creates the missing source of a bind mount, but a node rejects the task. This finds the
 * absolute sources that would stop a deployment halfway, so that it can be refused first.
 */
import type { NodePaths } from "@skein/common/api/path-check";
import { classifyDockerPath } from "@skein/common/model/docker-paths";
import {
  type ComposeDiagnostic,
  isMap,
  mapAt,
  scalarText,
  type YamlTree,
} from "@skein/compose/tree";
import { findSubpath, listUses, type PathUse, runsContainer } from "./project-paths/uses.ts";

/** The binds that a task needs at once, and whose source nothing in the stack could create. */
export function listRequiredBinds(tree: YamlTree): readonly PathUse[] {
  const services = Object.entries(mapAt(tree, "services"));
  // A program of the node may create any path.
  if (services.some(([, body]) => !runsContainer(body))) return [];
  const writable = services
    .flatMap(([key, body]) => listUses(key, body))
    .filter(({ access }) => access !== "ro");
  return services
    .flatMap(([key, body]) => (startsAtOnce(body) ? listUses(key, body) : []))
    .filter(({ source }) => classifyDockerPath(source) === undefined)
    .filter((use) => writable.every(({ source }) => findSubpath(source, use.source) === undefined));
}

/** A global or scheduled service may have no task until later. */
function startsAtOnce(service: YamlTree): boolean {
  const deploy = mapAt(service, "deploy");
  const replicas = scalarText(deploy["replicas"] ?? (isMap(service) ? service["scale"] : null));
  return (deploy["mode"] ?? "replicated") === "replicated" && Number(replicas ?? 1) !== 0;
}

/** Reports nothing unless every node has answered. */
export function findMissingBinds(
  binds: readonly PathUse[],
  nodes: readonly NodePaths[],
): readonly ComposeDiagnostic[] {
  if (nodes.some((node) => node.Error !== undefined)) return [];
  const found = new Set(nodes.flatMap(({ Found }) => Found));
  return binds
    .filter(({ source }) => !found.has(source))
    .map(({ service, index, source, access }) => ({
      path: `services.${service}.volumes.${index}`,
      reason: `no node has ${source}; ${access === "ro" ? READ_REMEDY : WRITE_REMEDY}`,
    }));
}

const READ_REMEDY = "put it on the nodes, or beside the Compose file under a relative path";
/** With the directory on several nodes, a new task could start on an empty one. */
const WRITE_REMEDY =
  "use a named volume or a relative path, or create it on one node and add a placement " +
  "constraint for that node";
