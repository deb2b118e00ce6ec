/**
 * Codes for the messages that programs act on. A producer sends the code beside its message, and a
 * consumer decides by the code, or by another field. What older releases stored or send may have
 * only the text, so this file is the one place that recognizes a text. `npm run tidy` checks that.
 */

/** The texts that may lack their code or field. A new code needs no pattern. */
const PATTERNS = {
  // The message of an update that a task has stopped.
  "failed-task": / of task ([\w-]+)/,
  // The reason why an update failed.
  "missed-deadline": /^at the update's deadline: /,
  // Task errors.
  unhealthy: /^(unhealthy: \d+ checks failed in a row: )(.*)/s,
  "missing-file": / is not on \S+: no such file/,
  "missing-program": / is not on \S+: no such program in PATH/,
  "missing-directory": /: no such directory;/,
  "limits-unsupported": /limits cannot be enforced/,
  "volume-unavailable": /^waiting for volume /,
  "start-failed": /^starting container failed: /,
  "non-zero-exit": /^task: non-zero exit/,
  "out-of-memory": /killed for lack of memory$/,
  "node-shut-down": /^node shut down$/,
  "machine-lost": /^task: non-zero exit \(\d+\): its machine went off$/,
  // A task's message.
  "restarted-locally": /^restarted by its node without a leader/,
  // A slot's reason.
  "stopped-locally": /^its local node was stopped$/,
  drained: /^node (\S+) is drained$/,
  // Task warnings.
  "not-listening": / yet$/,
  "partly-listening": / serves its other ports, but does not listen on (.*)/,
  "wrong-address": /listens on (\S+):(\d+), not on (\S+):(\d+): /,
  "port-taken": / is served by a process other than /,
  // A node's status.
  stopped: /^worker was stopped$/,
  silent: /^silent for |: no answer$/,
  "keeps-exiting": /^its worker keeps exiting: /,
  // The note of a stack's revision.
  "manual-rollback": /^rolled back to \d+$/,
  "partial-rollback": /^returned to \d+, except /,
  "went-forward": /^went forward to \d+$/,
  // The reason why a rollback left a service as it was.
  "stays-removed": /^it was removed(?:, and | by hand during )/,
  // What the programs of 0.17.0 send. These go when the floor passes it.
  "one-command": /^skein /,
  "wrong-passphrase": /: on \S+, the passphrase does not open /,
  "standby-unlisted": /^the node expects no snapshots of this volume from here$/,
  "port-unserved": /^(\S+) is not served: /,
  "member-dead": /^member is dead$/,
  "manager-link-closed": /^manager link closed$/,
  "raft-role": /^raft role$/,
} as const;

type StoredCode = keyof typeof PATTERNS;

/** These always come with their message: from the API, the launcher, or a link that closes. */
type SentCode =
  | "no-leader"
  | "not-manager"
  | `${"service" | "node" | "config" | "network"}-not-found`
  | "service-name-taken"
  | "version-conflict"
  | "volume-missing"
  | "volume-in-use"
  | "volume-exists"
  | "disk-full"
  | "disk-failed"
  | "cluster-stopping"
  | "unknown-request"
  | "link-rejected";

export type MessageCode = StoredCode | SentCode;

/** The codes of a task's warning. `busy` is for a task that has served (probe.ts). */
export type WarningCode =
  | Extract<MessageCode, "not-listening" | "partly-listening" | "wrong-address" | "port-taken">
  | "busy"
  | "out-of-rotation"
  | "ignores-stop"
  | "engine";

export interface CodedMessage {
  readonly message?: string | undefined;
  /** Any text, because a newer node may send a code that this one does not know. */
  readonly code?: string | undefined;
}

/** True if the message has this code. Its text counts only if it came without a code. */
export function hasMessageCode({ code, message = "" }: CodedMessage, wanted: MessageCode): boolean {
  if (code !== undefined) return code === wanted;
  // The rest of this error is a program's output, which may resemble any other text.
  if (PATTERNS.unhealthy.test(message)) return wanted === "unhealthy";
  const patterns: Partial<Record<MessageCode, RegExp>> = PATTERNS;
  return patterns[wanted]?.test(message) === true;
}

/** Returns the values that a text names, in order. The list is empty for another text. */
export function readMessageValues(text: string, code: StoredCode): readonly string[] {
  return PATTERNS[code].exec(text)?.slice(1) ?? [];
}

/** Returns what a warning without a code would have in `warningPorts`. */
export function readWarningPorts(warning: string): readonly number[] {
  const [closed] = readMessageValues(warning, "partly-listening");
  if (closed !== undefined) return [...closed.matchAll(/:(\d+) /g)].map(([, port]) => Number(port));
  const [host = "", own, address, wanted] = readMessageValues(warning, "wrong-address");
  return ["0.0.0.0", "[::]", address].includes(host) ? [Number(wanted), Number(own)] : [];
}

/** A manager of 0.17.0 has one code for every destination that it cannot use. */
export function isWrongPassphrase({ code, message }: CodedMessage): boolean {
  const sent = code === "backup-destination" ? { message } : { code, message };
  return hasMessageCode(sent, "wrong-passphrase");
}

/** A link closes with one text, so the code is a prefix of it. */
const LINK_REJECTED_PREFIX = "[link-rejected] ";

/** The reason for closing a link whose peer sent something that reconnecting will not fix. */
export function formatLinkRejection(reason: string): string {
  return LINK_REJECTED_PREFIX + reason;
}

export function parseCloseReason(reason: string): CodedMessage & { readonly message: string } {
  if (!reason.startsWith(LINK_REJECTED_PREFIX)) return { message: reason };
  return { code: "link-rejected", message: reason.slice(LINK_REJECTED_PREFIX.length) };
}
