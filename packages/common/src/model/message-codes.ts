/**
 * Codes for the messages that programs act on. A producer sends the code beside its message, and a
 * consumer decides by the code. Nodes up to 0.2.0 send only the text, and what they stored has only
 * the text, so this file is the one place that recognizes a text.
 *
 * Those nodes and their CLI read the texts of new nodes too. While a cluster can contain them, a
 * reworded message must still match its pattern.
 */

/** The texts that released nodes send without a code. A new code needs no pattern. */
const PATTERNS = {
  // API errors.
  "no-leader": /does not have a leader/,
  "not-manager": /^This node is not a swarm manager\. Worker nodes/,
  "service-not-found": /(?:^|= )service \S+ not found$/,
  "node-not-found": /(?:^|= )node \S+ not found$/,
  "config-not-found": /(?:^|= )config \S+ not found$/,
  "network-not-found": /(?:^|= )network \S+ not found$/,
  "service-name-taken": /name conflicts with an existing object: service (\S+) already exists$/,
  "version-conflict": /out of sequence/,
  "volume-missing": /: there is no such volume$/,
  "volume-in-use": /: it is in use; /,
  "volume-exists": /: a volume of that name already exists/,
  "node-too-old": /it (?:answered|responded with status) 404$/,
  // The message of an update that a task has stopped.
  "failed-task": / of task ([\w-]+)/,
  // Task errors.
  "missing-file": / is not on \S+: no such file/,
  "missing-program": / is not on \S+: no such program in PATH/,
  "missing-directory": /: no such directory;/,
  "limits-unsupported": /limits cannot be enforced/,
  "volume-unavailable": /^waiting for volume /,
  "start-failed": /^starting container failed: /,
  "non-zero-exit": /^task: non-zero exit/,
  "out-of-memory": /killed for lack of memory$/,
  "node-shut-down": /^node shut down$/,
  // Task warnings.
  "not-listening": / yet$/,
  "partly-listening": / serves its other ports, but does not listen on (.*)/,
  "wrong-address": /listens on (\S+):(\d+), not on (\S+):(\d+): /,
  "port-taken": / is served by a process other than /,
  // The launcher's responses.
  "cluster-stopping": /^the cluster is shutting down$/,
  "unknown-request": /^malformed request/,
  // The remedy of a problem.
  "start-nodes": /skein start ([^,;]+)/,
  // Nodes and their links.
  "disk-full": /^its disk is full/,
  stopped: /^worker was stopped$/,
  silent: /^silent for |: no answer$/,
  "link-rejected":
    /message refused|malformed|dispatch version|more statuses|were not taken|do not follow/,
} as const;

export type MessageCode = keyof typeof PATTERNS;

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
  return code === undefined ? PATTERNS[wanted].test(message) : code === wanted;
}

/** Returns the values that a text names, in order. The list is empty for another text. */
export function readMessageValues(text: string, code: MessageCode): readonly string[] {
  return PATTERNS[code].exec(text)?.slice(1) ?? [];
}

/** Returns what a warning without a code would have in `warningPorts`. */
export function readWarningPorts(warning: string): readonly number[] {
  const [closed] = readMessageValues(warning, "partly-listening");
  if (closed !== undefined) return [...closed.matchAll(/:(\d+) /g)].map(([, port]) => Number(port));
  const [host = "", own, address, wanted] = readMessageValues(warning, "wrong-address");
  return ["0.0.0.0", "[::]", address].includes(host) ? [Number(wanted), Number(own)] : [];
}

/** Returns the local nodes that a problem's remedy tells the user to start. */
export function readNodesToStart(problem: {
  readonly remedy: string;
  readonly nodesToStart?: readonly string[];
}): readonly string[] {
  return (
    problem.nodesToStart ?? readMessageValues(problem.remedy, "start-nodes")[0]?.split(" ") ?? []
  );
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
