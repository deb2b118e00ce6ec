/** Parses an exec request as Docker does, and resolves it to a program to run in the task. */

import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { parseAssignments } from "@skein/common/image/config";
import { fail, ok, type Result } from "@skein/common/result";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { hasResourceLimit } from "../../agent/check-spec.ts";
import { buildRunSpec } from "../../agent/run-spec.ts";
import { grantBundleAccess } from "../../engine/bundle-access.ts";
import { findBundleCopy, findSharedFiles } from "../../engine/bundle-copy.ts";
import { resolveContainerCommand } from "../../engine/container/container-command.ts";
import { findExecutableInNamespaces } from "../../engine/process/launch.ts";
import type { LaunchSpec, NsenterCommand } from "../../engine/process/launch-spec.ts";
import { buildSetprivCommand } from "../../engine/process/privileges.ts";
import { resolveProgram } from "../../engine/process/resolve.ts";
import { buildUserEnv, resolveHostUser } from "../../engine/process/user.ts";
import type { ContainerDeps, LocalContainer } from "../deps.ts";
import { decodeGoBody, execCreateShape } from "../request-shapes.ts";

export interface ExecSpec {
  readonly command: readonly string[];
  readonly env: readonly string[];
  readonly directory: string;
  readonly user: string;
  readonly tty: boolean;
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly privileged: boolean;
  readonly detachKeys: string;
  readonly size: TerminalSize | undefined;
}

export interface TerminalSize {
  readonly rows: number;
  readonly columns: number;
}

/** A program that is ready to start, with its path, user and environment resolved for the task. */
export interface ExecProgram extends LaunchSpec {
  /** How to enter the task's namespaces, if it has its own. */
  readonly entrance: NsenterCommand | undefined;
}

export function parseExecSpec(bytes: Buffer): Checked<ExecSpec> {
  const read = decodeGoBody(execCreateShape, bytes);
  if (!read.ok) return read;
  const { Cmd: command = [], Env: env = [], ...fields } = read.value;
  if ([...command, ...env].some((arg) => arg.includes("\0"))) {
    return badRequest("invalid exec configuration: Cmd and Env must not contain NUL");
  }
  if (command.length === 0) return badRequest("No exec command specified");
  if (fields.Privileged === true) {
    const reason = "a process has only its user's privileges; use docker exec --user";
    return apiError(501, "unsupported", `Cannot execute with --privileged: ${reason}`);
  }
  return ok({
    command,
    env,
    directory: fields.WorkingDir ?? "",
    user: fields.User ?? "",
    tty: fields.Tty === true,
    stdin: fields.AttachStdin === true,
    privileged: false,
    stdout: fields.AttachStdout === true,
    stderr: fields.AttachStderr === true,
    detachKeys: fields.DetachKeys ?? "",
    size: parseConsoleSize(fields.ConsoleSize),
  });
}

/** Docker's `[height, width]`; zeros mean "not known". */
export function parseConsoleSize(value: readonly number[] = []): TerminalSize | undefined {
  const [rows, columns] = value;
  return rows === undefined || columns === undefined ? undefined : toTerminalSize(rows, columns);
}

export function toTerminalSize(rows: number, columns: number): TerminalSize | undefined {
  const isValid = (side: number): boolean => Number.isInteger(side) && side > 0 && side <= 65_535;
  return isValid(rows) && isValid(columns) ? { rows, columns } : undefined;
}

type ExecCommand = Pick<ExecSpec, "command" | "env" | "directory" | "user" | "tty">;

/** A program of the node, with a task's user and namespaces but not its variables or limits. */
export async function resolveHostTool(
  deps: ContainerDeps,
  container: LocalContainer,
  name: string,
): Promise<Result<ExecProgram, string>> {
  const wanted = {
    command: [findHostTool(name) || name],
    env: [],
    directory: "/",
    user: "",
    tty: false,
  };
  const found = await resolveExec(deps, container, wanted);
  return found.ok ? ok({ ...found.value, env: { LC_ALL: "C" }, cgroups: [], ulimits: [] }) : found;
}

/** The client sees the error after "exec failed: ". */
export async function resolveExec(
  deps: ContainerDeps,
  container: LocalContainer,
  spec: ExecCommand,
): Promise<Result<ExecProgram, string>> {
  const found = await resolveLaunch(deps, container, spec);
  if (!found.ok) return found;
  const { taskId, spec: task } = container;
  const resources = deps.standalone.task(taskId)?.record.resources;
  const isLimited = hasResourceLimit(task) || resources !== undefined;
  const { env, ...settings } = deps.engine.execSettings(taskId, isLimited);
  const { ulimits } = task.process;
  return ok({ ...found.value, ...settings, ulimits, env: { ...env, ...found.value.env } });
}

async function resolveLaunch(
  deps: ContainerDeps,
  container: LocalContainer,
  spec: ExecCommand,
): Promise<Result<ExecProgram, string>> {
  const task = buildRunSpec(container.assignment, deps.defaults);
  if (!task.ok) return task;
  if (task.value.image !== undefined) return resolveInside(deps, container, spec);
  const wanted = spec.user === "" ? task.value.user : spec.user;
  const user = wanted === undefined ? undefined : await resolveHostUser(wanted);
  if (user?.ok === false) return fail(user.error);
  const owner = user?.value;
  const shared = findSharedFiles(task.value);
  if (owner && shared !== undefined) await grantBundleAccess(shared, [owner]);
  const env: Record<string, string> = { ...buildUserEnv(owner), ...task.value.env };
  if (spec.tty) env["TERM"] ??= "xterm";
  for (const line of spec.env) {
    const equals = line.indexOf("=");
    if (equals > 0) env[line.slice(0, equals)] = line.slice(equals + 1);
    else delete env[line];
  }
  // The client cannot override this: it is how an exec's processes are ended with their task.
  env["SKEIN_TASK_ID"] = container.taskId;
  const copy = findBundleCopy(deps.engine.directory(container.taskId));
  const directory = spec.directory === "" ? (copy ?? task.value.directory) : spec.directory;
  if (directory !== undefined && !directory.startsWith("/")) {
    return fail(`the working directory '${directory}' is invalid, it needs to be an absolute path`);
  }
  const run = { ...task.value, argv: spec.command, env };
  const runSpec = directory === undefined ? run : { ...run, directory };
  const entrance = deps.engine.nsenter(container.taskId);
  const rights = await buildSetprivCommand(task.value, owner);
  if (!rights.ok) return rights;
  const found = await (entrance === undefined
    ? resolveProgram(runSpec)
    : findExecutableInNamespaces(runSpec, owner, entrance));
  if (!found.ok) return found;
  const [, ...args] = spec.command;
  return ok({ ...found.value, args, env, user: owner, rights: rights.value, entrance });
}

function resolveInside(
  { engine }: ContainerDeps,
  { taskId }: LocalContainer,
  { command, env, directory, user, tty }: ExecCommand,
): Result<ExecProgram, string> {
  const entrance = engine.nsenter(taskId);
  if (entrance?.container === undefined) return fail("the container is not running");
  const wanted = { argv: command, env: parseAssignments(env), directory, user, terminal: tty };
  const found = resolveContainerCommand(wanted, { ...entrance, container: entrance.container });
  return found.ok ? ok({ ...found.value, entrance }) : found;
}
