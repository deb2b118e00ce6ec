/** The `check` of each fault that says that a node ran short. It is also the problem's kind. */
export const SHORTAGE_CHECKS = [
  "out-of-memory",
  "processes-exhausted",
  "proxy-restarted",
  "pool-exhausted",
] as const;

export type ShortageCheck = (typeof SHORTAGE_CHECKS)[number];
