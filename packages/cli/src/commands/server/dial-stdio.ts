/** `skein system dial-stdio`: the server's side of `ssh://`, for Skein's CLI and for Docker's. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { homedir, userInfo } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { SYSTEM_API_SOCKET } from "@skein/common/system/install/docker-socket";
import { parseApiHost } from "../../api/host.ts";
import {
  RELAY_ERROR_PREFIX,
  RELAY_GREETING,
  RELAY_PREFACE,
  Relay,
  readUntil,
} from "../../api/relay.ts";
import { findInstallation, isSystemWideInstall } from "../../server/paths.ts";
import { CommandError, type GlobalFlags } from "../shared/target.ts";

export async function dialStdio({ host }: GlobalFlags): Promise<void> {
  const refuse = (reason: string): Error => new CommandError(RELAY_ERROR_PREFIX + reason);
  const given = host === undefined ? undefined : parseApiHost(host, "--host");
  const path = given?.ok && given.value.kind === "socket" ? given.value.path : undefined;
  if (given !== undefined && path === undefined) throw refuse("--host must be a socket's path");
  const own = path ?? findInstallation().settings()?.socket;
  const home = join(homedir(), ".local/state/skein-node/skein.sock");
  const sockets = path === undefined ? [SYSTEM_API_SOCKET, own ?? home] : [path];
  const errors = await Promise.all(sockets.map(tryConnect));
  const socket = sockets[errors.indexOf(undefined)];
  if (socket !== undefined) return serve(socket);
  // A user whose own node is stopped must not get root's instead.
  const at = own === undefined ? 0 : sockets.length - 1;
  const [expected = "", code] = [sockets[at], errors[at]];
  if (code !== "EACCES" || isSystemWideInstall()) throw refuse(explainFailure(expected, code));
  const command = [process.argv[1] ?? "", "system", "dial-stdio"];
  if (path !== undefined) command.push("--host", path);
  const error = await runWithSudo(command);
  if (error === undefined) return;
  if (error.includes(RELAY_ERROR_PREFIX)) throw new CommandError(error);
  throw refuse(explainDenial(expected, command, error));
}

/** Resolves with the code of the error, if any. */
function tryConnect(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect(path, () => resolve(void socket.destroy()));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

/** Skein's CLI starts with the preface. Any other client gets one plain connection. */
async function serve(path: string): Promise<never> {
  const findEnd = (start: string): number | undefined => {
    if (start.startsWith(RELAY_PREFACE)) return RELAY_PREFACE.length;
    return RELAY_PREFACE.startsWith(start) ? undefined : 0;
  };
  const { stdin, stdout } = process;
  if ((await readUntil(stdin, findEnd, RELAY_PREFACE.length)) === RELAY_PREFACE) {
    stdout.write(`\n${RELAY_GREETING}`);
    await new Relay(stdin, stdout, () => connect({ path, allowHalfOpen: true })).closed;
  } else {
    const socket = stdin.pipe(connect(path)).on("error", () => undefined);
    socket.pipe(stdout, { end: false });
    await new Promise((resolve) => socket.once("close", () => stdout.write("", resolve)));
  }
  // The client may keep the input open.
  process.exit(0);
}

/** Returns the messages of a failure. With `-n`, sudo fails where it would ask for a password. */
async function runWithSudo(command: readonly string[]): Promise<string | undefined> {
  const child = spawn("sudo", ["-n", "--", ...command], { stdio: ["inherit", "inherit", "pipe"] });
  try {
    const [messages, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
    return code === 0 ? undefined : messages.trim() || `sudo exited with ${code}`;
  } catch {
    return "sudo is not installed";
  }
}

function explainFailure(socket: string, code: string | undefined): string {
  if (code === "ECONNREFUSED") return `Skein is not running (${socket})\nStart the node.`;
  if (code !== "ENOENT") return `failed to connect to ${socket}: ${code}`;
  return (
    `Skein is not running: there is no socket at ${socket}\n` +
    "Start the node, or add the socket's path to the address."
  );
}

function explainDenial(socket: string, command: readonly string[], sudoError: string): string {
  const { username } = userInfo();
  const allowed = command.map((word) => word.replace(/[\s\\,:=#*?[\]]/g, "\\$&")).join(" ");
  return (
    `${username} has no access to ${socket} (${sudoError.split("\n").at(-1)})\n` +
    `On the server, add ${username} to a group and run: skein install -- --api-group GROUP\n` +
    `Or add to sudoers: ${username} ALL=(root) NOPASSWD: ${allowed}`
  );
}
