/** Where a local cluster keeps its state and its sockets. */
import { createHash } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { fail, ok, type Result } from "@skein/common/result";
import { findHomeDirectory } from "../api/home.ts";

/** The longest unix socket path. The kernel allows 107 bytes, and `.new-<pid>` must still fit. */
export const SOCKET_ADDRESS_BYTES_MAX = 92;

export interface UserEnvironment {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly uid: number;
  readonly temporary: string;
}

export function readUserEnvironment(): UserEnvironment {
  return { env: process.env, uid: process.getuid?.() ?? 0, temporary: tmpdir() };
}

/** Resolves a path that the user gave. Expanding `~` is left to the shell. */
export function resolveStateDirectory(option: string): string {
  return resolve(option);
}

/** `$XDG_STATE_HOME/skein/<name>`, else `~/.local/state/skein/<name>`. */
export function getDefaultStateDirectory(
  name: string,
  user: UserEnvironment = readUserEnvironment(),
): Result<string, string> {
  const base = user.env["XDG_STATE_HOME"];
  // The XDG specification says to ignore a relative path.
  if (base !== undefined && isAbsolute(base)) return ok(join(base, "skein", name));
  const home = findHomeDirectory(user.env["HOME"]);
  if (home !== undefined) return ok(join(home, ".local", "state", "skein", name));
  return fail("HOME is not set and this user has no home directory\nUse --state-dir DIR.");
}

/**
 * The directory for sockets: the state directory itself when every path fits into a socket address,
 * else a private one under `$XDG_RUNTIME_DIR` or a temporary directory, named by a digest of the
 * path.
 */
export function getSocketDirectory(
  stateDir: string,
  user: UserEnvironment = readUserEnvironment(),
): string {
  if (fits(stateDir)) return stateDir;
  const digest = createHash("sha256").update(stateDir).digest("hex").slice(0, 12);
  const name = `skein-${user.uid}-${digest}`;
  const runtime = user.env["XDG_RUNTIME_DIR"] ?? "";
  const roots = [runtime, user.temporary, "/tmp"].filter((root) => isAbsolute(root));
  return join(roots.find((root) => fits(join(root, name))) ?? "/tmp", name);
}

function fits(directory: string): boolean {
  return (
    Buffer.byteLength(join(directory, "manager-250", "skein.sock")) <= SOCKET_ADDRESS_BYTES_MAX
  );
}

/**
 * Also creates the parent directories. It avoids `recursive`, which loops forever in Node 20 if
 * mkdir fails with ENOENT although the parent exists, as in /proc.
 */
export function makePrivateDirectory(path: string): void {
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    const code: unknown = Reflect.get(Object(error), "code");
    if (code === "EEXIST" && statSync(path).isDirectory()) return;
    if (code !== "ENOENT" || dirname(path) === path || existsSync(dirname(path))) throw error;
    makePrivateDirectory(dirname(path));
    makePrivateDirectory(path);
  }
}

const OWNER_FILE = "state-directory";

/**
 * Creates the directory for sockets, or returns an error message. In a shared place, another user
 * may have created it first, so it must belong to this user alone.
 */
export function claimSocketDirectory(stateDir: string, directory: string): string | undefined {
  if (directory === stateDir) return undefined;
  try {
    makePrivateDirectory(directory);
    const stat = lstatSync(directory);
    const ours = stat.isDirectory() && stat.uid === process.getuid?.() && (stat.mode & 0o077) === 0;
    if (!ours) return `${directory} is not a private directory of this user\nRename it.`;
    writeFileSync(join(directory, OWNER_FILE), `${stateDir}\n`, { mode: 0o600 });
    return undefined;
  } catch (error) {
    const cause = formatSystemError(error);
    return `cannot put sockets in ${directory} (${cause})\nUse a shorter --state-dir.`;
  }
}

/** The state directory of the local cluster that serves this API socket, if it is one. */
export function findStateDirectory(socketPath: string): string {
  const directory = dirname(socketPath);
  try {
    return readFileSync(join(directory, OWNER_FILE), "utf8").trimEnd();
  } catch {
    return directory;
  }
}

export function getNodeDirectory(stateDir: string, node: string): string {
  return join(stateDir, node);
}

export function getNodeSocketPath(sockets: string, node: string): string {
  return join(sockets, node, "skein.sock");
}

export function getClusterSocketPath(sockets: string): string {
  return join(sockets, "skein.sock");
}

export function getLauncherSocketPath(sockets: string): string {
  return join(sockets, "launcher.sock");
}

export function getSteeringSocketPath(sockets: string): string {
  return join(sockets, "steering.sock");
}

/** Returns text like "EACCES: permission denied". Callers name the operation and the path. */
export function formatSystemError(error: unknown): string {
  const message = errorMessage(error);
  return message.replace(/, \w+ '.*$/, "");
}
