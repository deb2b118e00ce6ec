/**
 * Tells a failure of the node from a failure of a task. The first never counts against a task.
 *
 * A failure of `crun exec` is not the node's, because the container's own limits can cause it.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DISK_FULL_REASON, isDiskFullError } from "@skein/common/system/fs/no-space";
import type { EngineEvent } from "./engine.ts";

type Rejection = Extract<EngineEvent, { readonly kind: "rejected" }>;

/** More than the files that Skein writes to start a task. */
const DISK_PROBE_BYTES = 256 * 1024;

/** The last line of a helper shell that ended before it could start the task's command. */
export const HELPER_FAILED_LINE = "skein: the node could not start the command";
/** The first command of such a shell. Its final `exec` drops the trap. */
export const HELPER_FAILED_TRAP = `trap 'echo "${HELPER_FAILED_LINE}" >&2; exit 126' EXIT`;

/** The node is out of descriptors, memory or processes for now. */
export function isShortageError(error: unknown): boolean {
  return ["EMFILE", "ENFILE", "ENOMEM", "ENOBUFS", "EAGAIN"].includes(Object(error).code);
}

export function isNodeError(error: unknown): boolean {
  const isDiskBroken = ["EIO", "EROFS"].includes(Object(error).code);
  return isShortageError(error) || isDiskFullError(error) || isDiskBroken;
}

/**
 * Adds a full disk to the reason why a task did not start. The reason alone often hides it: `crun`
 * cannot write its log, and a recursive `mkdir` of Node.js reports a missing file.
 */
export function withFullDiskCause(directory: string, rejection: Rejection): Rejection {
  if (!isDiskFull(directory)) return rejection;
  const reason = rejection.error;
  const step = /^(cannot [a-z ]+): no (?:such file or directory|space left on device)$/.exec(
    reason,
  );
  const error =
    step === null ? `${reason}; ${DISK_FULL_REASON}` : `${step[1]}: ${DISK_FULL_REASON}`;
  return { ...rejection, error, errorCode: rejection.errorCode ?? "disk-full" };
}

/** Tries a write, since the count of free blocks knows neither quotas nor reserves. */
function isDiskFull(directory: string): boolean {
  const path = join(directory, ".space-probe");
  try {
    try {
      writeFileSync(path, Buffer.alloc(DISK_PROBE_BYTES), { mode: 0o600 });
    } finally {
      rmSync(path, { force: true });
    }
    return false;
  } catch (error) {
    return isDiskFullError(error);
  }
}
