/** Makes a new version of a project: a snapshot, in which the `build` script runs once. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { WRITABLE_BYTES_MAX, WRITABLE_ENTRIES_MAX } from "@skein/common/bundle/limits";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { errorMessage } from "@skein/common/error-message";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import {
  confineGit,
  copyRepository,
  findRepository,
  type Repository,
} from "../../local/build-repository.ts";
import { formatSystemError } from "../../local/paths.ts";
import { type CopiedFiles, copyProject, sealPackages } from "../../local/project-copy.ts";
import { listProjectSnapshots, parseSnapshotPath } from "../../local/project-snapshots.ts";
import { formatSize, plural, shellQuote } from "../../output/text.ts";
import { CommandError, printNotice } from "../shared/target.ts";

export interface ProjectBuild {
  /** What is copied: the project, or its workspace. */
  readonly root: string;
  /** The project's path within `root`. */
  readonly member: string;
  /** The snapshot is then pushed as a bundle. */
  readonly isBundle: boolean;
  readonly command: readonly string[] | undefined;
  /** The variables of the tasks, which the command gets besides the shell's. */
  readonly env: Readonly<Record<string, string>>;
  /** Ends the error if the command fails. */
  readonly remedy: string;
}

export interface ProjectBuildOptions {
  /** The path to create. */
  readonly snapshot: string;
  readonly stateDir: string;
  readonly quiet: boolean;
  /** Completes "Cannot …". */
  readonly what: string;
}

/**
 * Returns where `build.root` is in the snapshot. The project stays as it is, so a development
 * server or `--watch` notices nothing.
 */
export async function buildProject(
  build: ProjectBuild,
  options: ProjectBuildOptions,
): Promise<string> {
  const { snapshot, what } = options;
  try {
    const previous = findSnapshotToShare(snapshot);
    const layout = chooseLayout(build);
    let failure = await createSnapshot(build, { ...options, ...layout }, previous);

    if (previous !== undefined && failure?.isDenied) {
      printNotice("The build may write to its packages, so it gets a new copy of them.");
      await removeTree(snapshot);
      failure = await createSnapshot(build, { ...options, ...layout }, undefined);
    }
    if (failure === undefined) return join(snapshot, layout.prefix);

    if (options.quiet) printNotice(failure.output.trimEnd());
    throw new Error(`${build.command?.join(" ")} failed (${failure.cause})\n${build.remedy}`);
  } catch (error) {
    await removeTree(snapshot);
    throw new CommandError(`Cannot ${what}: ${formatSystemError(error)}`);
  }
}

/**
 * Some builds write a whole app into a directory, in which the start script is meant to run.
 * Returns the command for that, if the script's file is only there.
 */
export function suggestBuiltCommand(
  built: string,
  command: readonly string[],
): readonly string[] | undefined {
  const [program, file = ""] = command;
  if (program !== "node" || !/^[^-].*\.[cm]?js$/.test(file)) return undefined;
  if (existsSync(resolve(built, file))) return undefined;

  const output = readdirSync(built).find((name) => existsSync(join(built, name, file)));
  if (output === undefined) return undefined;
  return [
    "sh",
    "-c",
    `cd ${shellQuote(`./${output}`)} && exec ${command.map(shellQuote).join(" ")}`,
  ];
}

/** Shared files are read-only, but that would not keep root's builds and tasks from writing. */
function findSnapshotToShare(snapshot: string): string | undefined {
  if (process.getuid?.() === 0) return undefined;
  const { project } = parseSnapshotPath(snapshot);
  return listProjectSnapshots(dirname(snapshot)).findLast((each) => each.project === project)?.path;
}

interface Layout {
  /** The repository that the project is in. */
  readonly repository?: Repository;
  /** The path of `root` in the snapshot. Git needs it to be the same as in the repository. */
  readonly prefix: string;
}

function chooseLayout({ root, command }: ProjectBuild): Layout {
  const repository = command === undefined ? undefined : findRepository(root);
  if (repository === undefined) return { prefix: "" };

  const prefix = relative(repository.top, root);
  const isOutside = prefix.split("/")[0] === "..";
  // A task shares all that is below node_modules, and would get no copy of the project.
  const isPackage = BUNDLE_PACKAGE_PATH.test(`${prefix}/package.json`);
  return isOutside || isPackage ? { prefix: "" } : { repository, prefix };
}

type SnapshotOptions = ProjectBuildOptions & Layout;

interface BuildFailure {
  readonly cause: string;
  /** The end of what it printed. Without --quiet, only of its standard error. */
  readonly output: string;
  /** It reported a file that it may not write. */
  readonly isDenied: boolean;
}

async function createSnapshot(
  build: ProjectBuild,
  options: SnapshotOptions,
  previous: string | undefined,
): Promise<BuildFailure | undefined> {
  const { packages, repositories } = copyFiles(build, options, previous);

  if (build.command !== undefined) {
    const copies = copyRepositories(build, options, repositories);
    const failure = await runBuildCommand(build, options);
    if (failure !== undefined) return failure;
    for (const copy of copies) await removeTree(join(copy, ".git"));
  }

  sealPackages(join(options.snapshot, options.prefix), packages);
  return undefined;
}

/** Many builds ask Git for the commit. Returns the directories that got a `.git`. */
function copyRepositories(
  { root }: ProjectBuild,
  { snapshot, repository, prefix }: SnapshotOptions,
  nested: readonly string[],
): readonly string[] {
  const all = nested.map((path) => ({
    copy: join(snapshot, prefix, path),
    found: findRepository(join(root, path), confineGit(join(root, path))),
  }));
  all.push({ copy: snapshot, found: repository });

  const copies: string[] = [];
  for (const { copy, found } of all) {
    // With `!.git` in .skeinignore, the snapshot has a whole copy.
    if (found === undefined || existsSync(join(copy, ".git"))) continue;
    copyRepository(found, copy);
    copies.push(copy);
  }
  return copies;
}

function copyFiles(
  { root, isBundle }: ProjectBuild,
  { snapshot, prefix, stateDir: excluded, quiet }: SnapshotOptions,
  previous: string | undefined,
): CopiedFiles {
  if (!quiet) printNotice(`Copying ${root}`);
  const copy = { root, snapshot, prefix, previous, isBundle, excluded, warn: printNotice };
  const copied = copyProject(copy);

  const { bytes, files } = copied;
  if (bytes > WRITABLE_BYTES_MAX || files > WRITABLE_ENTRIES_MAX) {
    printNotice(
      `Each task first copies ${plural(files, "file")} (${formatSize(bytes)}). ` +
        `To start faster, list caches and data in ${join(root, ".skeinignore")}.`,
    );
  }
  return copied;
}

/** Characters of a build's output that are kept in memory. */
const BUILD_OUTPUT_MAX = 64 * 1024;

async function runBuildCommand(
  { command = [], member, env }: ProjectBuild,
  { snapshot, prefix, quiet }: SnapshotOptions,
): Promise<BuildFailure | undefined> {
  const [program = "", ...args] = command;
  printNotice(`Building: ${command.join(" ")}`);

  // Standard output is for what a script reads.
  const cwd = join(snapshot, prefix, member);
  const child = spawn(program, args, {
    cwd,
    env: { ...confineGit(snapshot), PWD: cwd, ...env },
    stdio: ["ignore", quiet ? "pipe" : process.stderr.fd, "pipe"],
  });
  let output = "";
  const keep = (text: string): void => {
    output = (output + text).slice(-BUILD_OUTPUT_MAX);
    if (!quiet) process.stderr.write(text);
  };
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding("utf8").on("data", keep);

  const cause = await once(child, "close").then(
    ([code, signal]) => (code === 0 ? undefined : String(signal ?? `exit code ${code}`)),
    errorMessage,
  );
  if (cause === undefined) return undefined;
  return { cause, output, isDenied: /EACCES|permission denied/i.test(output) };
}
