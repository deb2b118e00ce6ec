/** A parsed Compose file before it is interpreted: maps, lists and scalars. */

export type YamlTree = null | string | number | boolean | readonly YamlTree[] | YamlMap;
// An interface, because a type alias cannot name itself here.
export interface YamlMap {
  readonly [key: string]: YamlTree;
}

/** An error or a notice, with its path in the file. */
export interface ComposeDiagnostic {
  /** Dotted, as in `services.web.ports.0`; empty for the whole file. */
  readonly path: string;
  readonly reason: string;
}

export function isMap(tree: YamlTree | undefined): tree is YamlMap {
  return typeof tree === "object" && tree !== null && !Array.isArray(tree);
}

export function isList(tree: YamlTree | undefined): tree is readonly YamlTree[] {
  return Array.isArray(tree);
}

/** The map at `key`, or an empty map if the value is absent or not a map. */
export function mapAt(tree: YamlTree | undefined, key: string): YamlMap {
  const found = isMap(tree) ? tree[key] : undefined;
  return isMap(found) ? found : {};
}

export function joinKeyPath(path: string, key: string | number): string {
  return path === "" ? String(key) : `${path}.${key}`;
}

/** A scalar as the text that the file's author saw; undefined for maps, lists and null. */
export function scalarText(tree: YamlTree | undefined): string | undefined {
  if (typeof tree === "string") return tree;
  return typeof tree === "number" || typeof tree === "boolean" ? String(tree) : undefined;
}

/** Reads a boolean. It accepts YAML 1.1's extra words, since files are written for 1.1 and 1.2. */
export function parseYamlBoolean(tree: YamlTree | undefined): boolean | undefined {
  const written = scalarText(tree)?.toLowerCase() ?? "";
  if (["true", "yes", "on", "y", "1"].includes(written)) return true;
  return ["false", "no", "off", "n", "0"].includes(written) ? false : undefined;
}

/** For messages: "a list", "a map", `"text"`. */
export function describeYamlValue(tree: YamlTree | undefined): string {
  if (tree === null || tree === undefined) return "nothing";
  if (isList(tree)) return "a list";
  return isMap(tree) ? "a map" : JSON.stringify(tree);
}
