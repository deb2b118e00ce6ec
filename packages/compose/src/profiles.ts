/**
 * `profiles`: services that are deployed only on request.
 *
 * Source: Compose specification, "Profiles". A service without profiles is always deployed.
 * Depending on an inactive service does not activate it.
 */
import { isList, isMap, mapAt, scalarText, type YamlTree } from "./tree.ts";

/** `*` in `active` activates all profiles. */
export function filterByProfiles(tree: YamlTree, active: readonly string[]): YamlTree {
  if (!isMap(tree)) return tree;
  const all = active.includes("*");
  const services = Object.entries(mapAt(tree, "services")).filter(([, service]) => {
    const profiles = isMap(service) ? service["profiles"] : undefined;
    if (!isList(profiles) || profiles.length === 0 || all) return true;
    return profiles.some((profile) => active.includes(scalarText(profile) ?? ""));
  });
  if (!Object.hasOwn(tree, "services")) return tree;
  return { ...tree, services: Object.fromEntries(services) };
}

/** The profiles that the services name, sorted. */
export function listProfiles(tree: YamlTree): readonly string[] {
  return [...new Set(Object.values(mapAt(tree, "services")).flatMap(listServiceProfiles))].sort();
}

export function listServiceProfiles(service: YamlTree | undefined): readonly string[] {
  const profiles = isMap(service) ? service["profiles"] : undefined;
  return isList(profiles) ? profiles.flatMap((profile) => scalarText(profile) ?? []) : [];
}
