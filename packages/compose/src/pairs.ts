/** `environment`, `labels` and the like: a map, or a list of `KEY=value`. */
import type { ComposeField } from "./findings.ts";
import { pairsToMap } from "./merge-rules.ts";
import { describeYamlValue, isList, isMap, joinKeyPath, scalarText } from "./tree.ts";

/** Sorts by key, so that equivalent files give the same spec. */
export function readKeyValuePairs(field: ComposeField): readonly (readonly [string, string])[] {
  if (field.isAbsent) return [];
  if (!isList(field.tree) && !isMap(field.tree)) {
    field.reject(`must be a map or a list of KEY=value, not ${describeYamlValue(field.tree)}`);
    return [];
  }
  const pairs = pairsToMap(field.tree);
  if (!isMap(pairs)) {
    for (const item of field.list()) {
      if (scalarText(item.tree) === undefined) {
        item.reject(
          `must be KEY=value, not ${describeYamlValue(item.tree)}; for KEY: value, remove the dash`,
        );
      }
    }
    return [];
  }
  const found: (readonly [string, string])[] = [];
  for (const [key, value] of Object.entries(pairs)) {
    const text = value === null ? "" : scalarText(value);
    if (key === "") field.reject("has a value without a name");
    else if (text === undefined) {
      field.findings.reject(
        joinKeyPath(field.path, key),
        `must be a string, not ${describeYamlValue(value)}`,
      );
    } else found.push([key, text]);
  }
  return found.sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
}

export function readKeyValueMap(field: ComposeField): Readonly<Record<string, string>> {
  return Object.fromEntries(readKeyValuePairs(field));
}
