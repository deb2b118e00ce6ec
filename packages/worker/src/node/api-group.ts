/** Opens the way to the API's socket for the group of `--api-group`, and nothing else. */
import { chmodSync, chownSync, lstatSync, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import { findApiGroup } from "@skein/common/system/config/api-group";
import { canUserAccess, FILE_MODE_EXECUTE } from "@skein/common/system/fs/file-access";

/** A failure is only logged. The node must start even if the group has been deleted. */
export function openSocketDirectory(socket: string, stateDir: string, log: Log): void {
  const warn = (error: string): void =>
    log.write("error", "cannot give the API socket to the group", { error });
  const group = findApiGroup();
  if (!group.ok) return warn(group.error);
  const gid = group.value;
  if (gid === undefined) return;
  const directory = dirname(socket);
  const isOpen = (path: string): boolean =>
    canUserAccess(path, FILE_MODE_EXECUTE, { uid: -1, gid });
  try {
    if (directory === stateDir && (statSync(stateDir).mode & 0o001) === 0) {
      closeEntries(stateDir, socket);
      chownSync(stateDir, -1, gid);
      chmodSync(stateDir, 0o710);
    }
    if (!isOpen(directory)) warn(`it cannot enter ${directory} or a directory above it`);
  } catch (error) {
    warn(errorMessage(error));
  }
}

/** Skein creates its entries private. Others, such as a log, relied on the directory's mode. */
function closeEntries(directory: string, socket: string): void {
  for (const path of readdirSync(directory).map((name) => join(directory, name))) {
    const entry = lstatSync(path, { throwIfNoEntry: false });
    if (entry === undefined || entry.isSymbolicLink() || path === socket) continue;
    if ((entry.mode & 0o077) !== 0) chmodSync(path, entry.mode & 0o7700);
  }
}
