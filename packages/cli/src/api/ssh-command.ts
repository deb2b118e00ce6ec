/** Builds the command line of the user's own `ssh`, and the script that it runs on the server. */
import { execFile } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { SYSTEM_API_SOCKET } from "@skein/common/system/install/docker-socket";
import type { SshHost } from "./host.ts";
import { RELAY_ERROR_PREFIX } from "./relay.ts";

const CONNECT_TIMEOUT_SECONDS = 10;
/**
 * Unanswered keep-alives, 5 s apart, after which ssh gives up. It also applies that limit during
 * a login, where the server may be waiting for a person's approval.
 */
const KEEP_ALIVES_MAX = { batch: 3, interactive: 120 };
/** Limits `ssh -G`, which runs the commands of `Match exec`. */
const READ_CONFIG_MS = 10_000;

/** Followed by the exit status of `skein`, and the socket that the user may use, if any. */
export const NO_RELAY_MARKER = "skein-socket ";

/**
 * Runs the relay. If skein does not run, it prints a socket to forward to, and waits. Both
 * end when this process does, even by SIGKILL, because ssh's input is then closed.
 */
const REMOTE_SCRIPT = [
  'PATH="$PATH:/usr/local/bin:$HOME/.local/bin"',
  "exec 3>&1",
  'e=$(skein system dial-stdio ${1:+--host "$1"} 2>&1 >&3) && exit',
  "c=$?",
  `case $e in *"${RELAY_ERROR_PREFIX}"*) printf "%s\\n" "$e" >&2; exit 1;; esac`,
  `[ $# = 1 ] || set -- ${SYSTEM_API_SOCKET} "$HOME/.local/state/skein-node/skein.sock"`,
  'for s in "$@"; do [ -S "$s" ] && [ -w "$s" ] && break; s=; done',
  `echo; printf "%s\\n" "${NO_RELAY_MARKER}$c $s"`,
  "cat >/dev/null",
].join("; ");

export interface SshSettings {
  /** The options and the destination. */
  readonly args: readonly string[];
  /** False if the user's configuration has `SessionType none`. */
  readonly runsCommand: boolean;
  /** False if it has `ClearAllForwardings yes`. */
  readonly canForward: boolean;
}

export async function readSshSettings(host: SshHost, canPrompt: boolean): Promise<SshSettings> {
  const target = [...(host.port === undefined ? [] : ["-p", host.port]), "--", host.destination];
  const config = await new Promise<string>((resolve) => {
    const options = { timeout: READ_CONFIG_MS };
    execFile("ssh", ["-G", ...target], options, (_error, text) => resolve(text)).stdin?.end();
  });
  // ConnectTimeout also counts the time that a person takes to sign in to a proxy or jump host.
  const mayWait =
    canPrompt && (/^proxycommand /m.test(config) || (/^proxyjump /m.test(config) && canAsk()));
  const keepsTimeout = mayWait || /^connecttimeout \d/m.test(config);
  const options = [
    ...(keepsTimeout ? [] : [`ConnectTimeout=${CONNECT_TIMEOUT_SECONDS}`]),
    "ServerAliveInterval=5",
    `ServerAliveCountMax=${KEEP_ALIVES_MAX[canPrompt ? "interactive" : "batch"]}`,
    // The user's configuration may set a command, which would conflict with ours.
    "RemoteCommand=none",
    ...(canPrompt ? [] : ["BatchMode=yes"]),
  ];
  return {
    args: ["-T", ...options.flatMap((option) => ["-o", option]), ...target],
    runsCommand: !/^sessiontype none$/m.test(config),
    canForward: !/^clearallforwardings yes$/m.test(config),
  };
}

/** True if ssh has a way to ask for a password. */
function canAsk(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return process.env["SSH_ASKPASS"] !== undefined;
  }
}

export function formatRemoteCommand({ socket }: SshHost): string {
  return `sh -c ${quote(REMOTE_SCRIPT)} sh${socket === undefined ? "" : ` ${quote(socket)}`}`;
}

/** Is empty for a path in which ssh would expand tokens, variables or escapes. */
export function formatForward(local: string, remote: string): readonly string[] {
  return /[%$\\:]/.test(remote) ? [] : ["-L", `${local}:${remote}`];
}

/** ssh passes its command to the remote user's shell. */
function quote(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}
