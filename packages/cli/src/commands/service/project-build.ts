/** Makes a new version of a project: a snapshot, in which the `build` script runs once. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { formatSystemError } from "../../local/paths.ts";
import { copyProject, sealPackages } from "../../local/project-copy.ts";
import { listProjectSnapshots, parseSnapshotPath } from "../../local/project-snapshots.ts";
import { createProgressLine } from "../../output/progress.ts";
import { formatSize, plural } from "../../output/text.ts";
import { WRITABLE_BYTES_MAX, WRITABLE_ENTRIES_MAX } from "../../stack/project-paths/limits.ts";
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
    const previous = findSnapshotToShare(build, snapshot);
    let failure = await createSnapshot(build, options, previous);

    if (previous !== undefined && failure?.isDenied) {
      printNotice("The build may write to its packages, so it gets a new copy of them.");
      await removeTree(snapshot);
      failure = await createSnapshot(build, options, undefined);
    }
    if (failure === undefined) return snapshot;

    if (options.quiet) printNotice(failure.output.trimEnd());
    throw new Error(`${build.command?.join(" ")} failed (${failure.cause})\n${build.remedy}`);
  } catch (error) {
    await removeTree(snapshot);
    throw new CommandError(`Cannot ${what}: ${formatSystemError(error)}`);
  }
}

/** Shared files are read-only, but that would not keep root's build from changing them. */
function findSnapshotToShare({ command }: ProjectBuild, snapshot: string): string | undefined {
  if (command !== undefined && process.getuid?.() === 0) return undefined;
  const { project } = parseSnapshotPath(snapshot);
  return listProjectSnapshots(dirname(snapshot)).findLast((each) => each.project === project)?.path;
}

interface BuildFailure {
  readonly cause: string;
  /** The end of what it printed. Without --quiet, only of its standard error. */
  readonly output: string;
  /** It reported a file that it may not write. */
  readonly isDenied: boolean;
}

async function createSnapshot(
  build: ProjectBuild,
  options: ProjectBuildOptions,
  previous: string | undefined,
): Promise<BuildFailure | undefined> {
  const packages = copyFiles(build, options, previous);

  if (build.command !== undefined) {
    const link = join(options.snapshot, ".git");
    linkRepository(build.root, link);
    const failure = await runBuildCommand(build, options);
    if (failure !== undefined) return failure;
    rmSync(link, { force: true });
  }

  sealPackages(options.snapshot, packages);
  return undefined;
}

/** Returns the packages' files that it copied. */
function copyFiles(
  { root, isBundle }: ProjectBuild,
  { snapshot, stateDir: excluded, quiet }: ProjectBuildOptions,
  previous: string | undefined,
): readonly string[] {
  const progress = createProgressLine(process.stderr, !quiet);
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  try {
    progress.update(`Copying ${root}`);
    const copy = { root, snapshot, previous, isBundle, excluded, warn };
    const { bytes, files, packages } = copyProject(copy);
    if (bytes > WRITABLE_BYTES_MAX || files > WRITABLE_ENTRIES_MAX) {
      warn(
        `Each task first copies ${plural(files, "file")} (${formatSize(bytes)}). ` +
          `To start faster, list caches and data in ${join(root, ".skeinignore")}.`,
      );
    }
    return packages;
  } finally {
    progress.done();
    warnings.forEach(printNotice);
  }
}

/** Characters of a build's output that are kept in memory. */
const BUILD_OUTPUT_MAX = 64 * 1024;

async function runBuildCommand(
  { command = [], member, env }: ProjectBuild,
  { snapshot, quiet }: ProjectBuildOptions,
): Promise<BuildFailure | undefined> {
  const [program = "", ...args] = command;
  printNotice(`Building: ${command.join(" ")}`);

  // Standard output is for what a script reads.
  const cwd = join(snapshot, member);
  const child = spawn(program, args, {
    cwd,
    env: { ...process.env, PWD: cwd, ...env },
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

/** Many builds ask Git for the commit. Git follows such a file, as it does in a submodule. */
function linkRepository(root: string, link: string): void {
  const found = spawnSync("git", ["rev-parse", "--absolute-git-dir"], { cwd: root });
  if (found.status === 0) writeFileSync(link, `gitdir: ${found.stdout}`);
}
