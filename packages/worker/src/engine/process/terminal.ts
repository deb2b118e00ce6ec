/**
 * Gives a task a terminal, or a standard input that stays open. Node.js cannot open
 * pseudo-terminals, so `script` opens one and copies between it and the task's files.
 * `script` must not get the signals meant for the program (process-tree.ts), or it would stop
 * the program itself.
 */

import { execFile, spawnSync } from "node:child_process";
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import { findHostTool } from "@skein/common/system/process/host-tool";
import type { FileOwner } from "../mounts/secrets.ts";
import type { PreparedTask } from "../prepared-task.ts";
import { shellQuote } from "../shell-quote.ts";
import { preserveEnvThroughShell } from "./preserve-env.ts";

const IS_MAC = process.platform === "darwin";
/**
 * Apple's `script` refuses a socket or a named pipe as its input, and the pipes of Node.js are
 * sockets. So `cat` passes the input on through a plain pipe.
 */
const MAC_SCRIPT =
  'exec 7<&0; exec /usr/bin/script -q /dev/null /bin/sh -c "$1" ' +
  "< <(exec /bin/cat <&7 2>/dev/null 3>&-) 7<&-";

/** Why terminals are unavailable. Undefined if they are available, null until probed. */
let unsupported: string | undefined | null = null;

export function checkTerminalSupport(): string | undefined {
  if (IS_MAC) return undefined;
  if (unsupported !== null) return unsupported;
  const probe = spawnSync("script", ["-E", "always", "--version"], { encoding: "utf8" });
  // `script` before 2.35 refuses -E. That of busybox does not return the program's exit code.
  const isUsable = probe.status === 0 && probe.stdout.includes("util-linux");
  const hasStty = spawnSync("stty", ["--version"]).status === 0;
  unsupported =
    isUsable && hasStty
      ? undefined
      : "a terminal needs script (util-linux 2.35 or newer) and stty on this node; " +
        "install them, or run without -t";
  return unsupported;
}

/** The command that runs a line of shell in a new terminal. It needs SHELL=/bin/sh. */
export function buildTerminalCommand(line: string): readonly [string, ...string[]] {
  // Without --norc, bash reads ~/.bashrc if its input is a socket.
  if (IS_MAC) return ["/bin/bash", "--norc", "-c", MAC_SCRIPT, "script", line];
  return ["script", "-q", "-e", "-f", "-E", "always", "-c", line, "/dev/null"];
}

/** Sets no terminal size: a client sends one once the program runs. */
export function wrapInTerminal(prepared: PreparedTask): PreparedTask {
  const { spec, program } = prepared;
  const shell = spec.env["SHELL"];
  const restored = shell === undefined ? "unset SHELL" : `SHELL=${shellQuote(shell)}; export SHELL`;
  const preserved = preserveEnvThroughShell(spec.env);
  const command = [...preserved.prefix, program.program, ...spec.argv.slice(1)];
  const line = `${restored}; exec ${command.map(shellQuote).join(" ")}`;
  const argv = buildTerminalCommand(line);
  // `script` runs the line with the shell in $SHELL.
  const env = { ...preserved.env, SHELL: "/bin/sh" };
  return {
    ...prepared,
    program: { ...program, program: IS_MAC ? argv[0] : findHostTool(argv[0]) },
    spec: { ...spec, argv, env },
  };
}

/** Creates the named pipe `stdin`, replacing an existing one. */
export async function createStdinPipe(
  directory: string,
  owner: FileOwner | undefined,
): Promise<Result<string, string>> {
  const path = join(directory, "stdin");
  await fs.mkdir(directory, { recursive: true, mode: 0o700 });
  await fs.rm(path, { force: true });
  const failed = await new Promise<string | undefined>((resolve) => {
    execFile("mkfifo", ["-m", "600", path], (error) => resolve(error?.message));
  });
  if (failed !== undefined) return fail(`standard input: ${failed}`);
  if (owner !== undefined) await fs.chown(path, owner.uid, owner.gid);
  return ok(path);
}
