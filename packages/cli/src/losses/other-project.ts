/** Decides whether a Compose file is of another project than the stack that it would replace. */

import { pairsToMap } from "@skein/compose/merge-rules";
import type { ProjectOrigin } from "@skein/compose/source-record";
import { isList, isMap, mapAt, scalarText, type YamlTree } from "@skein/compose/tree";
import type { StackChangePlan } from "./plan.ts";

export function isOtherProject(plan: StackChangePlan): boolean {
  const { source, lastSource, last, formerFiles, project } = plan;
  if (lastSource === undefined) return false;

  const [before, now] = [lastSource.origin, source.origin];
  const names = compareRepositories(before, now, "name");
  const roots = compareRepositories(before, now, "root");
  const evidence = new Set([names, roots]);

  // CI jobs of different repositories often run in the same directory.
  if (names === "different" && roots !== "same") return true;
  if (before.directory === now.directory) return false;
  if (roots === "different" && names !== "same") return true;

  if (evidence.has("same") && formerFiles.isBeside) return true;
  if (evidence.has("same") && !evidence.has("different")) return false;

  // Without Git, or in a fork, only the services can tell.
  const [old, next] = [listTraits(last), listTraits(project.tree)];
  if (formerFiles.isOnThisMachine && replacesAllAddresses(old, next)) return true;
  return replacesApp(old, next);
}

function compareRepositories(
  a: ProjectOrigin,
  b: ProjectOrigin,
  key: "name" | "root",
): "same" | "different" | "unknown" {
  const [first, second] = [a.repository?.[key], b.repository?.[key]];
  if (first === undefined || second === undefined) return "unknown";
  return first === second ? "same" : "different";
}

interface ServiceTraits {
  readonly key: string;
  readonly program: string;
  /** Its published ports and domains, as written. */
  readonly addresses: readonly string[];
}

/** Two sites that were made from one file differ only in their ports or domains. */
function replacesAllAddresses(
  before: readonly ServiceTraits[],
  after: readonly ServiceTraits[],
): boolean {
  const old = new Set(before.flatMap(({ addresses }) => addresses));
  const next = after.flatMap(({ addresses }) => addresses);
  return old.size > 0 && next.length > 0 && !next.some((address) => old.has(address));
}

/**
 * True if none of the old app's services is left, and the file has a new one. Unrelated projects
 * often have the same database, so only the published services count, if there are any.
 */
function replacesApp(before: readonly ServiceTraits[], after: readonly ServiceTraits[]): boolean {
  const published = before.filter(({ addresses }) => addresses.length > 0);
  const app = published.length > 0 ? published : before;
  const isKept = app.some((old) => after.some((service) => isSameService(old, service)));
  const hasNew = after.some((service) => !before.some((old) => isSameService(old, service)));
  return !isKept && hasNew;
}

/** An ordinary edit changes a service's name, program or addresses, but seldom two of them. */
function isSameService(a: ServiceTraits, b: ServiceTraits): boolean {
  const isUnpublished = a.addresses.length === 0 && b.addresses.length === 0;
  const sharesAddress = a.addresses.some((address) => b.addresses.includes(address));
  const kept = [a.key === b.key, a.program === b.program, isUnpublished || sharesAddress];
  return kept.filter(Boolean).length >= 2;
}

function listTraits(tree: YamlTree | undefined): readonly ServiceTraits[] {
  return Object.entries(mapAt(tree, "services")).map(([key, found]) => {
    const { image, build, entrypoint, command, ports, deploy } = isMap(found) ? found : {};
    const labels = pairsToMap((isMap(deploy) && deploy["labels"]) || {});
    const domains = isMap(labels) ? (scalarText(labels["skein.domain"])?.split(",") ?? []) : [];
    const repository = scalarText(image)?.replace(/(:[^/@]*)?(@.*)?$/, "");
    return {
      key,
      program: JSON.stringify([build ? "built" : repository, entrypoint, command]),
      addresses: [...(isList(ports) ? ports : []).map((port) => JSON.stringify(port)), ...domains],
    };
  });
}
