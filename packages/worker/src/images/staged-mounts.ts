/**
 * Sources that `crun` cannot take as they are. The start script mounts each on a private path
 * first: a volume's subpath, a bundle that lacks the mount points of the mounts below it, and a
 * program on a file system whose `noexec` a user namespace may not lift.
 */
import { promises as fs } from "node:fs";
import { dirname, join, relative } from "node:path";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { containsPath, type PlannedMount } from "../engine/mounts/mount-plan.ts";
import { buildSubpathCommand, SUBPATH_FUNCTION } from "../engine/mounts/subpath-script.ts";
import { shellQuote } from "../engine/shell-quote.ts";
import { OVERLAY_MOUNT } from "./lower-layers.ts";

/** In the container's directory. Outside the container's namespace, its sources are empty. */
const STAGED_DIRECTORY = "staged";
/** Beside a staged source: a link to the files that it shows, except for a subpath. */
const ORIGIN = "origin";

/** Where the node has the files of a mount, given the source in the container's configuration. */
export function getMountOrigin(container: string, source: string): string {
  const staged = join(container, STAGED_DIRECTORY);
  const [number = ""] = relative(staged, source).split("/");
  return containsPath(staged, source) ? join(staged, number, ORIGIN) : source;
}

/** Puts a layer with empty mount points under the bundle. */
const OVERLAY = `${OVERLAY_MOUNT} -o ro,userxattr,nodev,lowerdir=${ORIGIN}:points overlay source`;
/** The program may be a secret, so its copy stays in memory. */
const COPY = `mount -n -t tmpfs -o nosuid,nodev,mode=755 skein source &&
  cp -pL ${ORIGIN} source/program`;

export interface StagedMounts {
  /** In the order of the plan, with the sources that `crun` gets. */
  readonly mounts: readonly PlannedMount[];
  /** Lines for the start script. */
  readonly script: readonly string[];
}

/** `planned` has resolved targets. `programs` are the sources to copy. */
export async function stageMounts(
  container: string,
  planned: readonly PlannedMount[],
  programs: readonly string[],
): Promise<StagedMounts> {
  const mounts = [...planned];
  const commands: string[] = [];
  for (const [at, mount] of planned.entries()) {
    if (mount.kind !== "bind") continue;
    const points = mount.bundle === undefined ? [] : await listMissingPoints(mount, planned);
    const isProgram = programs.includes(mount.source);
    if (mount.subpath === undefined && points.length === 0 && !isProgram) continue;
    const stage = join(container, STAGED_DIRECTORY, String(at));
    const source = join(stage, "source");
    await removeTree(stage);
    await fs.mkdir(stage, { recursive: true });
    mounts[at] = { ...mount, source: isProgram ? join(source, "program") : source };
    if (mount.subpath !== undefined) {
      commands.push(buildSubpathCommand(mount.source, mount.subpath, shellQuote(source)));
      continue;
    }
    await fs.symlink(mount.source, join(stage, ORIGIN));
    await fs.mkdir(source);
    await createMountPoints(stage, points);
    commands.push(`(cd ${shellQuote(stage)} && ${isProgram ? COPY : OVERLAY})`);
  }
  const hasSubpath = planned.some((mount) => mount.kind === "bind" && mount.subpath);
  const lines = commands.map((command) => `${command} || exit 126`);
  return { mounts, script: hasSubpath ? [SUBPATH_FUNCTION, ...lines] : lines };
}

interface MountPoint {
  /** Relative to the source of the bundle's mount. */
  readonly path: string;
  readonly isDirectory: boolean;
}

async function listMissingPoints(
  { source, target }: Extract<PlannedMount, { readonly kind: "bind" }>,
  planned: readonly PlannedMount[],
): Promise<readonly MountPoint[]> {
  const points: MountPoint[] = [];
  const root = await fs.realpath(source);
  for (const below of planned) {
    if (below.target === target || !containsPath(target, below.target)) continue;
    const path = await resolveMissing(join(root, relative(target, below.target)));
    if (path === undefined || !containsPath(root, path)) continue;
    points.push({ path: relative(root, path), isDirectory: await isDirectoryMount(below) });
  }
  return points;
}

/** Resolves the links in the part of `path` that exists. Undefined if all of it exists. */
async function resolveMissing(path: string): Promise<string | undefined> {
  for (let above = path; ; above = dirname(above)) {
    const real = await fs.realpath(above).catch(() => undefined);
    if (real !== undefined) return above === path ? undefined : join(real, relative(above, path));
  }
}

/** A subpath that is missing will be created as a directory. */
async function isDirectoryMount(mount: PlannedMount): Promise<boolean> {
  if (mount.kind !== "bind") return mount.kind === "tmpfs";
  const stats = await fs.stat(join(mount.source, mount.subpath?.path ?? "")).catch(() => undefined);
  return stats?.isDirectory() ?? true;
}

async function createMountPoints(stage: string, points: readonly MountPoint[]): Promise<void> {
  for (const { path, isDirectory } of points) {
    const point = join(stage, "points", path);
    await fs.mkdir(isDirectory ? point : dirname(point), { recursive: true });
    if (!isDirectory) await fs.writeFile(point, "");
    // Override the umask: every user of the container must be able to pass.
    for (let above = dirname(point); above !== stage; above = dirname(above)) {
      await fs.chmod(above, 0o755);
    }
  }
}
