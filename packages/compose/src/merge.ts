/**
 * Several Compose files into one: later files add to and override earlier ones.
 *
 * Source: Compose specification, "Merge and override", and what compose-go makes of each key. Maps
 * merge key by key and lists append, unless the key has a rule of its own. The YAML tags `!reset`
 * (drop what is before) and `!override` (take this value as it is) arrive as marks: maps with one
 * key.
 *
 * Invariants:
 *   G1. Merging is associative: the grouping of files does not change the result.
 *   G2. An invalid value is left as it is, so that the key's reader can refuse it.
 */
import { COMPOSE_MERGE_RULES, LIST_ITEM_IDENTITIES } from "./merge-rules.ts";
import { isList, isMap, joinKeyPath, type YamlMap, type YamlTree } from "./tree.ts";

/** The YAML reader represents `!reset` and `!override` as a map with only this key. */
export const YAML_RESET_TAG = "!reset";
export const YAML_OVERRIDE_TAG = "!override";

/** `over` wins. `!reset` and `!override` tags are kept, as they may apply in a later merge. */
export function mergeComposeFiles(base: YamlTree, over: YamlTree): YamlTree {
  return mergeAt(base, over, "");
}

/** Merges one service over another, for `extends`. */
export function mergeComposeServices(base: YamlMap, over: YamlMap): YamlMap {
  const merged = mergeAt(base, over, "services.*");
  return isMap(merged) ? merged : {};
}

function mergeAt(base: YamlTree | undefined, over: YamlTree, path: string): YamlTree {
  if (base === undefined || isReset(over) || overriding(over) !== undefined) return over;
  if (isReset(base)) return { [YAML_OVERRIDE_TAG]: over };
  const override = overriding(base);
  if (override !== undefined) return { [YAML_OVERRIDE_TAG]: mergeAt(override, over, path) };
  if (over === null) return base;
  const rule = COMPOSE_MERGE_RULES[path];
  if (rule?.replaces?.(base, over) === true) return over;
  const first = rule?.form?.(base) ?? base;
  const second = rule?.form?.(over) ?? over;
  if (isList(first) && isList(second)) return [...first, ...second];
  if (!isMap(first) || !isMap(second)) return over;
  // `KEY=value` maps merge shallowly, so null ("take it from the environment") survives.
  return rule?.isPairs === true ? { ...first, ...second } : mergeMaps(first, second, path);
}

function mergeMaps(base: YamlMap, over: YamlMap, path: string): YamlTree {
  const merged = new Map(Object.entries(base));
  for (const [key, value] of Object.entries(over)) {
    merged.set(key, mergeAt(merged.get(key), value, step(path, key)));
  }
  return Object.fromEntries(merged);
}

/** Finishes a merge: removes `!reset` and `!override` tags and drops duplicate list items. */
export function finishComposeMerge(tree: YamlTree, path = ""): YamlTree {
  if (isList(tree))
    return unique(
      tree.map((item) => finishComposeMerge(item, `${path}.0`)),
      path,
    );
  if (!isMap(tree)) return tree;
  const override = overriding(tree);
  if (override !== undefined) return finishComposeMerge(override, path);
  const entries = Object.entries(tree).filter(([, value]) => !isReset(value));
  return Object.fromEntries(
    entries.map(([key, value]) => [key, finishComposeMerge(value, step(path, key))]),
  );
}

/** A later duplicate replaces the first item in its position. */
function unique(list: readonly YamlTree[], path: string): readonly YamlTree[] {
  const identity = LIST_ITEM_IDENTITIES[path];
  if (identity === undefined) return list;
  return [...new Map(list.map((item, at) => [identity(item) ?? at, item])).values()];
}

const BY_NAME = new Set(["services", "networks", "volumes", "services.*.networks"]);

/** Extends a rule path by one key. Names that the file's author chose become `*`. */
function step(path: string, key: string): string {
  return joinKeyPath(path, BY_NAME.has(path) ? "*" : key);
}

function isReset(tree: YamlTree): boolean {
  return isMap(tree) && Object.hasOwn(tree, YAML_RESET_TAG);
}

/** The value that is marked `!override`. */
function overriding(tree: YamlTree): YamlTree | undefined {
  return isMap(tree) && Object.hasOwn(tree, YAML_OVERRIDE_TAG)
    ? tree[YAML_OVERRIDE_TAG]
    : undefined;
}
