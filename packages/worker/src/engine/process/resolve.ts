/**
 * Finds a task's program before anything starts, so that the task is rejected with the system's
 * error message instead of failing with exit code 127.
 *
 * The wrapper gets the absolute path, so a name is never mistaken for a shell builtin.
 */
import { constants, promises as fs } from "node:fs";
import { resolve } from "node:path";
import { getSystemErrorMap } from "node:util";
import { fail, ok, type Result } from "@skein/common/result";
import { FILE_MODE_EXECUTE, isWorldAccessible } from "@skein/common/system/fs/file-access";
import type { RunSpec } from "../engine.ts";

/** What a shell uses when there is no PATH (Docker's default). */
export const DEFAULT_SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export interface ResolvedProgram {
  /** Absolute path of the program. */
  readonly program: string;
  readonly directory: string;
}

/** On failure, returns the reason to reject the task. */
export async function resolveProgram(spec: RunSpec): Promise<Result<ResolvedProgram, string>> {
  const directory = spec.directory ?? "/";
  const problem = await checkDirectory(directory);
  if (problem !== undefined) return fail(`chdir to "${directory}": ${problem}`);
  const name = spec.argv[0] ?? "";
  const program = name.includes("/")
    ? await atPath(name, directory)
    : await inPath(name, getSearchPath(spec.env));
  return program.ok ? ok({ program: program.value, directory }) : program;
}

/**
 * Reorders PATH for a service's own user. Root's PATH often begins in root's home (nvm, pyenv),
 * which that user's shell would skip. Such directories go last, so that an error can name them.
 */
export function withAccessiblePathFirst(spec: RunSpec): RunSpec {
  if (spec.ownUser === undefined) return spec;
  const folders = getSearchPath(spec.env).split(":");
  const open = folders.filter((folder) => isWorldAccessible(folder, FILE_MODE_EXECUTE));
  return { ...spec, env: { ...spec.env, PATH: [...new Set([...open, ...folders])].join(":") } };
}

export function getSearchPath(env: RunSpec["env"]): string {
  return env["PATH"] ?? DEFAULT_SEARCH_PATH;
}

async function checkDirectory(directory: string): Promise<string | undefined> {
  try {
    if (!(await fs.stat(directory)).isDirectory()) return "not a directory";
    await fs.access(directory, constants.X_OK);
    return undefined;
  } catch (error) {
    return describeSystemError(error);
  }
}

async function atPath(name: string, directory: string): Promise<Result<string, string>> {
  const path = resolve(directory, name);
  try {
    if ((await fs.stat(path)).isDirectory()) return fail(`exec: "${name}": is a directory`);
  } catch (error) {
    return fail(`exec: "${name}": stat ${path}: ${describeSystemError(error)}`);
  }
  try {
    await fs.access(path, constants.X_OK);
    return ok(path);
  } catch (error) {
    return fail(`exec: "${name}": ${describeSystemError(error)}`);
  }
}

async function inPath(name: string, path: string): Promise<Result<string, string>> {
  for (const folder of path.split(":")) {
    // Skip relative and empty entries, which would search the working directory.
    if (!folder.startsWith("/")) continue;
    const candidate = resolve(folder, name);
    if (await isExecutable(candidate)) return ok(candidate);
  }
  return fail(`exec: "${name}": executable file not found in $PATH`);
}

async function isExecutable(path: string): Promise<boolean> {
  try {
    await fs.access(path, constants.X_OK);
    return (await fs.stat(path)).isFile();
  } catch {
    return false; // The next folder of PATH is tried.
  }
}

/** Returns the system's message for an error, such as "no such file or directory". */
export function describeSystemError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { errno } = error as NodeJS.ErrnoException; // Only system errors have an errno.
  const known = errno === undefined ? undefined : getSystemErrorMap().get(errno);
  return known?.[1] ?? error.message;
}
