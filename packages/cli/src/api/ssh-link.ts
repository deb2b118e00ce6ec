/**
 * Logs in to one server, and makes its API available at a local socket. The login runs the relay.
 * It also asks for a forwarded socket, which is used only if the server has no relay.
 *
 * The first reply selects what serves the local socket:
 * - The relay's greeting: relay.ts. The relay is a process of its own, so the login outlasts a
 *   restart of the node.
 * - The path of a socket, from a server without the relay: ssh's `-L`.
 * - An HTTP response, from a forced command that only copies bytes: one `ssh` for each connection.
 * - An exit: a second `ssh -N -L`.
 */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { fail, ok, type Result } from "@skein/common/result";
import { SYSTEM_API_SOCKET } from "@skein/common/system/install/docker-socket";
import type { SshHost } from "./host.ts";
import { RELAY_GREETING, RELAY_PREFACE, Relay, readUntil } from "./relay.ts";
import { readNodeState } from "./server-choice.ts";
import {
  formatForward,
  formatRemoteCommand,
  NO_RELAY_MARKER,
  readSshSettings,
  type SshSettings,
} from "./ssh-command.ts";
import {
  detachChild,
  type SocketDirectory,
  SSH_OUTPUT_CHARACTERS_MAX,
  SshProcess,
} from "./ssh-process.ts";

const LOGIN_POLL_MS = 50;
/** If the remote command is silent this long after the login, forwarding is tried. */
const SILENT_COMMAND_MS = 5000;
/** Then it gets this long. A forced command may wait for a person's second factor. */
const COMMAND_START_MS = { batch: 10_000, interactive: 120_000 };
/** A relay is pinged at this interval, and is lost after three intervals without a byte. */
const RELAY_PING_MS = 5000;
const SILENT_PINGS_MAX = 3;
/** A request over SSH gets this long to show that the node responds. */
export const SSH_PROBE_MS = 10_000;

const FIRST_REPLY = new RegExp(
  `^(?:(${RELAY_GREETING})|${NO_RELAY_MARKER}(\\d+) (.*)\n|HTTP/1\\.1 \\d{3} )`,
  "m",
);
const ALLOW_FORWARDING =
  "allow forwarding (AllowTcpForwarding, AllowStreamLocalForwarding, " +
  "no restrict on the key, no ClearAllForwardings)";

export interface SshLink {
  readonly path: string;
  /** Resolves when the connection is lost. Absent if each request logs in on its own. */
  readonly lost?: Promise<unknown>;
  /** Open connections may finish. */
  close(): void;
}

interface Login extends SshSettings {
  readonly host: SshHost;
  readonly canPrompt: boolean;
  readonly directory: SocketDirectory;
}

/** With `canPrompt`, ssh may ask for a password, and its messages are shown. */
export async function openSshLink(
  host: SshHost,
  canPrompt: boolean,
  directory: SocketDirectory,
): Promise<Result<SshLink, string>> {
  const login = { ...(await readSshSettings(host, canPrompt)), host, canPrompt, directory };
  const { args, runsCommand } = login;
  // ssh needs the remote path before it connects. Root's is the likeliest.
  const assumed = host.socket ?? SYSTEM_API_SOCKET;
  if (!runsCommand) return forwardOnly(login, assumed, explainNoCommand("SessionType is none"));
  const path = directory.createPath();
  const command = [...formatForward(path, assumed), ...args, formatRemoteCommand(host)];
  const ssh = new SshProcess(command, canPrompt);
  ssh.child.stdin.write(RELAY_PREFACE);
  const reply = await waitForReply(ssh, path, canPrompt);
  if (reply === "forwards") {
    directory.killAtExit(ssh.child);
    return ok(toForwardingLink(ssh, path, () => ssh.child.kill()));
  }
  if (reply === "silent") {
    ssh.child.kill();
    return fail(explainNoCommand("the remote command does not respond"));
  }
  if (reply === "exited") {
    const { reason, ranOtherCommand } = await ssh.exited;
    return ranOtherCommand ? forwardOnly(login, assumed, explainNoCommand(reason)) : fail(reason);
  }
  const [, greeting, status, socket = ""] = reply;
  if (greeting !== undefined) return ok(await startRelay(ssh, directory));
  const close = (): void => void ssh.child.stdin.end();
  ssh.child.stdout.resume();
  if (socket !== "" && toText(socket) === assumed) {
    return checkForwarding(toForwardingLink(ssh, path, close), explainNoRelay(status));
  }
  close();
  await Promise.race([ssh.exited, sleep(SILENT_COMMAND_MS, undefined, { ref: false })]);
  detachChild(ssh.child);
  if (status === undefined) return ok(await loginPerConnection(login));
  if (socket !== "") return forwardOnly(login, toText(socket), explainNoRelay(status));
  return fail(explainNoRelay(status, assumed));
}

function toText(latin1: string): string {
  return Buffer.from(latin1, "latin1").toString("utf8");
}

/** Has no deadline before the login, at which ssh creates the forwarded socket. */
async function waitForReply(
  ssh: SshProcess,
  path: string,
  canPrompt: boolean,
): Promise<RegExpExecArray | "exited" | "forwards" | "silent"> {
  const done = new AbortController();
  const { signal } = done;
  const findEnd = (text: string): number | undefined => {
    const match = FIRST_REPLY.exec(text);
    return match === null ? undefined : match.index + match[0].length;
  };
  const readReply = async (): Promise<RegExpExecArray | "exited"> => {
    const text = await readUntil(ssh.child.stdout, findEnd, SSH_OUTPUT_CHARACTERS_MAX);
    return FIRST_REPLY.exec(text ?? "") ?? "exited";
  };
  const watchSilence = async (): Promise<"forwards" | "silent"> => {
    await waitForFile(path, signal);
    await sleep(SILENT_COMMAND_MS, undefined, { signal });
    if ((await readNodeState(path, SSH_PROBE_MS)).ok) return "forwards";
    return sleep(COMMAND_START_MS[canPrompt ? "interactive" : "batch"], "silent", { signal });
  };
  const exited = ssh.exited.then(() => "exited" as const);
  return Promise.race([readReply(), watchSilence(), exited]).finally(() => done.abort());
}

async function waitForFile(path: string, signal: AbortSignal): Promise<void> {
  while (!existsSync(path)) await sleep(LOGIN_POLL_MS, undefined, { signal });
}

async function startRelay(ssh: SshProcess, directory: SocketDirectory): Promise<SshLink> {
  const { child } = ssh;
  const relay = new Relay(child.stdout, child.stdin);
  const stop = (): void => void child.stdin.end();
  void relay.closed.then(stop);
  let silentPings = 0;
  child.stdout.on("data", () => {
    silentPings = 0;
  });
  const timer = setInterval(() => {
    silentPings += 1;
    if (silentPings > SILENT_PINGS_MAX) child.kill();
    else relay.ping();
  }, RELAY_PING_MS).unref();
  const link = await listen(directory, (client) => relay.accept(client), stop);
  const lost = ssh.exited.then(() => {
    clearInterval(timer);
    child.stdout.destroy();
    link.close();
  });
  detachChild(child);
  return { ...link, lost };
}

/** For a forced command that carries one connection, such as `docker system dial-stdio`. */
function loginPerConnection({ host, args, canPrompt, directory }: Login): Promise<SshLink> {
  return listen(directory, (client) => {
    const { child } = new SshProcess([...args, formatRemoteCommand(host)], canPrompt);
    detachChild(child);
    child.stdout.pipe(client).pipe(child.stdin);
    client.on("error", () => undefined);
    client.on("close", () => [child.stdin.end(), child.stdout.destroy()]);
  });
}

/** Neither the server nor its side of a connection keeps this process running. */
async function listen(
  directory: SocketDirectory,
  accept: (client: Socket) => void,
  onClosed?: () => void,
): Promise<SshLink> {
  const path = directory.createPath();
  const server = createServer({ allowHalfOpen: true }, (client) => accept(client.unref()));
  await once(server.listen(path), "listening");
  server.unref();
  return { path, close: () => void server.close(onClosed) };
}

/** For an account that runs no command, and for a socket that was not where it was assumed. */
async function forwardOnly(
  { args, canForward, canPrompt, directory }: Login,
  socket: string,
  error: string,
): Promise<Result<SshLink, string>> {
  const path = directory.createPath();
  const forward = formatForward(path, socket);
  if (forward.length === 0 || !canForward) return fail(error);
  // Through a ControlMaster, ssh would start a shell in spite of -N.
  const options = ["-N", "-S", "none"];
  const ssh = new SshProcess([...options, ...forward, ...args], canPrompt);
  directory.killAtExit(ssh.child);
  const done = new AbortController();
  const exit = await Promise.race([ssh.exited, waitForFile(path, done.signal)]);
  done.abort();
  if (exit !== undefined) return fail(exit.reason);
  const link = toForwardingLink(ssh, path, () => ssh.child.kill());
  return checkForwarding(link, error);
}

function toForwardingLink(ssh: SshProcess, path: string, close: () => void): SshLink {
  detachChild(ssh.child);
  return { path, lost: ssh.exited, close };
}

async function checkForwarding(link: SshLink, error: string): Promise<Result<SshLink, string>> {
  if ((await readNodeState(link.path, SSH_PROBE_MS)).ok) return ok(link);
  link.close();
  return fail(error);
}

function explainNoCommand(detail: string): string {
  return (
    `this login does not run skein (${detail}), and forwarding does not reach the node\n` +
    `Let it run skein system dial-stdio, or check that Skein runs and ${ALLOW_FORWARDING}.`
  );
}

/** `status` is the exit status of `skein` on the server. 2 means that it lacks the command. */
function explainNoRelay(status: string | undefined, unusableSocket?: string): string {
  const [cause, remedy] =
    status === "2"
      ? ["the server's skein is older than 0.9.0", "Upgrade it"]
      : [
          "skein or its Node.js is not on the PATH of a non-interactive login",
          "Link skein and node into /usr/local/bin",
        ];
  return unusableSocket === undefined
    ? `${cause}, and forwarding does not reach the node\n` +
        `${remedy}, or check that Skein runs and ${ALLOW_FORWARDING}.`
    : `this user has no access to a socket at ${unusableSocket}, and ${cause}\n` +
        `${remedy}, connect as the user who installed Skein, or give the socket's path.`;
}
