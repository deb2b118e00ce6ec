/**
 * Runs restic, 0.14 or later, on one repository (docs/internals/volumes.md).
 *
 * Invariants:
 *   R1. A credential reaches restic through its environment or a descriptor, never through an
 *       argument or a disk.
 *   R2. restic ends with this process, and when it makes no progress.
 *   R3. Its cache and temporary files last for one session only.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { promises as fs, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import * as v from "valibot";
import {
  parseSftpAddress,
  S3_VARIABLES,
  SSH_HOSTS_VARIABLE,
  SSH_KEY_VARIABLE,
} from "../../model/offsite-destination.ts";
import type { RepositoryAccess } from "../../model/volume-job.ts";
import { suggestInstall } from "../../preflight/host.ts";
import { decodeJson } from "../../schema.ts";
import { removeTree } from "../fs/remove-tree.ts";
import { listTmpfsCandidates } from "../fs/secret-directories.ts";
import { findTmpfsDirectory } from "../fs/tmpfs.ts";
import { readHostFacts } from "../preflight/read-host.ts";
import { explainMemoryKill, startBackground } from "../process/background.ts";
import { findHostTool } from "../process/host-tool.ts";
import { wrapInUserNamespace } from "../process/id-map.ts";
import { explainResticFailure, ResticError } from "./restic-error.ts";

/** A command that transfers data is ended after this long without reading any. */
const TRANSFER_IDLE_MS = 10 * 60_000;
/** The same for other commands, which read a few small files. */
const QUERY_IDLE_MS = 2 * 60_000;
/** Less than this is no progress: retries and the renewal of a lock also read a little. */
const PROGRESS_BYTES_MIN = 64 * 1024;
const POLL_MS = 1000;
/** After SIGINT, restic has this long to remove its lock. */
const STOP_GRACE_MS = 3000;
/** Newer versions retry for 15 minutes. A repository that cannot be opened is reported sooner. */
const OPEN_RETRIES_MAX = 3;
/** Output that is kept of one command. The longest is the list of snapshots. */
const OUTPUT_LENGTH_MAX = 32 * 1024 * 1024;
const ERROR_LINES_MAX = 50;

const TRANSFERS = ["backup", "restore", "prune", "check", "rebuild-index", "repair", "stats"];
const INHERITED = /^(PATH|SSL_CERT_(FILE|DIR)|(https?|no)_proxy)$/i;
const ACCEPTED = [...S3_VARIABLES, "RESTIC_KEY_HINT"];
/** Creates a file without a name. Node.js has no constant for it. */
const O_TMPFILE = 0o20000000 | fs.constants.O_DIRECTORY;

export interface ResticOptions {
  /** Where the session's private directory is made. Not in /tmp, which may be memory. */
  readonly scratch: string;
  readonly signal?: AbortSignal;
  /** Gives restic access to containers' files, also on a rootless node. */
  readonly inUserNamespace?: boolean;
  /** Replaces the deadlines for progress. */
  readonly idleMs?: number;
}

export interface RunOptions {
  readonly cwd?: string;
  /** A line for restic's stdin, such as the password for `key add`. */
  readonly input?: string;
  /** A line of errors that ends restic, and fails the command. */
  readonly stopsAt?: RegExp;
  /** A line of output that ends restic as a success. Only for a command that takes no lock. */
  readonly succeedsAt?: RegExp;
  /** Bytes that a backup has read, or a restore has written. */
  readonly onProgress?: (bytes: number) => void;
}

export interface Restic {
  readonly url: string;
  /** Private, and deleted when the session ends. It is on a disk, so not for credentials. */
  readonly directory: string;
  /** Resolves with the output. Any exit code but 0 is a `ResticError`. */
  run(args: readonly string[], options?: RunOptions): Promise<string>;
}

export async function withRestic<T>(
  access: RepositoryAccess,
  options: ResticOptions,
  use: (restic: Restic) => Promise<T>,
): Promise<T> {
  const program = findHostTool("restic");
  if (program === "") {
    const remedy = suggestInstall(readHostFacts(), ["restic"]);
    throw new ResticError("not-installed", `restic is not installed\n${remedy}`);
  }
  const { scratch } = options;
  await fs.mkdir(scratch, { recursive: true, mode: 0o700 });
  const directory = await fs.mkdtemp(join(scratch, `skein-restic-${process.pid}-`));
  let key: fs.FileHandle | undefined;
  try {
    const flags = await prepareSsh(access, directory);
    if (flags.length > 0) key = await openMemoryFile();
    await key?.writeFile(access.environment[SSH_KEY_VARIABLE] ?? "");
    const session = { ...options, access, directory, program, flags, key };
    const run = (args: readonly string[], more: RunOptions = {}) => runRestic(session, args, more);
    return await use({ url: access.url, directory, run });
  } finally {
    await key?.close();
    await removeTree(directory); // R3
  }
}

/** No task finds it in a directory, and no crash leaves it behind. R1 */
function openMemoryFile(): Promise<fs.FileHandle> {
  const tmpfs = findTmpfsDirectory(listTmpfsCandidates());
  if (tmpfs !== undefined) return fs.open(tmpfs, O_TMPFILE | fs.constants.O_RDWR, 0o600);
  throw new Error("this machine has no tmpfs for the SSH key\nMount one at /dev/shm.");
}

/** restic can exit before it has passed on ssh's messages, so they go to this file. */
const SSH_ERRORS_FILE = "ssh-errors";

async function readSshErrors({ directory }: Session): Promise<readonly string[]> {
  const text = await fs.readFile(join(directory, SSH_ERRORS_FILE), "utf8").catch(() => "");
  return text.split(/\r?\n/).slice(-ERROR_LINES_MAX);
}

/** Returns restic's options. ssh reads none of the user's own settings, keys or known hosts. */
async function prepareSsh(access: RepositoryAccess, directory: string): Promise<string[]> {
  const address = parseSftpAddress(access.url);
  if (address === undefined) return [];
  const settings = [
    ...["UserKnownHostsFile=known_hosts", "GlobalKnownHostsFile=/dev/null"],
    ...["StrictHostKeyChecking=yes", "UpdateHostKeys=no", "BatchMode=yes", "IdentitiesOnly=yes"],
    ...["IdentityAgent=none", "ConnectTimeout=30", "ServerAliveInterval=30"],
  ].map((setting) => `-o ${setting}`);
  const target = `-p ${address.port} -l ${address.user} -s ${address.host} sftp`;
  // ssh closes the descriptors that it inherits, so its shell stays and holds the key open.
  const ssh = `ssh -F /dev/null -i /proc/$$/fd/3 ${settings.join(" ")}`;
  const files = {
    known_hosts: access.environment[SSH_HOSTS_VARIABLE] ?? "",
    ssh: `cd "$HOME" && ${ssh} ${target} 2>${SSH_ERRORS_FILE}; exit\n`,
  };
  for (const [name, text] of Object.entries(files))
    await fs.writeFile(join(directory, name), text, { mode: 0o600 });
  // The option is read as CSV, and then split like a shell's command.
  return ["-o", `"sftp.command=sh '${join(directory, "ssh").replaceAll('"', '""')}'"`];
}

interface Session extends ResticOptions {
  readonly access: RepositoryAccess;
  readonly directory: string;
  readonly program: string;
  readonly flags: readonly string[];
  readonly key: fs.FileHandle | undefined;
}

function spawnRestic(
  { access, program, flags, key, directory, inUserNamespace }: Session,
  args: readonly string[],
  cwd: string,
): ChildProcessWithoutNullStreams {
  const given = Object.entries(access.environment);
  const env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name))),
    ...Object.fromEntries(given.filter(([name]) => ACCEPTED.includes(name))),
    RESTIC_REPOSITORY: access.url,
    RESTIC_PASSWORD: access.password, // R1
    RESTIC_CACHE_DIR: join(directory, "cache"),
    RESTIC_PROGRESS_FPS: args[0] === "backup" ? "1" : "",
    HOME: directory,
    TMPDIR: directory,
    TZ: "UTC",
    // restic's memory grows with the number of CPUs that it uses.
    GOMAXPROCS: "2",
  };
  const line = [...flags, ...args];
  return startBackground(inUserNamespace ? wrapInUserNamespace(program, line) : [program, line], {
    cwd,
    env,
    stdio: ["pipe", "pipe", "pipe", key?.fd ?? "ignore"],
  });
}

const statusSchema = v.object({
  message_type: v.literal("status"),
  bytes_done: v.optional(v.number(), 0),
  files_done: v.optional(v.number(), 0),
});

async function runRestic(
  session: Session,
  args: readonly string[],
  { cwd = session.directory, input, stopsAt, succeedsAt, onProgress }: RunOptions,
): Promise<string> {
  const { signal, access } = session;
  signal?.throwIfAborted();
  const child = spawnRestic(session, args, cwd);
  child.stdin.on("error", () => undefined).end(input && `${input}\n`);
  const errors: string[] = [];
  let [output, filesDone, retries, hasSucceeded] = ["", 0, 0, false];
  let stopReason: string | undefined;
  const stop = (reason: string): void => {
    stopReason ??= reason;
    child.kill("SIGINT");
    setTimeout(() => child.kill("SIGKILL"), STOP_GRACE_MS).unref();
  };
  const idleMs =
    session.idleMs ?? (TRANSFERS.includes(args[0] ?? "") ? TRANSFER_IDLE_MS : QUERY_IDLE_MS);
  let progress = { at: performance.now(), read: 0, filesDone };
  const timer = setInterval(() => {
    const { read, written } = readIoCounters(child.pid);
    if (args[0] === "restore") onProgress?.(written);
    if (read - progress.read >= PROGRESS_BYTES_MIN || filesDone > progress.filesDone) {
      progress = { at: performance.now(), read, filesDone };
    } else if (performance.now() - progress.at > idleMs) {
      stop(`restic made no progress for ${Math.round(idleMs / 1000)} s`); // R2
    }
  }, POLL_MS);
  createInterface(child.stdout).on("line", (line) => {
    hasSucceeded ||= succeedsAt?.test(line) === true;
    if (hasSucceeded) child.kill("SIGKILL");
    const status = args[0] === "backup" ? decodeJson(statusSchema, line) : undefined;
    if (status === undefined && output.length < OUTPUT_LENGTH_MAX) output += `${line}\n`;
    if (status === undefined) return;
    filesDone = status.files_done;
    onProgress?.(status.bytes_done);
  });
  createInterface(child.stderr).on("line", (line) => {
    if (stopReason !== undefined) return;
    if (errors.push(line) > ERROR_LINES_MAX) errors.splice(1, 1);
    if (stopsAt?.test(line)) stop("restic failed");
    if (/^Stat\(<config.*retrying/.test(line) && ++retries >= OPEN_RETRIES_MAX) {
      stop("the repository cannot be opened");
    }
  });
  const cancel = (): void => stop("restic was cancelled");
  signal?.addEventListener("abort", cancel);
  try {
    const [code, killedBy] = await once(child, "close");
    if ((code === 0 || hasSucceeded) && stopReason === undefined) return output;
    if (killedBy === "SIGKILL") stopReason ??= explainMemoryKill(child);
    const ended = stopReason ?? (killedBy === null ? undefined : `restic was ended by ${killedBy}`);
    errors.unshift(...(await readSshErrors(session)));
    throw explainResticFailure({ code, ended, errors, command: args[0] }, access);
  } finally {
    clearInterval(timer);
    signal?.removeEventListener("abort", cancel);
  }
}

/** The counters include sockets and pipes. A kernel without them reports constant progress. */
function readIoCounters(pid: number | undefined): { read: number; written: number } {
  try {
    const [read = 0, written = 0] = readFileSync(`/proc/${pid}/io`, "utf8").match(/\d+/g) ?? [];
    return { read: Number(read), written: Number(written) };
  } catch {
    return { read: performance.now() * PROGRESS_BYTES_MIN, written: 0 };
  }
}
