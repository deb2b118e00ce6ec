/** COPY, ADD and WORKDIR. */
import { writeFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { unescape as decodePercents } from "node:querystring";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { parseDockerignore } from "@skein/common/dockerfile/dockerignore";
import type { ImageSettings } from "@skein/common/dockerfile/stage-state";
import { hasWildcard, splitPath } from "@skein/common/dockerfile/wildcard";
import { extractTar, isTarArchive, readTarEntries, UnusualArchiveError } from "./archives.ts";
import { splitFileTree } from "./copy-parts.ts";
import type { CopySource, CopyStepPlan } from "./copy-plan.ts";
import { downloadAddSource } from "./download.ts";
import type { BuildEnvironment, BuildFileStep, LayerStack } from "./file-step.ts";
import { findUserInRoot } from "./file-step.ts";
import { ImageFileWriter } from "./file-writer.ts";
import type { FileTreeEntry } from "./rootfs.ts";
import {
  globInRoot,
  hashFileTree,
  isDirectoryAt,
  lstatIfExists,
  resolveInRoot,
  walkFileTree,
} from "./rootfs.ts";

/** A file or a directory to copy. */
interface SourceFile {
  /** Its name inside a target directory. */
  readonly name: string;
  readonly path: string;
  readonly unpacks: boolean;
  /** Copies only these entries of the directory. */
  readonly part?: readonly FileTreeEntry[];
}

/** Returns a step for each layer. Only a large directory of the context gives more than one. */
export async function createContextCopySteps(
  env: BuildEnvironment,
  plan: CopyStepPlan,
  layersMax: number,
): Promise<readonly BuildFileStep[]> {
  const found = await findAll(env, plan, env.context);
  const [only, other] = found;
  // A part must list every directory that it creates, which these flags would prevent.
  const isPlain = !other && !plan.keepsParents && plan.excludes.length === 0;
  if (only && isPlain && isDirectoryAt(only.path)) {
    const parts = splitFileTree([...walkFileTree(only.path)]);
    if (parts.length <= layersMax)
      return parts.map((part) => createCopyStep(env, plan, [{ ...only, part }]));
  }
  return [createCopyStep(env, plan, found)];
}

export function createCopyStep(
  env: BuildEnvironment,
  plan: CopyStepPlan,
  found: SourceFile[],
  from?: LayerStack,
): BuildFileStep {
  return {
    plan,
    origin: from?.diffIds,
    inputs: async () => {
      if (from) found = await findAll(env, plan, env.workspace.overlay(await from.directories()));
      return found.map((file) => [file.name, hashFileTree(included(file, plan))]);
    },
    perform: (layers, upper) => write(env, plan, found, env.workspace.overlay(layers, upper)),
  };
}

async function findAll(env: BuildEnvironment, plan: CopyStepPlan, root: string) {
  const found: SourceFile[] = [];
  for (const source of plan.sources) found.push(...(await find(env, plan, source, root)));
  if (found.length === 0) console.log("[Warning] No file matches, so nothing is copied");
  return found;
}

async function find(
  env: BuildEnvironment,
  plan: CopyStepPlan,
  source: CopySource,
  root: string,
): Promise<readonly SourceFile[]> {
  const path = env.workspace.path();
  if (source.kind === "text") {
    writeFileSync(path, source.text);
    return [{ name: source.name, path, unpacks: false }];
  }
  const { unpacks } = source;
  if (source.kind === "url") {
    await downloadAddSource(source.url, path, plan.checksum);
    const name = basename(decodePercents(new URL(source.url).pathname));
    return [{ name: name || "download", path, unpacks }];
  }
  const { pattern } = source;
  const matches = globInRoot(root, pattern, plan.keepsParents);
  if (matches.length === 0) checkOptional(plan, pattern, root);
  // With --parents, "/./" says where the kept directories begin.
  const dropped = splitPath(pattern.slice(0, pattern.indexOf("/./") + 1)).length;
  return matches.map((match) => ({
    name: plan.keepsParents ? splitPath(match).slice(dropped).join("/") : basename(match),
    path: resolveInRoot(root, match),
    unpacks,
  }));
}

/** A wildcard may match nothing, as `yarn.lock*` does. The directory before it must exist. */
function checkOptional({ from, keepsParents }: CopyStepPlan, pattern: string, root: string): void {
  const parts = splitPath(pattern);
  const first = parts.findIndex(hasWildcard);
  const required = first < 0 ? pattern : parts.slice(0, first).join("/");
  if (first >= 0 && (keepsParents || lstatIfExists(resolveInRoot(root, required)))) return;
  const origin = from ?? "the build context, or .dockerignore excludes it";
  throw new BuildError(`${required} is not in ${origin}`);
}

function* included(
  { name, path, part }: SourceFile,
  { excludes }: CopyStepPlan,
): Iterable<FileTreeEntry> {
  const { ignores } = parseDockerignore(excludes.join("\n"));
  for (const entry of part ?? walkFileTree(path)) {
    if (!ignores(entry.stats.isDirectory() ? entry.name : entry.name || name)) yield entry;
  }
}

async function write(
  env: BuildEnvironment,
  plan: CopyStepPlan,
  found: readonly SourceFile[],
  root: string,
) {
  // A numeric user without a group gets the group with the same number: "7" means "7:7".
  // "root" needs no /etc/passwd.
  const chown = plan.chown?.replace(/(?<=^|:)root(?=:|$)/g, "0").replace(/^\d+$/, "$&:$&");
  const owner = chown === undefined ? undefined : findUserInRoot(root, chown);
  const writer = new ImageFileWriter(root, {
    hasManyIds: env.hasManyIds,
    owner,
    chmod: plan.chmod,
  });
  const real = resolveInRoot(root, plan.target);
  const target = join("/", relative(root, real));
  const overwritten: string[] = [];
  for (const file of found) {
    const isDirectory = isDirectoryAt(file.path);
    if (file.unpacks && lstatIfExists(file.path)?.isFile() && (await isTarArchive(file.path))) {
      await unpack(env, writer, file, { ...plan, target });
      continue;
    }
    const isNamed = plan.keepsParents || (!isDirectory && (plan.isInto || isDirectoryAt(real)));
    if (!isNamed && isDirectory) writer.destination(target);
    if (!isNamed && !isDirectory) overwritten.push(file.name);
    writer.copy(included(file, plan), isNamed ? join(target, file.name) : target);
  }
  if (overwritten.length < 2) return;
  const names = overwritten.join(", ");
  console.log(`[Warning] ${names} are all copied to the file ${target}. The last one is kept`);
}

async function unpack(
  { workspace, hasManyIds }: BuildEnvironment,
  writer: ImageFileWriter,
  file: SourceFile,
  plan: CopyStepPlan,
): Promise<void> {
  const { ignores } = parseDockerignore(plan.excludes.join("\n"));
  const target = plan.keepsParents ? join(plan.target, file.name) : plan.target;
  try {
    await writer.unpack(readTarEntries(file.path, ignores), target);
  } catch (error) {
    if (!(error instanceof UnusualArchiveError)) throw error;
    // GNU tar reads it, but its result does not show which directories the archive lists.
    const path = workspace.directory();
    await extractTar(file.path, path, hasManyIds ? "--same-owner" : "--no-same-owner");
    writer.copy(included({ ...file, path }, plan), target, () => true);
  }
}

export function createWorkdirStep(
  env: BuildEnvironment,
  { WorkingDir, User }: ImageSettings,
): BuildFileStep {
  return {
    plan: { WorkingDir, User },
    perform: async (layers, upper) => {
      const root = env.workspace.overlay(layers, upper);
      const owner = findUserInRoot(root, User ?? "");
      new ImageFileWriter(root, { hasManyIds: env.hasManyIds, owner }).directory(WorkingDir ?? "/");
    },
  };
}
