/** `depends_on`: what other services must reach before a service starts or changes. */
import type { ComposeField } from "./findings.ts";
import { isList } from "./tree.ts";

export const DEPENDS_ON_CONDITIONS = [
  "service_started",
  "service_healthy",
  "service_completed_successfully",
] as const;
export type DependencyCondition = (typeof DEPENDS_ON_CONDITIONS)[number];

export interface ServiceDependency {
  readonly service: string;
  readonly condition: DependencyCondition;
  /** If false, the dependency applies only when the other service is in the stack. */
  readonly required: boolean;
}

export function readDependsOn(field: ComposeField): readonly ServiceDependency[] {
  if (field.isAbsent) return [];
  if (isList(field.tree)) {
    return field.texts().map((service) => ({
      service,
      condition: "service_started",
      required: true,
    }));
  }
  return field.entries().map(([service, item]) => {
    item.onlyKeys(["condition", "restart", "required"], "a dependency");
    if (item.at("restart").flag() === true) {
      field.findings.ignore(item.at("restart").path, "dependent services are not restarted");
    }
    return {
      service,
      condition: item.at("condition").oneOf(DEPENDS_ON_CONDITIONS) ?? "service_started",
      required: item.at("required").flag() ?? true,
    };
  });
}

/**
 * Returns the names on the first cycle found, with the first name repeated at the end, or undefined
 * if there is no cycle. Services are visited in the given order.
 */
export function findDependencyCycle(
  dependencies: ReadonlyMap<string, readonly string[]>,
): readonly string[] | undefined {
  const done = new Set<string>();
  for (const start of dependencies.keys()) {
    // Depth first with an explicit stack: a long chain must not use up the call stack.
    const path: { readonly name: string; next: number }[] = [{ name: start, next: 0 }];
    while (path.length > 0) {
      const top = path.at(-1);
      if (top === undefined) break;
      const name = dependencies.get(top.name)?.[top.next];
      top.next += 1;
      if (name === undefined) {
        done.add(top.name);
        path.pop();
        continue;
      }
      const at = path.findIndex((step) => step.name === name);
      if (at >= 0) return [...path.slice(at).map((step) => step.name), name];
      if (!done.has(name)) path.push({ name, next: 0 });
    }
  }
  return undefined;
}
