/**
 * Rewords the store's error messages for users. The stored texts are frozen, because cached
 * responses and rows are replicated state. The API applies this table to its responses.
 */
import type { Task } from "@skein/common/model/task";

/** Each key is a phrase of a stored message, and its value replaces it. */
export const DISPLAY_PHRASES: Readonly<Record<string, string>> = {
  "before a manager process of it may take part": "before starting a manager on it",
  "has no former spec": "has no previous spec",
  " are answered by ": " are routed to ",
  "is no part of a stack": "is not allowed in a stack",
  "was replaced meanwhile": "was rotated during the request",
  " any more: give bundle:": " any more; specify bundle:",
  ": skein bundle rm takes away what nobody uses": "; remove unused bundles with skein bundle rm",
  "or give a smaller --subnet": "or specify a smaller --subnet",
  "cannot be realised on the loopback plane: only subnets of":
    "is not available on the loopback plane: use a subnet of",
  " can, or leave --subnet out": ", or omit --subnet",
  ", whose addresses still rest":
    ", which was removed: try again 60 s after its last task has ended, or upgrade all managers",
  " rest for 60 s": " in cooldown for 60 s",
  "is not for hosts: use one of": "is not a unicast prefix: use a subnet of",
};

export function toDisplayText(message: string): string {
  return Object.entries(DISPLAY_PHRASES).reduce(
    (text, [stored, shown]) => text.replace(stored, shown),
    message,
  );
}

/** Of a task's errors, only the reason why it is pending can come from the store. */
export function getDisplayError({ state, error }: Task["status"]): string | undefined {
  return state === "pending" && error !== undefined ? toDisplayText(error) : error;
}
