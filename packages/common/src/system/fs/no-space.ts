export const DISK_FULL_REASON = "the node's disk is full (no space left on device)";

/** Whether an error, or its text, says that a disk or a quota is full. */
export function isDiskFullError(error: unknown): boolean {
  return /\b(ENOSPC|EDQUOT)\b/.test(String(error));
}
