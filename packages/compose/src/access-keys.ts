/**
 * The keys that Swarm ignores, but that can ask for less access than a task has. Such a value is
 * rejected, because the task would be more exposed than the file says. Other values get a warning.
 */
import type { ComposeField } from "./findings.ts";

interface AccessKey {
  readonly isRestriction: (value: string) => boolean;
  /** Completes "not supported: …". */
  readonly remedy: string;
}

const ACCESS_KEYS: Readonly<Record<string, AccessKey>> = {
  network_mode: {
    isRestriction: (value) => /^(none$|service:|container:)/.test(value),
    remedy: "the task would be on the stack's network; remove the key and choose its networks",
  },
  ipc: { isRestriction: (value) => value === "none", remedy: "a task always has /dev/shm" },
  userns_mode: {
    isRestriction: (value) => value !== "host",
    remedy: "a task's user namespace depends on the user that its node runs as",
  },
};

/** Returns the reason if the key asks for a restriction that no task can have. */
export function checkAccessKey(key: string, field: ComposeField): string | undefined {
  const row = Object.hasOwn(ACCESS_KEYS, key) ? ACCESS_KEYS[key] : undefined;
  if (row === undefined || typeof field.tree !== "string") return undefined;
  return row.isRestriction(field.tree)
    ? `${field.tree} is not supported: ${row.remedy}`
    : undefined;
}
