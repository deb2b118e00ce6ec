/** Finds or creates everything a task needs before it starts, or rejects the task with a reason. */

import { execFile } from "node:child_process";
import { resolve } from "node:path";
import type { Log } from "@skein/common/io/log";
import { findScriptArgument } from "@skein/common/model/command-words";
import { fail, ok, type Result } from "@skein/common/result";
import type { TaskCopy } from "@skein/common/system/bundle/task-copy";
import {
  canUserAccess,
  FILE_MODE_EXECUTE,
  FILE_MODE_READ,
} from "@skein/common/system/fs/file-access";
import { grantBundleAccess, isBundleOpen } from "./bundle-access.ts";
import { findSharedFiles, maybeCopyBundle } from "./bundle-copy.ts";
import { loadDotenv } from "./dotenv.ts";
import type { RunImageSpec, RunSpec, TaskMount } from "./engine.ts";
import type { Cgroups } from "./limits/cgroup.ts";
import { containsPath } from "./mounts/mount-plan.ts";
import { needsNamespaces, type OpenNamespaces, type TaskNamespaces } from "./mounts/namespaces.ts";
import type { FileOwner, SecretFiles } from "./mounts/secrets.ts";
import { checkTmpfsOwners, planTaskMounts, type TaskMountDeps } from "./mounts/task-mounts.ts";
import type { PreparedTask } from "./prepared-task.ts";
import { buildSpawnCommand } from "./process/launch.ts";
import {
  findMissingBindSource,
  findMissingBundlePath,
  findMissingProgramOrDir,
  type Rejection,
} from "./process/missing.ts";
import { buildSetprivCommand } from "./process/privileges.ts";
import { resolveProgram, withAccessiblePathFirst } from "./process/resolve.ts";
import { checkTerminalSupport, createStdinPipe, wrapInTerminal } from "./process/terminal.ts";
import { resolveHostUser, type TaskUser } from "./process/user.ts";
import type { TaskFiles } from "./task-files.ts";
import { type AnonymousCopies } from "./volumes/anonymous-copies.ts";
import type { VolumeStore } from "./volumes/store.ts";

/** Like `prepareTask`, for a task with an image. The wrapper then starts `crun`. */
export type ContainerPreparer = (
  deps: PrepareTaskDeps,
  spec: ContainerRunSpec,
) => Promise<Result<PreparedTask, string>>;
export type ContainerRunSpec = RunSpec & { readonly image: RunImageSpec };

/** `createDirectory` returns the task's directory. */
export type MountResolver = (
  spec: RunSpec,
  createDirectory: () => Promise<string>,
) => Promise<{ readonly spec: RunSpec; readonly warnings: readonly string[] }>;

export interface PrepareTaskDeps {
  readonly log: Log;
  readonly cgroups: Cgroups;
  readonly namespaces: TaskNamespaces;
  readonly files: TaskFiles;
  readonly secrets: SecretFiles;
  readonly volumes: VolumeStore;
  /** If absent, anonymous volumes are deleted with their task. */
  readonly anonymousCopies?: AnonymousCopies;
  /** Directories of the node that are hidden from tasks with a mount namespace. */
  readonly hidden: () => readonly string[];
  /** Replaces the sources of mounts that stand for something of the node's, such as its API. */
  readonly resolveMounts?: MountResolver;
  /** Prepares a container from an image. If absent, the engine runs no images. */
  readonly prepareContainer?: ContainerPreparer;
}

/** On failure, returns the reason to reject the task. */
export async function prepareTask(
  deps: PrepareTaskDeps,
  spec: RunSpec,
): Promise<Result<PreparedTask, string | Rejection>> {
  const unsupported = deps.cgroups.checkSpec(spec) ?? deps.namespaces.checkSpec(spec);
  if (unsupported !== undefined) return fail(unsupported);

  const { image, mounts = [] } = spec;
  if (image === undefined) return prepareProcess(deps, spec);

  const absent = (await findMissingBundlePath(mounts)) ?? (await findMissingBindSource(mounts));
  if (absent !== undefined) return fail(absent);
  return deps.prepareContainer?.(deps, { ...spec, image }) ?? fail("this engine cannot run images");
}

async function prepareProcess(
  deps: PrepareTaskDeps,
  spec: RunSpec,
): Promise<Result<PreparedTask, string | Rejection>> {
  const missing = spec.mounts === undefined ? await findMissingProgramOrDir(spec) : undefined;
  if (missing !== undefined) return fail(missing);
  const searchSpec = withAccessiblePathFirst(spec);
  const onHost = needsMountNamespace(deps, spec) ? undefined : await resolveProgram(searchSpec);
  if (onHost?.ok === false) return onHost;

  const credentials = await admitTaskUser(deps, spec, onHost?.value.program);
  if (!credentials.ok) return credentials;

  const taskDirectory = await createTaskDirectory(deps, spec);
  const owner = credentials.value.user ?? getOwnUser();
  const written = await writeTaskFiles(deps, spec, owner);
  if (!written.ok) return written;

  const prepared = { kind: "prepared", spec: written.value.spec, ...credentials.value } as const;
  const finish = (task: PreparedTask): Result<PreparedTask, string> =>
    ok(spec.terminal === true ? wrapInTerminal(task) : task);

  const { directory = "/" } = spec;
  const copy = await maybeCopyBundle(spec, taskDirectory, owner);
  const startSpec = copy ? { ...searchSpec, directory: copy.start } : searchSpec;
  if (onHost !== undefined) {
    const found = copy ? await resolveProgram(startSpec) : onHost;
    return found.ok ? finish({ ...prepared, program: found.value, namespaces: undefined }) : found;
  }

  const mounts = [...keepOwnFiles(spec, copy), ...written.value.mounts];
  const created = await createNamespaces(deps, startSpec, mounts, { owner, copy });
  if (!created.ok) return created;
  const program = { program: created.value.program, directory: copy?.start ?? directory };
  return finish({ ...prepared, program, namespaces: created.value });
}

function getOwnUser(): FileOwner {
  return { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
}

/**
 * Finds the task's user, opens the bundle to it, and checks that it can reach the task's files.
 * `program` is undefined for a task with a mount namespace, where it is found later.
 */
async function admitTaskUser(
  deps: PrepareTaskDeps,
  spec: RunSpec,
  program: string | undefined,
): Promise<Result<Pick<PreparedTask, "user" | "rights">, string>> {
  const user = spec.user === undefined ? undefined : await resolveHostUser(spec.user);
  if (user?.ok === false) return user;
  const rights = await buildSetprivCommand(spec, user?.value);
  if (!rights.ok) return rights;
  const credentials = { user: user?.value, rights: rights.value };

  const targets = (spec.mounts ?? []).map(({ target }) => target);
  const covered = program === undefined ? [...deps.hidden(), ...targets] : [];
  const shared = findSharedFiles(spec);
  if (shared !== undefined && user) {
    await admitToBundle(deps, shared, user.value);
    covered.push(shared);
  }
  const denied = await checkTaskAccess({ spec, ...credentials, program, covered });
  return denied === undefined ? ok(credentials) : fail(denied);
}

interface WrittenTask {
  /** With the task's input and all its variables. */
  readonly spec: PreparedTask["spec"];
  /** Of its secrets and configs. */
  readonly mounts: readonly TaskMount[];
}

/** Creates the task's home, its input, its secrets and configs, and its copy of `.env`. */
async function writeTaskFiles(
  deps: PrepareTaskDeps,
  spec: RunSpec,
  owner: FileOwner,
): Promise<Result<WrittenTask, string>> {
  if (spec.home !== undefined) await deps.files.createHome(spec.taskId, spec.home, owner);
  const input = await createTaskStdin(deps, spec, owner);
  if (!input.ok) return input;
  const secrets = await deps.secrets.write(spec, owner);
  if (!secrets.ok) return secrets;

  const dotenv = await loadDotenv(spec);
  if (spec.dotenv !== undefined) await deps.files.writeDotenv(spec.taskId, dotenv);

  const { files: _written, ...rest } = spec;
  const env = {
    ...spec.env,
    ...dotenv,
    ...secrets.value?.env,
    ...secrets.value?.secretEnv?.values,
  };
  return ok({ spec: { ...rest, ...input.value, env }, mounts: secrets.value?.mounts ?? [] });
}

/** The working directory stays visible anyway. It may link into these, which may be hidden. */
function keepOwnFiles(spec: RunSpec, copy: TaskCopy | undefined): readonly TaskMount[] {
  const shared = findSharedFiles(spec);
  const start = copy?.start ?? spec.directory;

  const mounts: TaskMount[] = [];
  if (shared !== undefined && shared !== start)
    mounts.push({ kind: "bind", source: shared, target: shared, readOnly: true });
  if (copy && copy.root !== start) {
    const access = spec.readOnly && { readOnly: spec.readOnly };
    mounts.push({ kind: "bind", source: copy.root, target: copy.root, ...access });
  }
  return mounts;
}

async function admitToBundle(
  { log }: PrepareTaskDeps,
  path: string,
  user: FileOwner,
): Promise<void> {
  await grantBundleAccess(path, [user]);
  if (!(await isBundleOpen(path))) return;

  const remedy = "install GNU tar, and enable ACLs on the bundle's file system";
  log.write("warn", "bundle is readable by all users", { path, remedy });
}

/**
 * Creates the task's volumes first. After a power cut, a task that has a directory may have run, so
 * the cluster takes an absent volume of that task for lost data.
 */
export async function createTaskDirectory(
  { files, volumes }: PrepareTaskDeps,
  { taskId, mounts = [] }: RunSpec,
): Promise<string> {
  for (const mount of mounts) {
    // `planTaskMounts` sets the owner, and reports an invalid volume.
    if (mount.kind !== "volume" || mount.name === "") continue;
    await volumes.create(mount.name, mount.labels, undefined, mount.options);
  }
  await files.create(taskId);
  return files.directory(taskId);
}

async function createNamespaces(
  deps: PrepareTaskDeps,
  spec: RunSpec,
  extra: readonly TaskMount[],
  { owner, copy }: Pick<TaskMountDeps, "owner" | "copy">,
): Promise<Result<OpenNamespaces, string>> {
  const isRoot = process.getuid?.() === 0;
  const invalid =
    (await findMissingBundlePath(spec.mounts ?? [])) ??
    (isRoot ? undefined : checkTmpfsOwners(spec, owner));
  if (invalid !== undefined) return fail(invalid);
  const plan = await planTaskMounts(spec, extra, {
    directory: deps.files.directory(spec.taskId),
    volumes: deps.volumes,
    hidden: deps.hidden(),
    owner,
    copy,
    scriptOwner: isRoot ? owner : undefined,
  });
  return plan.ok ? deps.namespaces.create(spec, plan.value) : plan;
}

export async function createTaskStdin(
  { files }: PrepareTaskDeps,
  { taskId, input, keepsInput, terminal }: RunSpec,
  owner: FileOwner,
): Promise<Result<Pick<RunSpec, "input">, string>> {
  const unsupported = terminal === true ? checkTerminalSupport() : undefined;
  if (unsupported !== undefined) return fail(unsupported);
  if (keepsInput !== true || input !== undefined) return ok({});
  const created = await createStdinPipe(files.directory(taskId), owner);
  return created.ok ? ok({ input: created.value }) : created;
}

/** Secrets are mounted at Docker's paths if the node can. Variables point to them in any case. */
function needsMountNamespace({ namespaces }: PrepareTaskDeps, spec: RunSpec): boolean {
  if (needsNamespaces(spec)) return true;
  return (spec.files ?? []).length > 0 && namespaces.unsupportedReason === undefined;
}

interface TaskAccessCheck {
  readonly spec: RunSpec;
  readonly user: TaskUser | undefined;
  readonly rights: readonly string[] | undefined;
  /** Absolute path, if known. */
  readonly program: string | undefined;
  /** Paths that are hidden, mounted over or granted to the task, so their modes do not apply. */
  readonly covered: readonly string[];
}

/**
 * Returns the reason to reject the task if its user cannot access its directory, program or script.
 * The start would otherwise fail with a message that names no cause or remedy.
 */
async function checkTaskAccess(check: TaskAccessCheck): Promise<string | undefined> {
  const { spec, user, program, covered } = check;
  if (user === undefined || user.uid === process.getuid?.()) return undefined;
  const { argv, directory = "/", ownUser, bundle } = spec;
  const script = findScriptArgument(argv);
  const wanted = [
    { path: directory, need: FILE_MODE_EXECUTE },
    ...(program === undefined ? [] : [{ path: program, need: FILE_MODE_EXECUTE }]),
    ...(script === undefined ? [] : [{ path: resolve(directory, script), need: FILE_MODE_READ }]),
  ];
  for (const { path, need } of wanted) {
    if (covered.some((target) => containsPath(target, path))) continue;
    if (canUserAccess(path, need, user) || (await testAccess(path, need, check))) continue;
    if (ownUser === undefined) return `${path} is not accessible to the task's user ${user.name}`;
    const others = bundle === undefined ? "--user root or --bundle" : "--user root";
    return `${path} is not accessible to the service's own user ${user.name}; use ${others}`;
  }
  return undefined;
}

/** Tests access as the user, since ACLs and extra groups may allow what the mode bits deny. */
function testAccess(
  path: string,
  need: number,
  { user, rights }: TaskAccessCheck,
): Promise<boolean> {
  const args = ["-c", `test ${need === FILE_MODE_READ ? "-r" : "-x"} "$0"`, path];
  const launch = { program: "/bin/sh", args, directory: "/", env: {}, user, rights };
  const { file, args: argv, options } = buildSpawnCommand(launch, undefined);
  return new Promise((done) => {
    execFile(file, argv, options, (error) => done(error === null));
  });
}
