/** Lists the project's files, in a clone and in a source archive. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** What `.gitignore` names, and git's own directory. */
const IGNORED = /^(\.git|node_modules|dist|__pycache__|.*\.tsbuildinfo|\.skein-stamp\.json)$/;
const WILDCARDS: Readonly<Record<string, string>> = { "**/": "(?:.*/)?", "**": ".*", "*": "[^/]*" };

let projectFiles: readonly string[] | undefined;

/** The files that match any of the globs, sorted. Node.js 20 has no `globSync`. */
export function findFiles(...globs: readonly string[]): string[] {
  projectFiles ??= listProjectFiles(".");
  const patterns = globs.map(compileGlob);
  return projectFiles.filter((file) => patterns.some((pattern) => pattern.test(file)));
}

/** Paths relative to `root`. In a clone, git decides, since a user may have it ignore more. */
export function listProjectFiles(root: string): readonly string[] {
  return (listWithGit(root) ?? listDirectory(root, "")).sort();
}

export function compileGlob(glob: string): RegExp {
  const source = glob.replace(/\*\*\/|\*\*?|[^\w/-]/g, (part) => WILDCARDS[part] ?? `\\${part}`);
  return new RegExp(`^${source}$`);
}

/** Undefined if there is no repository or no git, or if git refuses another user's repository. */
function listWithGit(root: string): string[] | undefined {
  if (!existsSync(join(root, ".git"))) return undefined;
  const args = ["ls-files", "-coz", "--exclude-standard"];
  const { status, stdout } = spawnSync("git", args, { cwd: root, encoding: "utf8" });
  if (status !== 0) return undefined;
  return stdout.split("\0").filter((file) => file !== "" && existsSync(join(root, file)));
}

function listDirectory(root: string, directory: string): string[] {
  return readdirSync(join(root, directory), { withFileTypes: true })
    .filter(({ name }) => !IGNORED.test(name))
    .flatMap((entry) => {
      const path = join(directory, entry.name);
      return entry.isDirectory() ? listDirectory(root, path) : [path];
    });
}
