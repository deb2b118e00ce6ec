/**
 * Prepares a container for `crun`: writes its files into the task's directory and builds the
 * command that starts it. The engine runs that command like any other program
 * (docs/internals/images.md).
 */

import { promises as fs } from "node:fs";
import { join } from "node:path";
import {
  getImagePlatform,
  type ImageConfig,
  resolveImageArgv,
  toImageArchitecture,
} from "@skein/common/image/config";
import { explainMisplacedWords, isVariableAssignment } from "@skein/common/model/command-words";
import { capabilityName } from "@skein/common/model/privileges";
import { fail, ok, type Result } from "@skein/common/result";
import { discardTree } from "@skein/common/system/fs/remove-tree";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { buildUnshareCommand, hasSubordinateIds } from "@skein/common/system/process/id-map";
import {
  buildCrunRunArgs,
  CONTAINER_PID_FILE,
  CRUN_STATE_DIRECTORY,
  PROGRAM_PID_FILE,
} from "../engine/container/container.ts";
import { type ContainerUser, findContainerUser } from "../engine/container/passwd.ts";
import type { RunSpec, TaskMount } from "../engine/engine.ts";
import { getContainerHostname } from "../engine/mounts/dns-files.ts";
import type { PlannedMount } from "../engine/mounts/mount-plan.ts";
import {
  getSecretFileOwner,
  getSecretFilePath,
  type WrittenSecrets,
} from "../engine/mounts/secrets.ts";
import { checkTmpfsOwners, planTaskMounts } from "../engine/mounts/task-mounts.ts";
import type { ContainerRunSpec, PrepareTaskDeps } from "../engine/prepare.ts";
import { createTaskDirectory, createTaskStdin } from "../engine/prepare.ts";
import type { PreparedTask } from "../engine/prepared-task.ts";
import { readCapabilityBoundingSet } from "../engine/process/privileges.ts";
import { DEFAULT_SEARCH_PATH } from "../engine/process/resolve.ts";
import { wrapInTerminal } from "../engine/process/terminal.ts";
import { CONTAINER_DIRECTORY } from "../engine/task-files.ts";
import { buildContainerEnv } from "./container-env.ts";
import { removeDeviceNodes } from "./device-nodes.ts";
import { checkImageStopSignal, inheritFromImage } from "./image-defaults.ts";
import { listImageLayers, readCachedImageConfig } from "./image-layers.ts";
import { orderOverlayLayers } from "./lower-layers.ts";
import { listMaskedPaths } from "./masked-paths.ts";
import { resolveMountTargets } from "./mount-targets.ts";
import { buildOciConfig, type ContainerPlan } from "./runtime-config.ts";
import { stageMounts } from "./staged-mounts.ts";
import {
  buildContainerStartScript,
  CONTAINER_SYSFS_DIRECTORY,
  type ContainerStartPlan,
} from "./start-script.ts";
import { readPasswdFiles } from "./user-files.ts";

/** Init programs that are linked statically, so that they run in any image. */
const INITS = ["catatonit", "tini-static", "docker-init"];
/** Where the init program is mounted: /dev is writable even if the container's root is not. */
const INIT = "/dev/init";
const START_SCRIPT = "start";

/** On failure, returns the reason to reject the task. */
export async function prepareContainer(
  deps: PrepareTaskDeps,
  spec: ContainerRunSpec,
): Promise<Result<PreparedTask, string>> {
  const fault = await deps.namespaces.checkImages();
  if (fault !== undefined) return fail(`cannot run an image: ${fault}`);
  const { bundles } = spec.image;
  const config = await readCachedImageConfig(bundles, spec.bundle?.digest ?? "");
  const platform = `linux/${toImageArchitecture(process.arch)}`;
  if (getImagePlatform(config) !== platform) {
    return fail(`the image is for ${getImagePlatform(config)}, this node is ${platform}`);
  }
  const layers = orderOverlayLayers(await listImageLayers(bundles, config));
  const directory = deps.files.directory(spec.taskId);
  await clearLastRun(join(directory, CONTAINER_DIRECTORY));
  // A container that starts again may have changed its users.
  const files = await readPasswdFiles([join(directory, CONTAINER_DIRECTORY, "upper"), ...layers]);
  const user = findContainerUser(spec.user ?? config.config.User, files, spec.rights?.groups);
  if (!user.ok) return user;
  const argv = resolveImageArgv(config, spec.image);
  const [program] = argv;
  if (program === undefined) return fail("no command specified, and the image has no default");
  // An init process would print the word in the log, where it is not masked.
  if (isVariableAssignment(program)) return fail(explainMisplacedWords(program));
  const init = findInit(spec);
  if (!init.ok) return init;
  const invalid = checkImageStopSignal(spec.image, config);
  if (invalid !== undefined) return fail(invalid);
  const hasOneId = process.getuid?.() !== 0 && !hasSubordinateIds(spec.userNamespace);
  const unmapped = hasOneId ? checkTmpfsOwners(spec, user.value) : undefined;
  if (unmapped !== undefined) return fail(unmapped);
  await createTaskDirectory(deps, spec);
  await layOut(join(directory, CONTAINER_DIRECTORY), layers);
  const merged = { ...spec, ...inheritFromImage(spec, config) };
  const container = {
    spec: merged,
    argv: spec.image.init ? [INIT, "--", ...argv] : argv,
    config,
    layers,
    user: user.value,
    helpers: [...init.value, ...preloadMounts(spec)],
  };
  const written = await writeConfig(deps, container);
  if (!written.ok) return written;
  const { secretConfig, ...input } = written.value;
  const launch = buildLaunch(directory, { ...merged, ...input }, secretConfig);
  return ok({ ...launch, isStuckAsRoot: hasOneId && user.value.uid === 0 });
}

/** A container that starts again keeps only its writable layer. */
async function clearLastRun(container: string): Promise<void> {
  for (const name of await fs.readdir(container).catch(() => [])) {
    // Under an earlier release, the container may have created a device node.
    await (name === "upper" ? removeDeviceNodes : discardTree)(join(container, name));
  }
}

/** Links the layers under short names, because all must fit in one line of mount options. */
async function layOut(container: string, layers: readonly string[]): Promise<void> {
  for (const name of ["upper", "work", "rootfs", "layers", CONTAINER_SYSFS_DIRECTORY]) {
    await fs.mkdir(join(container, name), { recursive: true });
    // Override the umask: the container's / gets the mode of the upper directory.
    await fs.chmod(join(container, name), 0o755);
  }
  for (const [at, layer] of layers.entries()) {
    await fs.symlink(layer, join(container, "layers", String(at)));
  }
  // Programs test for this file to learn that they are in a container. A restart finds it there.
  await fs.open(join(container, "upper", ".dockerenv"), "wx").then(
    (file) => file.chmod(0o755).finally(() => file.close()),
    () => undefined,
  );
}

interface Container {
  readonly spec: ContainerRunSpec;
  readonly argv: readonly string[];
  readonly config: ImageConfig;
  /** The highest first. */
  readonly layers: readonly string[];
  readonly user: ContainerUser;
  /** Files of the node that the container needs: the init program and the preload. */
  readonly helpers: readonly TaskMount[];
}

async function writeConfig(
  deps: PrepareTaskDeps,
  container: Container,
): Promise<Result<Pick<RunSpec, "input"> & { readonly secretConfig: string | undefined }, string>> {
  const { spec, user, helpers, layers } = container;
  const isRoot = process.getuid?.() === 0;
  const owner = isRoot ? user : { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const input = await createTaskStdin(deps, spec, owner);
  if (!input.ok) return input;
  const secrets = await deps.secrets.write(spec, owner);
  if (!secrets.ok) return secrets;
  const directory = deps.files.directory(spec.taskId);
  const own = join(directory, CONTAINER_DIRECTORY);
  const { directory: _cwd, bundle: _bundle, ...seen } = spec;
  const extra = [...(secrets.value?.mounts ?? []), ...helpers];
  const isMapped = hasSubordinateIds(spec.userNamespace);
  const scriptOwner = isRoot || isMapped ? user : undefined;
  const place = { directory, volumes: deps.volumes, hidden: [], owner, scriptOwner };
  const mountPlan = await planTaskMounts(seen, extra, place);
  if (!mountPlan.ok) return mountPlan;
  const { mounts, textFile } = mountPlan.value;
  const targets = mounts.map(({ target }) => target);
  const resolved = await resolveMountTargets([join(own, "upper"), ...layers], targets);
  const directories = await directoriesAmong(mounts);
  const placed = mounts.map((mount) => ({ ...mount, target: resolved.get(mount.target) ?? "" }));
  const staged = await stageMounts(own, placed, isRoot ? [] : listPrograms(spec, secrets.value));
  const plan: ContainerPlan = {
    ...planProcess(container, secrets.value),
    isRoot: isRoot || isMapped,
    architecture: process.arch,
    readOnly: spec.readOnly === true,
    mounts: staged.mounts,
    maskedPaths: listMaskedPaths(),
    textFile,
    isDirectory: (source) => directories.has(source),
    sysctls: spec.sysctls ?? {},
    network: spec.networkNamespace,
    sysfs: join(own, CONTAINER_SYSFS_DIRECTORY),
  };
  await writeOciConfig(own, plan);
  const secretConfig = await maybeWriteSecretConfig(plan, secrets.value);
  const script = buildContainerStartScript({
    pidFile: CONTAINER_PID_FILE,
    staging: staged.script,
    volumes: volumesToFill(spec, mounts, staged.mounts),
    ids: listTmpfsIds(mounts),
    owners: isMapped ? listSecretOwners(container, secrets.value) : [],
    isLogged: spec.terminal !== true && spec.dropOutput !== true,
    memoryState: secretConfig === undefined ? undefined : CRUN_STATE_DIRECTORY,
    programPidFile: spec.terminal === true ? PROGRAM_PID_FILE : undefined,
  });
  await fs.writeFile(join(own, START_SCRIPT), script, { mode: 0o600 });
  return ok({ ...input.value, secretConfig });
}

/** Returns the file's path. */
async function writeOciConfig(directory: string, plan: ContainerPlan): Promise<string> {
  const config = buildOciConfig(plan, readCapabilityBoundingSet().flatMap(capabilityName));
  const path = join(directory, "config.json");
  await fs.writeFile(path, JSON.stringify(config), { mode: 0o600 });
  return path;
}

/** With secret variables, `crun` gets a second configuration, which has them and is in memory. */
async function maybeWriteSecretConfig(
  plan: ContainerPlan,
  written: WrittenSecrets | undefined,
): Promise<string | undefined> {
  if (written?.secretEnv === undefined) return undefined;
  const { directory, values } = written.secretEnv;
  return writeOciConfig(directory, { ...plan, env: { ...plan.env, ...values } });
}

function planProcess(
  { spec, argv, config, user }: Container,
  secrets: WrittenSecrets | undefined,
): Pick<ContainerPlan, "argv" | "user" | "hostname" | "rights" | "env" | "directory" | "terminal"> {
  const hostname = getContainerHostname(spec);
  return {
    argv,
    user,
    hostname,
    rights: spec.rights ?? {},
    env: { ...buildContainerEnv({ spec, config, hostname, home: user.home }), ...secrets?.env },
    directory: spec.directory ?? (config.config?.WorkingDir || "/"),
    terminal: spec.terminal === true,
  };
}

/** Asynchronous, because a source may be on a file server that hangs. */
async function directoriesAmong(mounts: readonly PlannedMount[]): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  for (const mount of mounts) {
    if (mount.kind !== "bind") continue;
    if ((await fs.stat(mount.source).catch(() => undefined))?.isDirectory())
      found.add(mount.source);
  }
  return found;
}

/** `staged` has the same mounts as `planned`, with the sources and targets that `crun` gets. */
function volumesToFill(
  spec: ContainerRunSpec,
  planned: readonly PlannedMount[],
  staged: readonly PlannedMount[],
): ContainerStartPlan["volumes"] {
  return planned.flatMap((mount, at) => {
    const { target } = mount;
    if (mount.kind !== "bind" || !mount.volume || spec.image.noCopy?.includes(target)) return [];
    const final = staged[at];
    if (mount.restrictions?.includes("ro") === true || final?.kind !== "bind") return [];
    return { source: final.source, target: final.target, root: mount.source };
  });
}

/** The paths of the secrets and configs that have an executable mode. */
function listPrograms({ files = [] }: RunSpec, written: WrittenSecrets | undefined): string[] {
  return files.flatMap((file) =>
    written && (file.mode & 0o111) !== 0 ? getSecretFilePath(written.directory, file) : [],
  );
}

function listTmpfsIds(mounts: readonly PlannedMount[]): ContainerStartPlan["ids"] {
  return mounts.flatMap((mount) =>
    (["uid", "gid"] as const).flatMap((kind) => {
      const id = mount.kind === "tmpfs" ? mount[kind] : undefined;
      return id === undefined ? [] : { kind, id };
    }),
  );
}

function findInit({ image }: ContainerRunSpec): Result<readonly TaskMount[], string> {
  if (image.init !== true) return ok([]);
  const source = INITS.map(findHostTool).find((path) => path !== "");
  if (source !== undefined) return ok([{ kind: "bind", source, target: INIT, readOnly: true }]);
  return fail("cannot use --init: catatonit is not installed on this node; install it");
}

/** Mounts the script that makes Node.js programs listen on the task's own address. */
function preloadMounts({ image: { preload } }: ContainerRunSpec): readonly TaskMount[] {
  if (preload === undefined) return [];
  return [{ kind: "bind", source: preload, target: preload, readOnly: true }];
}

function buildLaunch(
  directory: string,
  spec: ContainerRunSpec,
  secretConfig: string | undefined,
): PreparedTask {
  const container = join(directory, CONTAINER_DIRECTORY);
  const { userNamespace, env } = spec;
  const unshare = findHostTool("unshare");
  const own = [
    ...["--mount", "--propagation", "slave"],
    ...["--", "/bin/sh", join(container, START_SCRIPT), container],
    ...[findHostTool("crun"), ...buildCrunRunArgs(container, secretConfig)],
  ];
  const [program, args] =
    userNamespace === undefined ? buildUnshareCommand(unshare, own) : [unshare, own];
  const { files: _written, mounts: _seen, ...rest } = spec;
  // These variables identify the task's processes. The other variables are in config.json.
  const known = ["SKEIN_TASK_ID", "SKEIN_NODE_ID"].map((name) => [name, env[name] ?? ""]);
  const launched = { ...rest, argv: [program, ...args] };
  const prepared: PreparedTask = {
    kind: "prepared",
    spec: { ...launched, env: { PATH: DEFAULT_SEARCH_PATH, ...Object.fromEntries(known) } },
    program: { program, directory: "/" },
    user: undefined,
    rights: undefined,
    namespaces: joinNetwork(spec, program),
  };
  return spec.terminal === true ? wrapInTerminal(prepared) : prepared;
}

/** The shell that starts crun joins the task's network, so its pid shows the listening ports. */
function joinNetwork({ networkNamespace, userNamespace }: RunSpec, program: string) {
  if (networkNamespace === undefined) return undefined;
  const owner =
    userNamespace === undefined ? [] : ["--preserve-credentials", `--user=${userNamespace}`];
  const command = [findHostTool("nsenter"), ...owner, `--net=${networkNamespace}`];
  return { program, nsenter: { command, become: [] }, descriptors: [], close: () => undefined };
}

/** The owners that the start script must set, because they are subordinate ids of the worker. */
function listSecretOwners(
  { spec, user }: Container,
  written: WrittenSecrets | undefined,
): ContainerStartPlan["owners"] {
  if (written === undefined) return [];
  return (spec.files ?? []).map((file) => {
    const { uid, gid } = getSecretFileOwner(spec, file, user);
    return { path: getSecretFilePath(written.directory, file), owner: `${uid}:${gid}` };
  });
}
