/** Warnings about keys without effect. Services often share one through an anchor. */
import type { ComposeDiagnostic } from "@skein/compose/tree";

/** Services that one warning names. It counts the others. */
const NAMED_SERVICES_MAX = 3;

/** One line for each key and reason, in the order of their first use. */
export function formatIgnoredKeys(
  findings: readonly ComposeDiagnostic[],
  names: readonly string[],
): readonly string[] {
  const groups = new Map<string, ComposeDiagnostic & { key: string; services: string[] }>();
  for (const { path, reason } of findings) {
    // A name may contain dots, so the longest one wins.
    const service = names.toSorted().findLast((name) => path.startsWith(`services.${name}.`)) ?? "";
    const key = path.replace(`services.${service}.`, "");
    const id = JSON.stringify([key, reason]);
    const group = groups.get(id) ?? { path, reason, key, services: [] };
    group.services.push(service);
    groups.set(id, group);
  }
  return [...groups.values()].map(({ path, reason, key, services }) => {
    if (services.length === 1) return `${path} has no effect: ${reason}`;
    const named = services.slice(0, NAMED_SERVICES_MAX).join(", ");
    const more = services.length - NAMED_SERVICES_MAX;
    return `${key} has no effect in ${named}${more > 0 ? ` and ${more} more` : ""}: ${reason}`;
  });
}
