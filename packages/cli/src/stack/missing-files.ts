/** Finds the files that a checkout lacks, which a deployment would take from its services. */
import fs from "node:fs";
import { dirname, join, relative } from "node:path";
import { mapAt, scalarText } from "@skein/compose/tree";
import { type BuildContextSource, readBuildContext } from "../build/context.ts";
import { groupEqualBuilds, readStackBuilds } from "./builds.ts";
import type { LoadedStack } from "./load.ts";
import type { PlannedPath } from "./project-paths/contents.ts";
import type { PathFacts } from "./project-paths/decide.ts";
import { countFiles, type PathPlan } from "./project-paths/plan.ts";
import { listPaths } from "./project-paths/scan.ts";

const LFS_POINTER = /^version https:\/\/git-lfs\.github\.com\/spec\/v1\s[^]*oid sha256:\w{64}\s/;
/** A pointer has about 130 bytes, or 220 with an extension. A larger file is not read. */
const LFS_POINTER_BYTES_MAX = 256;

/** Returns at most one problem for each mounted path, build context, config and secret. */
export function listMissingFiles(
  stack: LoadedStack,
  paths: { readonly plan: PathPlan; readonly facts: PathFacts } | undefined,
  isBuilt: boolean,
): readonly string[] {
  const builds = isBuilt ? groupEqualBuilds(readStackBuilds(stack, stack.name).builds) : [];
  const files = stack.contents.flatMap(
    ({ kind, key }) => scalarText(mapAt(mapAt(stack.tree, kind), key)["file"]) ?? [],
  );
  const problems = [
    ...(paths?.plan.paths.map((path) => checkMountedPath(path, paths.facts)) ?? []),
    ...builds.map(({ build }) => checkBuild(build)),
    ...files.map((file) => checkTree(file, [])),
  ];
  return [...new Set(problems.filter((problem) => problem !== undefined))];
}

function checkMountedPath(path: PlannedPath, facts: PathFacts): string | undefined {
  const { key, source, place, digest } = path;
  const isUsed = place.kind === "bind" ? facts.isLocal : !facts.volumes.has(place.name);
  if (!isUsed) return undefined;

  const problem = checkTree(source, listPaths(source, { isBundle: true }, ["node_modules"]).paths);
  const before = facts.stored.get(key);
  const hadFiles = before?.kind === "bundle" && before.files !== 0 && before.digest !== digest;
  const isEmptied = hadFiles && place.kind === "bundle" && countFiles(path) === 0;
  if (problem !== undefined || !isEmptied) return problem;
  return `${key} is empty, but had files in the last deployment. Build or restore them.`;
}

function checkBuild(build: BuildContextSource): string | undefined {
  const names = (attempt(() => readBuildContext(build).entries) ?? [])
    .filter(({ stats }) => stats.isDirectory() || stats.size <= LFS_POINTER_BYTES_MAX)
    .map(({ name }) => name);
  return checkTree(build.directory, names);
}

function checkTree(root: string, names: readonly string[]): string | undefined {
  // A missing path may be inside a submodule.
  if (!fs.existsSync(root)) return checkTree(dirname(root), []);

  for (const name of ["", ...names]) {
    // Packages are not part of the checkout, and some are published with pointers.
    if (/(^|\/)(node_modules|\.git)\//.test(name)) continue;
    const problem = attempt(() => checkEntry(join(root, name)));
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function checkEntry(path: string): string | undefined {
  const stats = fs.statSync(path);
  const isSmall = stats.isFile() && stats.size <= LFS_POINTER_BYTES_MAX;
  if (isSmall && LFS_POINTER.test(fs.readFileSync(path, "latin1"))) {
    return `${path} is a Git LFS pointer. Run: git lfs pull`;
  }

  const isEmpty = stats.isDirectory() && fs.readdirSync(path).length === 0;
  if (!isEmpty || !isSubmodule(fs.realpathSync(path))) return undefined;
  const remedy = "Run: git submodule update --init --recursive";
  return `${path} is a submodule that is not checked out. ${remedy}`;
}

/** Does not run git, because a checkout may be an unpacked archive. */
function isSubmodule(path: string, parent = dirname(path)): boolean {
  const text = attempt(() => fs.readFileSync(join(parent, ".gitmodules"), "utf8")) ?? "";
  const listed = [...text.matchAll(/^[ \t]*path *= *"?([^"\r\n]*)/gm)];
  if (listed.some(([, name]) => name === relative(parent, path))) return true;
  return parent !== "/" && isSubmodule(path, dirname(parent));
}

/** The step that sends a file reports why it cannot be read. */
function attempt<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
