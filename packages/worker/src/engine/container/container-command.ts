/**
 * Resolves an exec or a health check against a running container: its user and groups by the
 * container's current /etc/passwd and /etc/group, and Docker's error if the program cannot run.
 * Links are followed only within the container (container-files.ts).
 */

import { closeSync, constants, fstatSync, openSync, readFileSync, readSync } from "node:fs";
import { dirname, posix } from "node:path";
import { type CodedResult, fail, failWithCode, ok, type Result } from "@skein/common/result";
import type { LaunchSpec, NsenterCommand } from "../process/launch-spec.ts";
import { readContainerPid } from "./container.ts";
import { readContainerProcess } from "./container-exec.ts";
import { ContainerFiles } from "./container-files.ts";
import { findContainerUser, PASSWD_FILE_BYTES_MAX } from "./passwd.ts";
import { describeProgramError } from "./start-failure.ts";

export interface ContainerCommand {
  readonly argv: readonly string[];
  /** Added to the container's variables. */
  readonly env?: Readonly<Record<string, string>>;
  /** Empty or absent: the container's. */
  readonly directory?: string;
  readonly user?: string;
  readonly terminal?: boolean;
}

export const CONTAINER_NOT_RUNNING = "the container is not running";

type ContainerEntrance = NsenterCommand & { readonly container: string };

export function resolveContainerCommand(
  wanted: ContainerCommand,
  entrance: ContainerEntrance,
): CodedResult<LaunchSpec, "not-running"> {
  const pid = readContainerPid(dirname(entrance.container));
  if (pid === undefined) return failWithCode("not-running", CONTAINER_NOT_RUNNING);
  const files = new ContainerFiles({ source: `/proc/${pid}/root/.`, readOnly: true }, []);
  const base = readContainerProcess(entrance.container);
  const user = resolveUser(wanted.user ?? "", entrance, { files, pid });
  if (!user.ok) return user;
  const hasHome = user.value === undefined || entrance.containerUser?.hasHome === true;
  const env: Readonly<Record<string, string>> = {
    ...(wanted.terminal === true && { TERM: base.env["TERM"] ?? "xterm" }),
    ...(!hasHome && { HOME: user.value?.home ?? "/" }),
    ...wanted.env,
  };
  const [program = "", ...args] = wanted.argv;
  const directory = wanted.directory || base.cwd;
  if (!directory.startsWith("/")) return fail("Cwd must be an absolute path");
  const error = checkProgram(files, { program, directory, path: { ...base.env, ...env }["PATH"] });
  return error === undefined
    ? ok({ program, args, directory, env, user: user.value })
    : fail(error);
}

/** Undefined means the ids of the container's first process. */
function resolveUser(
  requested: string,
  { containerUser }: ContainerEntrance,
  { files, pid }: { readonly files: ContainerFiles; readonly pid: number },
): Result<(NonNullable<LaunchSpec["user"]> & { readonly home: string }) | undefined, string> {
  const name = requested || containerUser?.name;
  if (!name) return ok(undefined);
  const [passwd, group] = ["/etc/passwd", "/etc/group"].map((path) => readText(files, path));
  const hasGroups = canSetGroups(pid);
  if (requested === "" && (passwd === undefined || !hasGroups)) return ok(undefined);
  const database = { passwd: passwd ?? "", group: group ?? "" };
  const user = findContainerUser(name, database, containerUser?.groups);
  if (!user.ok) return user;
  const { uid, gid, groups, home } = user.value;
  return ok({ uid, gid, home, ...(hasGroups && { groups: [...new Set([gid, ...groups])] }) });
}

/** False if the container has only one id. */
function canSetGroups(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/setgroups`, "latin1").trim() === "allow";
  } catch {
    return false; // The container has ended, which `crun` reports.
  }
}

/** Empty unless it is a regular file. Undefined if the worker may not read it. */
function readText(files: ContainerFiles, path: string): string | undefined {
  let descriptor: number | undefined;
  try {
    const resolved = files.resolve(path);
    if (files.stat(resolved)?.isFile() !== true) return "";
    // The container may have replaced the file with a link or a pipe since.
    const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
    descriptor = files.at(resolved, (real) => openSync(real, flags));
    const stats = fstatSync(descriptor);
    const buffer = Buffer.alloc(stats.isFile() ? Math.min(stats.size, PASSWD_FILE_BYTES_MAX) : 0);
    return buffer.toString("utf8", 0, readSync(descriptor, buffer));
  } catch {
    return undefined;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

interface ProgramQuery {
  readonly program: string;
  readonly directory: string;
  readonly path: string | undefined;
}

/** The paths at which `crun` looks for the program. */
export function listProgramPaths({ program, directory, path }: ProgramQuery): readonly string[] {
  const prefixes = program.includes("/") ? [""] : (path?.split(":") ?? []);
  return prefixes.map((prefix) => posix.resolve(directory, prefix, program));
}

/**
 * `crun exec` exits with 255 whatever fails, and Docker's clients expect 126 or 127. Reports only
 * what is certain. In doubt, `crun` decides.
 */
function checkProgram(files: ContainerFiles, { program, directory, path }: ProgramQuery) {
  const paths = listProgramPaths({ program, directory, path });
  // Links in /proc and `..` after a link resolve differently for the container's process.
  const isUnsure = [directory, ...paths].some((one) => /^\/(?:proc|dev)\//.test(one));
  if (isUnsure || paths.length === 0 || `${path} ${program}`.includes("..")) return undefined;
  try {
    if (files.stat("/") === undefined) return undefined;
    if (files.stat(files.resolve(directory)) === undefined)
      return `chdir to cwd (${JSON.stringify(directory)}) failed: no such file or directory`;
    const found = paths.flatMap((one) => files.stat(files.resolve(one)) ?? []);
    if (found.some((stats) => stats.isFile() && (stats.mode & 0o111) !== 0)) return undefined;
    return describeProgramError(program, found.length === 0 ? "missing" : "denied");
  } catch {
    return undefined;
  }
}
