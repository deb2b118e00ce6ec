/**
 * Lists the absolute bind sources that hold data in `skein.placement.binds`. The paths are on the
 * nodes, so a file counts like a directory: a needless tie makes a task wait, but a missing one
 * starts it without its data.
 */
import type { EngineMount } from "@skein/common/api/container-shape";
import type { ApiServiceSpec } from "@skein/common/api/objects";
import { formatBindLabel, parseBindLabel } from "@skein/common/model/bind-label";
import { classifyDockerPath, normalizeMountPath } from "@skein/common/model/docker-paths";
import { isWritableBind } from "@skein/common/model/mount";
import { isDeployAbsent } from "@skein/compose/deploy";
import { isComposeJob } from "@skein/compose/jobs";
import { readComposeStack } from "@skein/compose/stack";
import { isMap, mapAt, scalarText, type YamlMap, type YamlTree } from "@skein/compose/tree";
import type { LoadedStack } from "./load.ts";
import { findSubpath, listUses, readLabels } from "./project-paths/uses.ts";

const LABEL = "skein.placement.binds";
/** In a revision's `deploy`: the file had no label, so a later file without one keeps it. */
const ADDED_KEY = "x-binds";

/** Every machine has its own, and Compose files often mount them without `:ro`. */
const MACHINE_PATHS = [
  ...["/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo", "/etc/ssl/certs", "/lib/modules"],
  ...["/etc/hosts", "/etc/resolv.conf", "/etc/machine-id", "/etc/passwd", "/etc/group"],
];

type Labels = Readonly<Record<string, YamlTree | undefined>>;

export interface TiedBinds {
  readonly service: string;
  /** The paths that the label did not have before. */
  readonly paths: readonly string[];
}

export function describeTiedBinds({ service, paths }: TiedBinds): string {
  return (
    `${service} stays on the machine that has its data in ${paths.join(", ")} (${LABEL}). ` +
    "If all nodes share these files, add the service label skein.placement.volumes=failover."
  );
}

function mayHoldData(source: string): boolean {
  if (!source.startsWith("/") || source.includes("{{")) return false;
  const path = normalizeMountPath(source);
  if (path === "/" || MACHINE_PATHS.some((own) => contains(own, path))) return false;
  if (classifyDockerPath(path) !== undefined) return false;
  return isWritableBind({ kind: "bind", source: path, target: "", readOnly: false });
}

function hasOwnPlacement(labels: Labels): boolean {
  return LABEL in labels || labels["skein.placement.volumes"] === "failover";
}

function readPaths(labels: Labels = {}): readonly string[] {
  const parsed = parseBindLabel(scalarText(labels[LABEL] ?? "") ?? "");
  return parsed.ok ? parsed.value : [];
}

function contains(directory: string, path: string): boolean {
  return directory === path || findSubpath(directory, path) !== undefined;
}

/** The paths of a label that still concern one of these sources. */
function keepMounted(paths: readonly string[], binds: readonly { readonly source: string }[]) {
  return paths.filter((path) =>
    binds.some(({ source }) => contains(path, source) || contains(source, path)),
  );
}

function listSpecBinds(spec: ApiServiceSpec | undefined) {
  const mounts: readonly EngineMount[] = spec?.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  return mounts.flatMap(({ Type = "bind", Source = "", ReadOnly }) =>
    Type === "bind" ? { source: Source.replace(/(?<=.)\/+$/, ""), ReadOnly } : [],
  );
}

/** For `skein run`. `before` is the service, if it exists. `paths` are new in the label. */
export function tieServiceBinds(spec: ApiServiceSpec, before?: ApiServiceSpec) {
  const { Labels: labels = {}, Mode } = spec;
  const known = readPaths(before?.Labels);
  if (hasOwnPlacement(labels) || (before && known.length === 0)) return { labels, paths: [] };

  const binds = listSpecBinds(spec);
  const isSingle = Mode?.Replicated !== undefined && (Mode.Replicated.Replicas ?? 1) <= 1;
  // The label may be the user's own, and leave a mount out on purpose.
  const earlier = listSpecBinds(before).map(({ source }) => source);
  const paths = binds
    .flatMap(({ source, ReadOnly }) => (isSingle && !ReadOnly ? source : []))
    .filter((source) => mayHoldData(source) && !earlier.includes(source));
  const all = [...new Set([...keepMounted(known, binds), ...paths])];
  return { labels: all.length > 0 ? { ...labels, [LABEL]: formatBindLabel(all) } : labels, paths };
}

type Project = Pick<LoadedStack, "name" | "tree" | "pathKeys">;

/** What the cluster has of the stack. */
export interface DeployedStackFacts {
  /** By the service's name. */
  readonly labels: ReadonlyMap<string, Labels>;
  /** The trees of its revisions, oldest first. */
  readonly revisions: readonly YamlTree[];
}

function listDataBinds({ tree, pathKeys }: Project, key: string) {
  return listUses(key, mapAt(mapAt(tree, "services"), key)).filter(
    ({ source }) => !pathKeys.has(source) && mayHoldData(source),
  );
}

export function hasDataBinds(project: Project): boolean {
  const keys = Object.keys(mapAt(project.tree, "services"));
  return keys.some((key) => listDataBinds(project, key).length > 0);
}

function getDeploy(tree: YamlTree | undefined, key: string): YamlMap {
  return mapAt(mapAt(mapAt(tree, "services"), key), "deploy");
}

/** The label's paths if it is ours to write, which are none for a new service. */
function findKnownPaths(project: Project, key: string, { labels, revisions }: DeployedStackFacts) {
  if (hasOwnPlacement(readLabels(getDeploy(project.tree, key)))) return undefined;
  const deployed = labels.get(`${project.name}_${key}`);
  if (deployed === undefined) return [];
  const last = revisions.findLast((tree) => key in mapAt(tree, "services"));
  return getDeploy(last, key)[ADDED_KEY] && LABEL in deployed ? readPaths(deployed) : undefined;
}

/**
 * For `skein deploy`. `sent` is the project's tree as it goes to the cluster. A single replica ties
 * the directories that it writes to. Other single replicas and jobs that mount them follow.
 */
export function tieStackBinds(project: Project, sent: YamlTree, deployed: DeployedStackFacts) {
  const read = readComposeStack(sent);
  const services = (read.ok ? read.value.services : []).map((service) => {
    const { key, deploy } = service;
    const binds = listDataBinds(project, key);
    const known = findKnownPaths(project, key, deployed);
    const kept = keepMounted(known ?? [], binds);
    const isSingle = Object(deploy.mode["Replicated"]).Replicas <= 1;
    const written = binds.filter(({ access }) => known && isSingle && access !== "ro");
    const listed = readPaths(deploy.labels);
    const roots = [...listed, ...kept, ...written.map(({ source }) => source)];
    const follows = isSingle || (isComposeJob(service) && !("GlobalJob" in deploy.mode));
    return { key, binds: known && follows ? binds : [], known, kept, listed, roots };
  });

  const roots = [...new Set(services.flatMap((service) => service.roots))];
  const bodies = { ...mapAt(sent, "services") };
  const tied: TiedBinds[] = [];
  for (const { key, binds, known, kept, listed } of services) {
    const mounted = roots.filter((root) => binds.some(({ source }) => contains(root, source)));
    if (kept.length + mounted.length === 0) continue;
    bodies[key] = withLabel(mapAt(bodies, key), [...listed, ...kept, ...mounted]);
    const paths = mounted.filter((path) => !known?.includes(path));
    if (paths.length > 0) tied.push({ service: `${project.name}_${key}`, paths });
  }
  return { tree: isMap(sent) ? { ...sent, services: bodies } : sent, tied };
}

function withLabel(service: YamlMap, paths: readonly string[]): YamlMap {
  const deploy = mapAt(service, "deploy");
  const labels = { ...readLabels(deploy), [LABEL]: formatBindLabel([...new Set(paths)].sort()) };
  const generated = isDeployAbsent(service["deploy"]) && { "x-generated": true };
  return { ...service, deploy: { ...deploy, ...generated, [ADDED_KEY]: true, labels } };
}
