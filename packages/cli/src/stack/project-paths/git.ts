/** Asks git about a checkout. */
import { spawnSync } from "node:child_process";
import { basename, dirname } from "node:path";
import { decodeFilePath } from "@skein/common/system/fs/file-names";

/**
 * Returns paths relative to `source`, which is itself "" if it is a file. Returns undefined if git
 * cannot tell: it is not installed, or the path is in no repository. It reads only the index, so a
 * shallow clone is enough.
 */
export function listTrackedFiles(source: string, isFile: boolean): ReadonlySet<string> | undefined {
  const [directory, name] = isFile ? [dirname(source), basename(source)] : [source, "."];
  const listed = readGit(directory, ["ls-files", "-z", "--recurse-submodules", "--", name]);
  if (listed === undefined) return undefined;
  const paths = listed.split("\0").slice(0, -1);
  return new Set(paths.map((path) => (isFile ? "" : path)));
}

/**
 * Returns the output of a command that only reads, or undefined if it fails.
 *
 * The repository's config must not run programs. `ls-files` could start a file system monitor, or
 * a transport that fetches a missing object, so both are turned off. That also makes it safe to
 * read the checkout of another user, as a CI job in a container must.
 */
export function readGit(
  directory: string,
  command: readonly string[],
  timeoutMs?: number,
): string | undefined {
  const options = ["-c", "core.fsmonitor=", "-c", "safe.directory=*", "--literal-pathspecs"];
  const args = ["-C", directory, ...options, ...command];
  // A git hook that deploys has variables that would select another repository or index.
  const env = { PATH: process.env["PATH"], HOME: process.env["HOME"], GIT_ALLOW_PROTOCOL: "" };
  const { status, stdout } = spawnSync("git", args, {
    env,
    maxBuffer: Infinity,
    timeout: timeoutMs,
  });
  return status === 0 ? decodeFilePath(stdout) : undefined;
}
