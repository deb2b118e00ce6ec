/** Finds the home directory of the current user. */
import { statSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname, isAbsolute } from "node:path";

/** `variable` is the value of HOME. */
export function findHomeDirectory(variable: string | undefined): string | undefined {
  if (variable !== undefined && isAbsolute(variable)) return variable;
  try {
    const { homedir } = userInfo();
    return isAbsolute(homedir) ? homedir : undefined;
  } catch {
    // The user id has no entry in the user database, as in many containers.
    return undefined;
  }
}

/** Looks at the nearest path that exists. With `sudo -E`, the home directory is another user's. */
export function isOwnPath(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats === undefined ? isOwnPath(dirname(path)) : stats.uid === process.getuid?.();
}
