/**
 * Gives a project's build a Git directory of its own, so that no Git command writes to the user's.
 * It borrows the objects, and has copies of the refs, the index and the settings.
 *
 * Source: gitrepository-layout(5).
 */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join, resolve } from "node:path";
import { encodeFileName, listFileNames } from "@skein/common/system/fs/file-names";

export interface Repository {
  /** The top of the working tree. */
  readonly top: string;
  readonly gitDir: string;
  /** Differs from `gitDir` in a linked worktree. */
  readonly commonDir: string;
}

/** A Git hook has some of these. They would lead Git back to the user's repository. */
const REPOSITORY_VARIABLES = [
  "GIT_DIR",
  "GIT_COMMON_DIR",
  "GIT_WORK_TREE",
  "GIT_INDEX_FILE",
  "GIT_OBJECT_DIRECTORY",
];

/** Refs come before `packed-refs`, so that none is missed if Git packs them meanwhile. */
const COPIED_ENTRIES = [
  "HEAD",
  "refs",
  "packed-refs",
  "reftable",
  "shallow",
  "index",
  "info",
  "config",
  "config.worktree",
];

/** These may name the user's directories. */
const REMOVED_SETTINGS = ["core.worktree", "core.hooksPath"];

/** A copied file keeps only its size and mtime. Git would otherwise read every file again. */
const ADDED_SETTINGS = `
[core]
\tbare = false
\tcheckStat = minimal
\ttrustctime = false
\tfsmonitor =
\tuntrackedCache = false
`;

/** Undefined if Git is not installed, or finds no working tree. */
export function findRepository(
  directory: string,
  env: NodeJS.ProcessEnv = process.env,
): Repository | undefined {
  const args = ["rev-parse", "--show-toplevel", "--absolute-git-dir", "--git-common-dir"];
  const found = spawnSync("git", args, { cwd: directory, env, encoding: "utf8" });
  if (found.status !== 0) return undefined;
  const [top = "", gitDir = "", commonDir = ""] = found.stdout.split("\n");
  return { top, gitDir, commonDir: resolve(directory, commonDir) };
}

/** With these variables, Git finds no repository outside `directory`. */
export function confineGit(directory: string): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !REPOSITORY_VARIABLES.includes(name));
  return { ...Object.fromEntries(kept), GIT_CEILING_DIRECTORIES: dirname(directory) };
}

/** Creates `.git` in `copy`, which has all or some files of the repository's working tree. */
export function copyRepository({ top, gitDir, commonDir }: Repository, copy: string): void {
  const own = join(copy, ".git");
  copyGitDirectory(gitDir, own);

  if (commonDir !== gitDir) {
    copyGitDirectory(commonDir, join(own, "common"));
    fs.writeFileSync(join(own, "commondir"), "common\n");
  }
  hideDifferences(top, copy);
}

function copyGitDirectory(from: string, to: string): void {
  fs.mkdirSync(to, { recursive: true });
  const indexParts = listFileNames(from).filter((name) => name.startsWith("sharedindex."));
  for (const name of [...COPIED_ENTRIES, ...indexParts])
    copyEntry(join(from, name), join(to, name));

  const files = ["config", "config.worktree"].map((name) => join(to, name));
  for (const file of files.filter((path) => fs.existsSync(path))) {
    for (const key of REMOVED_SETTINGS) runGit("/", ["config", "--file", file, "--unset-all", key]);
  }

  // The directory of a linked worktree has none.
  const objects = join(from, "objects");
  if (fs.existsSync(objects)) {
    for (const name of ["objects/info", "refs", "hooks"])
      fs.mkdirSync(join(to, name), { recursive: true });
    fs.writeFileSync(join(to, "objects/info/alternates"), `${objects}\n`);
    fs.appendFileSync(join(to, "config"), ADDED_SETTINGS);
  }
  copyModules(join(from, "modules"), join(to, "modules"));
}

/** With these, the build can check out a submodule without cloning it. A name may have slashes. */
function copyModules(from: string, to: string): void {
  if (fs.existsSync(join(from, "HEAD"))) copyGitDirectory(from, to);
  else if (fs.statSync(from, { throwIfNoEntry: false })?.isDirectory()) {
    for (const name of listFileNames(from)) copyModules(join(from, name), join(to, name));
  }
}

/** Follows links, which would lead back. Git compares the mtime of the index with those in it. */
function copyEntry(from: string, to: string): void {
  const [source, target] = [encodeFileName(from), encodeFileName(to)];
  try {
    const stats = fs.statSync(source);
    if (stats.isDirectory()) {
      fs.mkdirSync(target);
      const names = listFileNames(from).filter((name) => !name.endsWith(".lock"));
      for (const name of names) copyEntry(join(from, name), join(to, name));
    } else {
      fs.copyFileSync(source, target, fs.constants.COPYFILE_FICLONE);
      fs.utimesSync(target, stats.mtime, stats.mtime);
    }
  } catch (error) {
    // Most entries are optional, and Git may be at work.
    if (Object(error).code !== "ENOENT") throw error;
  }
}

/** The copy lacks some files, and has other links. Git must not take these for the user's edits. */
function hideDifferences(top: string, copy: string): void {
  const gitDir = `--git-dir=${join(copy, ".git")}`;
  const listModified = (directory: string): readonly string[] =>
    runGit(directory, [gitDir, "--work-tree=.", "ls-files", "-z", "--modified"])
      .split("\0")
      .slice(0, -1);

  runGit(copy, [gitDir, "update-index", "-q", "--unmerged", "--refresh"]);
  const different = listModified(copy);
  if (different.length === 0) return;

  const edited = new Set(listModified(top));
  const hidden = different.filter((path) => !edited.has(path)).map((path) => `${path}\0`);
  runGit(copy, [gitDir, "update-index", "-z", "--skip-worktree", "--stdin"], hidden.join(""));
}

/** A failure stops no build, since most use no Git. Latin-1 keeps the bytes of any file name. */
function runGit(cwd: string, args: readonly string[], input = ""): string {
  const options = { cwd, env: confineGit(cwd), input, maxBuffer: Infinity };
  return spawnSync("git", args, { ...options, encoding: "latin1" }).stdout ?? "";
}
