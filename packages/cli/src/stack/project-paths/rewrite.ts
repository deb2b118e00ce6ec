/** Replaces the relative bind mounts of a Compose tree with what their paths became. */
import { posix } from "node:path";
import { formatBindLabel } from "@skein/common/model/bind-label";
import { isDeployAbsent } from "@skein/compose/deploy";
import { PATH_RECORD_KEY, type PathRecord } from "@skein/compose/path-record";
import { isList, isMap, mapAt, type YamlMap, type YamlTree } from "@skein/compose/tree";
import { isExecutableFile, isSecretEntry, type PlannedPath } from "./contents.ts";
import { type DecidedPath, derivePathName, listHolders, type PathFacts } from "./decide.ts";
import type { PathEntry } from "./entries.ts";
import {
  findSubpath,
  isWritablePath,
  listVolumeItems,
  type PathUse,
  readComposeMount,
  readLabels,
} from "./uses.ts";

/** A file that travels as a config or a secret. */
export interface SentFile {
  readonly kind: "configs" | "secrets";
  /** Its key in the Compose tree. */
  readonly name: string;
  /** As in the record: `./conf/tls.key`. */
  readonly key: string;
  readonly source: string;
  readonly entry: PathEntry;
}

export interface RewriteInput {
  readonly paths: readonly PlannedPath[];
  /** By the path's key: its bundle's reference, and the file's name if it has a single one. */
  readonly bundles: ReadonlyMap<string, { readonly image: string; readonly subpath?: string }>;
  readonly record: PathRecord;
  readonly facts: PathFacts;
}

/** A config or secret cannot be empty, so an empty file takes the way of a bundle. */
export function needsBundle({ place, entries }: PlannedPath): boolean {
  return place.kind === "bundle" || (place.kind !== "volume" && entries[0]?.bytes === 0);
}

export function listSentFiles(path: PlannedPath, stack: string): readonly SentFile[] {
  if (path.place.kind === "volume") return [];
  const entries = needsBundle(path) ? path.entries.filter(isSecretEntry) : path.entries;
  return entries.map((entry) => {
    const key = entry.path === "" ? path.key : `${path.key}/${entry.path}`;
    const kind = path.place.kind === "config" ? "configs" : "secrets";
    const source = posix.join(path.source, entry.path);
    return { kind, name: derivePathName(stack, key), key, source, entry };
  });
}

export function rewriteComposePaths(tree: YamlTree, input: RewriteInput): YamlTree {
  if (!isMap(tree)) return tree;
  const { paths, record, facts } = input;
  const services = Object.entries(mapAt(tree, "services")).map(([key, service]) => [
    key,
    isMap(service) ? rewriteService(key, service, input) : service,
  ]);
  const files = paths.flatMap((path) => listSentFiles(path, facts.stack));
  const define = (section: string, added: readonly (readonly [string, YamlTree])[]): YamlMap =>
    added.length === 0
      ? {}
      : { [section]: { ...mapAt(tree, section), ...Object.fromEntries(added) } };
  const listFiles = (kind: SentFile["kind"]) =>
    files
      .filter((file) => file.kind === kind)
      .map(({ name, key }) => [name, { file: key }] as const);
  const volumes = paths.flatMap(({ place: { kind, name } }) =>
    kind === "volume" ? [[name, { name }] as const] : [],
  );
  return {
    ...tree,
    services: Object.fromEntries(services),
    ...define("volumes", volumes),
    ...define("configs", listFiles("configs")),
    ...define("secrets", listFiles("secrets")),
    [PATH_RECORD_KEY]: Object.fromEntries([...record].sort(([a], [b]) => (a < b ? -1 : 1))),
  };
}

interface Mounted {
  readonly path: PlannedPath;
  readonly use: PathUse;
}

function rewriteService(key: string, service: YamlMap, input: RewriteInput): YamlMap {
  const mounted = input.paths.flatMap((path) =>
    path.uses.filter((use) => use.service === key).map((use) => ({ path, use })),
  );
  if (mounted.length === 0) return service;
  const items = listVolumeItems(service);
  const targets = items.map((item) => readComposeMount(item).target);
  /** The place of a directory's part in the task, unless another mount covers it. */
  const locate = ({ path, use }: Mounted, source: string): readonly string[] => {
    const target = posix.join(use.target, findSubpath(path.source, source) ?? "");
    const covers = (other: string): boolean =>
      findSubpath(use.target, other) !== undefined &&
      findSubpath(other, `${target}/.`) !== undefined;
    return targets.some(covers) ? [] : [target];
  };
  const volumes = items.flatMap((item, index) => {
    const found = mounted.find(({ use }) => use.index === index);
    if (found === undefined) return [item];
    const { path, use } = found;
    const inner = (use.isContainer ? path.inner : []).flatMap((other) =>
      locate(found, other.source).map((target) => toDataMount(other, { ...use, target })),
    );
    return [...rewriteMount(item, found, input), ...inner];
  });
  const references = (kind: SentFile["kind"]): YamlMap => {
    const added = mounted.flatMap((found) =>
      listSentFiles(found.path, input.facts.stack)
        .filter((file) => file.kind === kind)
        .flatMap((file) => locate(found, file.source).map((target) => toReference(file, target))),
    );
    const own = service[kind];
    return added.length === 0 ? {} : { [kind]: [...(isList(own) ? own : []), ...added] };
  };
  const placed = withBindPlacement(service, mounted, input);
  return { ...placed, volumes, ...references("configs"), ...references("secrets") };
}

function rewriteMount(item: YamlTree, { path, use }: Mounted, input: RewriteInput): YamlTree[] {
  const { kind, name } = path.place;
  if (kind === "volume") return [toDataMount(path, use)];
  if (kind === "bind") {
    if (name === path.source) return [item];
    return [isMap(item) ? { ...item, source: name } : String(item).replace(/^[^:]*/, () => name)];
  }
  const bundle = input.bundles.get(path.key);
  if (bundle === undefined) return [];
  const { image: source, subpath } = bundle;
  return [{ type: "image", source, target: use.target, ...(subpath && { image: { subpath } }) }];
}

/** A bind mount hides the image's files, so the volume gets no copy of them. */
function toDataMount({ place }: DecidedPath, { target, access, isContainer }: PathUse): YamlMap {
  const { kind, name: source, subpath } = place;
  const mount = { type: kind, source, target, ...(access === "ro" && { read_only: true }) };
  const volume = { ...(isContainer && { nocopy: true }), ...(subpath && { subpath }) };
  return kind === "volume" ? { ...mount, volume } : mount;
}

/** A key that is closed to others keeps its owner and mode: sshd and PostgreSQL insist on that. */
function toReference({ kind, name: source, entry }: SentFile, target: string): YamlMap {
  const isPrivate = kind === "secrets" && (entry.mode & 0o004) === 0;
  if (!isPrivate) return { source, target, mode: isExecutableFile(entry) ? "0555" : "0444" };
  const mode = `0${(entry.mode & 0o550).toString(8)}`;
  return { source, target, uid: String(entry.uid), gid: String(entry.gid), mode };
}

/** Keeps the service on the node that has its data, and off those that lack one of its paths. */
function withBindPlacement(
  service: YamlMap,
  mounted: readonly Mounted[],
  input: RewriteInput,
): YamlMap {
  const { paths, facts } = input;
  const binds = mounted.filter(({ path }) => path.place.kind === "bind");
  const sources = [...new Set(binds.flatMap(({ path }) => findDataRoot(path, paths) ?? []))];
  const lacking = [...new Set(binds.flatMap(({ path }) => listLackingNodes(path, facts)))];
  if (sources.length + lacking.length === 0) return service;
  const deploy = mapAt(service, "deploy");
  const labels = { "skein.placement.binds": formatBindLabel(sources), ...readLabels(deploy) };
  const placement = mapAt(deploy, "placement");
  const own = placement["constraints"];
  const ids = lacking.map(({ ID }) => ID).sort();
  const constraints = [...(isList(own) ? own : []), `node.id not in (${ids.join(", ")})`];
  return {
    ...service,
    deploy: {
      ...deploy,
      ...(isDeployAbsent(service["deploy"]) && { "x-generated": true }),
      ...(sources.length > 0 && { labels }),
      ...(lacking.length > 0 && { placement: { ...placement, constraints } }),
    },
  };
}

/**
 * The outermost bind mount around the path, if any service writes in it. Its readers and the users
 * of its parts must name the same source, so that they run on one node.
 */
function findDataRoot(path: DecidedPath, all: readonly DecidedPath[]): string | undefined {
  const binds = all.filter(({ place }) => place.kind === "bind");
  const contains = (outer: DecidedPath, inner: DecidedPath): boolean =>
    outer === inner || findSubpath(outer.place.name, inner.place.name) !== undefined;
  const root = binds.find((outer) => contains(outer, path)) ?? path;
  const isWritten = binds.some((inner) => contains(root, inner) && isWritablePath(inner));
  return isWritten ? root.place.name : undefined;
}

/** The nodes that lack a bind mount's source, if others have it. */
export function listLackingNodes({ place }: DecidedPath, facts: PathFacts): PathFacts["nodes"] {
  const holders = listHolders(place.name, facts);
  if (holders.length === 0) return [];
  return facts.nodes.filter((node) => node.Error === undefined && !holders.includes(node));
}
