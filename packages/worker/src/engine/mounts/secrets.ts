/**
 * Writes a task's secrets and configs to its own directory on a tmpfs. Only the task's user can
 * read it, and it is removed when the task ends. A machine without a tmpfs rejects such tasks
 * unless secrets are allowed on its disk.
 *
 * The variables that are made of secrets go into a second directory there, which only the worker
 * can enter. Execs and health checks get them from it after the worker has restarted.
 */
import { existsSync, promises as fs, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, normalize, resolve } from "node:path";
import type { TaskId } from "@skein/common/ids";
import { buildSecretEnv } from "@skein/common/model/secret-env";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeJson } from "@skein/common/schema";
import { FILE_MODE_EXECUTE, isWorldAccessible } from "@skein/common/system/fs/file-access";
import {
  formatSecretDirectoryName,
  isOwnedByOtherUser,
  listSecretDirectories,
  listTmpfsCandidates,
  maybeCreateSecretRoot,
} from "@skein/common/system/fs/secret-directories";
import { findTmpfsDirectory } from "@skein/common/system/fs/tmpfs";
import { isTmpfsClearedAtLogout } from "@skein/common/system/process/systemd";
import * as v from "valibot";
import type { RunSpec, TaskMount, TaskSecretFile } from "../engine.ts";

export interface SecretFilesOptions {
  /** The node's id, which names its directories. */
  readonly node: string;
  /** Where to store secrets if there is no tmpfs. Undefined forbids storing them on disk. */
  readonly disk: string | undefined;
  /** Whether a logout removes the files. Default: detected on this machine. */
  readonly endsAtLogout?: boolean;
  /** Where to look for a tmpfs. Default: the usual directories. */
  readonly candidates?: readonly string[];
}

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

export interface WrittenSecrets {
  readonly directory: string;
  /** Environment variables that point to the files. */
  readonly env: Readonly<Record<string, string>>;
  /** Used if the task has a mount namespace. */
  readonly mounts: readonly TaskMount[];
  /** Absent if the task has no variables that are made of secrets. */
  readonly secretEnv?: {
    readonly values: Variables;
    /** The only place for files that have these values. */
    readonly directory: string;
  };
}

type Variables = Readonly<Record<string, string>>;

/** Starts the names of the files of node/kept-files.ts. The dot keeps them apart from task ids. */
export const KEPT_FILE_PREFIX = "kept.";
/** With a task's id, the name of its lease (guard/lease-file.ts). */
export const LEASE_FILE_PREFIX = "lease.";
/** With a task's id, the name of the directory for its secret variables. */
const ENV_DIRECTORY_PREFIX = "env.";
const ENV_FILE = "variables.json";

const KINDS = { secret: "secrets", config: "configs" } as const;

export class SecretFiles {
  readonly #options: SecretFilesOptions;
  /** For masks. A task can replace its files, so they are not read back. */
  readonly #values = new Map<TaskId, readonly Uint8Array[]>();
  /** Caches `ENV_FILE`, which a logout may delete. */
  readonly #secretEnvs = new Map<TaskId, Variables>();
  #root: string | undefined;

  constructor(options: SecretFilesOptions) {
    this.#options = options;
    this.#root = chooseRoot(options);
  }

  /** The directory that holds the secrets of this node's tasks. */
  get root(): string | undefined {
    return this.#root;
  }

  /** The secret directories of all nodes on this machine, which are hidden from every task. */
  listAllRoots(): readonly string[] {
    return this.#root === undefined ? [] : listSecretDirectories(dirname(this.#root));
  }

  /** Writes the task's files. Returns undefined if it has none. */
  async write(
    spec: RunSpec,
    owner: FileOwner,
  ): Promise<Result<WrittenSecrets | undefined, string>> {
    if (spec.files === undefined || spec.files.length === 0) return ok(undefined);
    // $XDG_RUNTIME_DIR is removed when its user logs out.
    if (!existsSync(dirname(this.#root ?? "/"))) this.#root = chooseRoot(this.#options);
    const root = this.#root;
    if (root === undefined) return fail(NO_TMPFS);
    if (!maybeCreateSecretRoot(root))
      return fail(`cannot write secrets: ${root} belongs to another user; remove it`);
    const values = spec.files.flatMap(({ kind, data }) => (kind === "secret" ? [data] : []));
    this.#values.set(spec.taskId, values);
    const directory = join(root, spec.taskId);
    await fs.rm(directory, { recursive: true, force: true });
    await fs.mkdir(directory, { mode: 0o700 });
    for (const file of spec.files) {
      const ids = getSecretFileOwner(spec, file, owner);
      const written = await writeFile(join(directory, KINDS[file.kind]), file, owner, ids);
      if (!written.ok) return written;
    }
    const variables = await this.#writeSecretEnv(root, spec);
    if (!variables.ok) return variables;
    if (spec.image !== undefined)
      return ok({ ...showInContainer(directory, spec.files), ...variables.value });
    await chown(directory, owner);
    const secrets = join(directory, KINDS.secret);
    const configs = join(directory, KINDS.config);
    return ok({
      ...variables.value,
      directory,
      env: buildEnv(directory),
      mounts: buildMounts(
        spec,
        { directory, secrets, configs },
        this.#options.endsAtLogout ?? isTmpfsClearedAtLogout(),
      ),
    });
  }

  async #writeSecretEnv(
    root: string,
    { taskId, secretVariables, files = [] }: RunSpec,
  ): Promise<Result<Pick<WrittenSecrets, "secretEnv">, string>> {
    if (secretVariables === undefined) return ok({});
    const secrets = files.filter(({ kind }) => kind === "secret");
    const contents = new Map(secrets.map(({ target, data }) => [target, data]));
    const env = buildSecretEnv(
      secretVariables,
      ({ target }) => contents.get(target) ?? Buffer.of(),
    );
    if (!env.ok) return fail(env.error.replace("\n", ". "));

    const directory = join(root, ENV_DIRECTORY_PREFIX + taskId);
    await fs.mkdir(directory, { recursive: true, mode: 0o700 });
    await fs.writeFile(join(directory, ENV_FILE), JSON.stringify(Object.entries(env.value)), {
      mode: 0o600,
    });
    this.#secretEnvs.set(taskId, env.value);
    return ok({ secretEnv: { values: env.value, directory } });
  }

  /** The task's variables that are made of secrets. Undefined if it has none. */
  findSecretEnv(task: TaskId): Variables | undefined {
    const known = this.#secretEnvs.get(task);
    if (known !== undefined || this.#root === undefined) return known;
    const path = join(this.#root, ENV_DIRECTORY_PREFIX + task, ENV_FILE);
    if (!existsSync(path)) return undefined;
    const read = decodeJson(v.array(v.tuple([v.string(), v.string()])), readFileSync(path, "utf8"));
    const env = Object.fromEntries(read ?? []);
    this.#secretEnvs.set(task, env);
    return env;
  }

  /** The variables that point a plain process to its files, or hold secrets. */
  findEnv(task: TaskId): WrittenSecrets["env"] {
    const directory = this.#root === undefined ? undefined : join(this.#root, task);
    const paths = directory !== undefined && existsSync(directory) ? buildEnv(directory) : {};
    return { ...paths, ...this.findSecretEnv(task) };
  }

  /** The values of a task's secrets. Only its variables, if an earlier agent wrote them. */
  listValues(task: TaskId): readonly string[] {
    const files = (this.#values.get(task) ?? []).map((data) => new TextDecoder().decode(data));
    return [...files, ...Object.values(this.findSecretEnv(task) ?? {})];
  }

  remove(task: TaskId): void {
    this.#values.delete(task);
    this.#secretEnvs.delete(task);
    if (this.#root === undefined) return;
    for (const name of [task, LEASE_FILE_PREFIX + task, ENV_DIRECTORY_PREFIX + task])
      rmSync(join(this.#root, name), { recursive: true, force: true });
  }

  /** Removes the files of tasks that ended while no agent was running. */
  sweep(running: ReadonlySet<string>): void {
    for (const name of this.#names()) {
      const task = name.replace(LEASE_FILE_PREFIX, "").replace(ENV_DIRECTORY_PREFIX, "") as TaskId;
      if (!running.has(task) && !name.startsWith(KEPT_FILE_PREFIX)) this.remove(task);
    }
  }

  #names(): readonly string[] {
    try {
      return this.#root === undefined ? [] : readdirSync(this.#root);
    } catch {
      return [];
    }
  }
}

function buildEnv(directory: string): WrittenSecrets["env"] {
  return {
    SKEIN_SECRETS_DIR: join(directory, KINDS.secret),
    SKEIN_CONFIGS_DIR: join(directory, KINDS.config),
  };
}

function chooseRoot({
  node,
  disk,
  candidates = listTmpfsCandidates(),
}: SecretFilesOptions): string | undefined {
  // Under root, tasks may run as other users, who must be able to enter the directory.
  const isUsable = (path: string): boolean =>
    process.getuid?.() !== 0 || isWorldAccessible(path, FILE_MODE_EXECUTE);
  const name = formatSecretDirectoryName(node);
  const base =
    findTmpfsDirectory(
      candidates,
      (path) => isUsable(path) && !isOwnedByOtherUser(join(path, name)),
    ) ?? disk;
  return base === undefined ? undefined : join(base, name);
}

/** The path of a file in its task's `directory`. */
export function getSecretFilePath(directory: string, { kind, target }: TaskSecretFile): string {
  return join(directory, KINDS[kind], target);
}

/** Clients send 0 when no id is given, and a plain process rarely runs as root. */
export function getSecretFileOwner(
  { image }: Pick<RunSpec, "image">,
  { uid, gid }: TaskSecretFile,
  user: FileOwner,
): FileOwner {
  const pick = (id: string, own: number): number =>
    /^\d+$/.test(id) && (id !== "0" || image !== undefined) ? Number(id) : own;
  return { uid: pick(uid, user.uid), gid: pick(gid, user.gid) };
}

const CONTAINER_PLACES = { secret: "/run/secrets", config: "/" } as const;

/** As in Docker, each file is a mount of its own and appears in one place. */
function showInContainer(directory: string, files: readonly TaskSecretFile[]): WrittenSecrets {
  const env = {
    SKEIN_SECRETS_DIR: CONTAINER_PLACES.secret,
    SKEIN_CONFIGS_DIR: CONTAINER_PLACES.config,
  };
  const mounts = files.map((file) =>
    bind(getSecretFilePath(directory, file), resolve(CONTAINER_PLACES[file.kind], file.target)),
  );
  return { directory, env, mounts };
}

function bind(source: string, target: string): TaskMount {
  return { kind: "bind", source, target, readOnly: true };
}

/** Gives a plain process Docker's paths: /run/secrets, configs in /, or an absolute target. */
function buildMounts(
  { files = [] }: RunSpec,
  at: { readonly directory: string; readonly secrets: string; readonly configs: string },
  mayVanish: boolean,
): readonly TaskMount[] {
  // A config that happens to be called "etc" must not cover the node's directory.
  const isFree = (target: string): boolean => !existsSync(`/${target}`);
  const absolute = files.filter(
    ({ kind, target }) => target.startsWith("/") || (kind === "config" && isFree(target)),
  );
  const secrets = files.filter(({ kind }) => kind === "secret");
  // If a logout may delete the files, mount each one: a mounted file survives its deletion.
  const shown: readonly TaskMount[] = mayVanish
    ? [
        { kind: "tmpfs", target: "/run/secrets", mode: 0o755 },
        ...secrets.map(({ target }) =>
          bind(join(at.secrets, target), join("/run/secrets", target)),
        ),
      ]
    : [bind(at.secrets, "/run/secrets")];
  return [
    // Keep the directory that the environment variables point to visible.
    bind(at.directory, at.directory),
    ...(secrets.length > 0 ? shown : []),
    ...absolute.map(({ kind, target }) =>
      bind(join(kind === "secret" ? at.secrets : at.configs, target), join("/", target)),
    ),
  ];
}

const NO_TMPFS =
  "cannot write secrets: this node has no tmpfs ($XDG_RUNTIME_DIR, /dev/shm, /run); " +
  "start skein-worker with --allow-disk-secrets to store them on disk";

async function writeFile(
  directory: string,
  file: TaskSecretFile,
  owner: FileOwner,
  fileOwner: FileOwner,
): Promise<Result<undefined, string>> {
  const target = normalize(file.target).replace(/^\/+/, "");
  if (target === "" || target.split("/")[0] === "..") return fail(`invalid target ${file.target}`);
  const path = join(directory, target);
  await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 });
  for (let at = dirname(path); at.length >= directory.length; at = dirname(at))
    await chown(at, owner);
  await fs.writeFile(path, file.data, { mode: 0o600, flag: "wx" });
  await chown(path, fileOwner);
  await fs.chmod(path, file.mode & 0o777);
  return ok(undefined);
}

/** Only root can change owners. An ordinary user's tasks run as that user anyway. */
async function chown(path: string, { uid, gid }: FileOwner): Promise<void> {
  if (process.getuid?.() === 0) await fs.chown(path, uid, gid);
}
