/** Finds the bind mounts of a Compose file whose sources were written as relative paths. */
import { posix } from "node:path";
import { isContainerImage } from "@skein/common/image/reference";
import { fail, ok, type Result } from "@skein/common/result";
import { pairsToMap } from "@skein/compose/merge-rules";
import { PATH_KINDS, type PathKind } from "@skein/compose/path-record";
import {
  type ComposeDiagnostic,
  isList,
  isMap,
  mapAt,
  parseYamlBoolean,
  scalarText,
  type YamlTree,
} from "@skein/compose/tree";

/** An item of a service's `volumes`. */
export interface ComposeMount {
  readonly source: string;
  readonly target: string;
  readonly isBind: boolean;
  /** `default` is writable too, but says less about the author's intent than `rw`. */
  readonly access: "ro" | "rw" | "default";
  /** Compose would create a missing source. */
  readonly createsSource: boolean;
}

export interface PathUse extends ComposeMount {
  readonly service: string;
  /** The position in the service's `volumes`. */
  readonly index: number;
  readonly isContainer: boolean;
}

export interface ProjectPath {
  /** The same in every checkout: `./data`, `../shared`, `~/photos`. */
  readonly key: string;
  /** Absolute, on this machine. */
  readonly source: string;
  readonly uses: readonly PathUse[];
  /** The kind that a label asks for. */
  readonly label?: PathKind | undefined;
}

/** Sorted so that a directory comes before the paths in it. `keys` is indexed by source. */
export function listProjectPaths(
  tree: YamlTree,
  keys: ReadonlyMap<string, string>,
): Result<readonly ProjectPath[], readonly ComposeDiagnostic[]> {
  const paths = new Map<string, ProjectPath>();
  const errors: ComposeDiagnostic[] = [];
  for (const [service, body] of Object.entries(mapAt(tree, "services"))) {
    const own = listUses(service, body).filter(({ source }) => keys.has(source));
    const labels = readKindsLabel(body, new Set(own.map(({ source }) => keys.get(source))));
    const reject = (reason: string) =>
      errors.push({ path: `services.${service}.deploy.labels`, reason });
    if (!labels.ok) reject(`skein.paths: ${labels.error}`);
    for (const use of own) {
      const { source } = use;
      const key = keys.get(source) ?? source;
      const { uses = [], label: other } = paths.get(source) ?? {};
      const label = labels.ok ? (labels.value.get(key) ?? labels.value.get("")) : undefined;
      if (label !== undefined && other !== undefined && label !== other) {
        reject(`skein.paths: ${key} is ${label} here, and ${other} in another service`);
      }
      paths.set(source, { key, source, uses: [...uses, use], label: label ?? other });
    }
  }
  return errors.length > 0 ? fail(errors) : ok([...paths.values()].sort(compareSources));
}

export function compareSources(a: ProjectPath, b: ProjectPath): number {
  return a.source < b.source ? -1 : Number(a.source > b.source);
}

export function runsContainer(body: YamlTree): boolean {
  const hasBuild = isMap(body) && Boolean(body["build"]);
  const image = isMap(body) ? scalarText(body["image"]) : undefined;
  return hasBuild || isContainerImage(image ?? "");
}

/** The service's bind mounts, also those with absolute sources. */
export function listUses(service: string, body: YamlTree): readonly PathUse[] {
  const isContainer = runsContainer(body);
  return listVolumeItems(body).flatMap((item, index) => {
    const mount = readComposeMount(item);
    // A template gives each task its own source, which only its node can know.
    const isPath = mount.isBind && !mount.source.includes("{{");
    return isPath ? [{ ...mount, service, index, isContainer }] : [];
  });
}

export function listVolumeItems(service: YamlTree | undefined): readonly YamlTree[] {
  const items = isMap(service) ? service["volumes"] : undefined;
  return isList(items) ? items : [];
}

/** The item has been validated. */
export function readComposeMount(item: YamlTree): ComposeMount {
  if (isMap(item)) {
    const isReadOnly = parseYamlBoolean(item["read_only"]);
    return {
      source: trimPath(scalarText(item["source"]) ?? ""),
      target: trimPath(scalarText(item["target"]) ?? ""),
      isBind: item["type"] === "bind",
      access: isReadOnly === undefined ? "default" : isReadOnly ? "ro" : "rw",
      createsSource: parseYamlBoolean(mapAt(item, "bind")["create_host_path"]) === true,
    };
  }
  const [source = "", target, mode = ""] = (scalarText(item) ?? "").split(":");
  const options = mode.split(",");
  return {
    source: trimPath(source),
    target: trimPath(target ?? source),
    isBind: target !== undefined && source.startsWith("/"),
    access: (["ro", "rw"] as const).find((option) => options.includes(option)) ?? "default",
    createsSource: true,
  };
}

function trimPath(path: string): string {
  return path === "" ? "" : posix.normalize(path).replace(/(?<=.)\/$/, "");
}

/** The kinds by key. The empty key stands for all other paths of the service. */
function readKindsLabel(
  service: YamlTree,
  known: ReadonlySet<string | undefined>,
): Result<ReadonlyMap<string, PathKind>, string> {
  const [text = ""] = [mapAt(service, "deploy"), service].flatMap(
    (holder) => scalarText(readLabels(holder)["skein.paths"]) ?? [],
  );
  const kinds = parsePathKinds(text);
  if (!kinds.ok) return kinds;
  const unknown = [...kinds.value.keys()].find((key) => key !== "" && !known.has(key));
  if (unknown === undefined) return kinds;
  const others = known.size === 0 ? "" : `; it mounts ${[...known].join(", ")}`;
  return fail(`the service mounts no relative path ${unknown}${others}`);
}

export function readLabels(holder: YamlTree): Readonly<Record<string, YamlTree>> {
  const labels = isMap(holder) ? pairsToMap(holder["labels"] ?? {}) : {};
  return isMap(labels) ? labels : {};
}

/** In a path, `%2C` is a comma and `%25` a percent sign. */
export function parsePathKinds(text: string): Result<ReadonlyMap<string, PathKind>, string> {
  const kinds = new Map<string, PathKind>();
  for (const part of text.split(",").map((each) => each.trim())) {
    if (part === "") continue;
    const at = part.lastIndexOf("=");
    const kind = PATH_KINDS.find((each) => each === part.slice(at + 1).trim());
    if (kind === undefined) {
      return fail(`${part} must look like ./data=volume, with one of ${PATH_KINDS.join(", ")}`);
    }
    const path = part
      .slice(0, Math.max(at, 0))
      .trim()
      .replaceAll(/%2[C5]/gi, decodeURIComponent);
    kinds.set(path === "" ? "" : toPathKey(path), kind);
  }
  return ok(kinds);
}

export function escapeListItem(path: string): string {
  return path.replaceAll(/[%,]/g, encodeURIComponent);
}

/** The one spelling of a relative path, or of one that begins with `~`. */
export function toPathKey(path: string): string {
  if (path === "~" || path.startsWith("~/")) {
    const rest = trimPath(`.${path.slice(1)}`);
    return rest === "." ? "~" : `~/${rest}`;
  }
  const plain = trimPath(path || ".");
  return /^\.\.?(\/|$)|^\//.test(plain) ? plain : `./${plain}`;
}

/** The part of `path` below `directory`. Undefined if it is not strictly below it. */
export function findSubpath(directory: string, path: string): string | undefined {
  const prefix = directory.endsWith("/") ? directory : `${directory}/`;
  return path.startsWith(prefix) && path !== prefix ? path.slice(prefix.length) : undefined;
}

export function isWritablePath({ uses }: ProjectPath): boolean {
  return uses.some(({ access }) => access !== "ro");
}
