/**
 * A pseudo-terminal without a native addon. `script` opens one and copies between
 * it and our pipes. The terminal's name comes back on descriptor 3. `stty` on that name sets the
 * size, and the kernel then sends the program SIGWINCH.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { readlinkSync } from "node:fs";
import { fail, ok, type Result } from "@skein/common/result";
import { HAS_PROCFS, readPsTerminal } from "@skein/common/system/process/ps";
import { buildSpawnCommand } from "../../engine/process/launch.ts";
import { preserveEnvThroughShell } from "../../engine/process/preserve-env.ts";
import { buildTerminalCommand } from "../../engine/process/terminal.ts";
import { shellQuote } from "../../engine/shell-quote.ts";
import type { ExecProgram, TerminalSize } from "./spec.ts";

/** Bytes read of a terminal's name, which is far shorter ("/dev/pts/5"). */
const TERMINAL_NAME_BYTES_MAX = 256;

export interface ExecTerminal {
  readonly child: ChildProcess;
  resize(size: TerminalSize): Promise<Result<void, string>>;
}

export function openTerminal(requested: ExecProgram, size: TerminalSize | undefined): ExecTerminal {
  const program = requested.entrance?.container === undefined ? requested : fromOutside(requested);
  const { entrance } = program;
  const { env, prefix } = preserveEnvThroughShell(program.env);
  const line = commandLine(program, prefix, size);
  const [script, ...args] = buildTerminalCommand(line);
  // `script` runs the line with $SHELL. The line then restores the task's own value.
  const launch = { ...program, program: script, args, env: { ...env, SHELL: "/bin/sh" } };
  const command = buildSpawnCommand(launch, entrance);
  const child = spawn(command.file, command.args, {
    ...command.options,
    detached: true,
    stdio: ["pipe", "pipe", "pipe", "pipe"],
  });
  const name = terminalName(child);
  return { child, resize: async (wanted) => setSize(await name, wanted, program) };
}

/** An image may lack `script`, so run the node's. `crun` opens a second terminal inside. */
function fromOutside(program: ExecProgram): ExecProgram {
  const { file, args, options } = buildSpawnCommand(
    { ...program, terminal: true },
    program.entrance,
  );
  const { env, cwd: directory } = options;
  return { program: file, args, env, directory, user: undefined, entrance: undefined };
}

function commandLine(
  { env, program, args }: ExecProgram,
  before: readonly string[],
  size: TerminalSize | undefined,
): string {
  const shell = env["SHELL"];
  const command = [...before, program, ...args].map(shellQuote).join(" ");
  return [
    "tty >&3; exec 3>&-",
    ...(size === undefined ? [] : [`stty rows ${size.rows} cols ${size.columns} 2>/dev/null`]),
    shell === undefined ? "unset SHELL" : `SHELL=${shellQuote(shell)}; export SHELL`,
    `exec ${command}`,
  ].join("; ");
}

/** The terminal's name, such as "/dev/pts/5". Undefined if the program ended before telling it. */
function terminalName(child: ChildProcess): Promise<string | undefined> {
  // A spawn that found no free descriptor has no `stdio`.
  const pipe = child.pid === undefined ? undefined : child.stdio[3];
  return new Promise((resolve) => {
    let text = "";
    pipe?.on("data", (chunk: Buffer) => {
      text = (text + chunk.toString()).slice(0, TERMINAL_NAME_BYTES_MAX);
      const name = /^(\/dev\/[\w/]+)\n/.exec(text)?.[1];
      if (name !== undefined) resolve(name);
    });
    pipe?.on("close", () => resolve(undefined));
    child.on("error", () => resolve(undefined));
  });
}

/**
 * Resizes the terminal of the first of these processes that has one. Resolves with an error, or
 * with undefined on success.
 */
export async function resizeProcessTerminal(
  pids: readonly number[],
  size: TerminalSize,
): Promise<string | undefined> {
  const names = pids.flatMap((pid) => {
    try {
      return HAS_PROCFS ? readlinkSync(`/proc/${pid}/fd/0`) : `/dev/${readPsTerminal(pid)}`;
    } catch {
      return []; // The process ended, or we may not inspect it.
    }
  });
  const name = names.find((found) => /^\/dev\/(pts\/|ttys)/.test(found));
  const done = await setSize(name, size, { user: undefined });
  return done.ok ? undefined : done.error;
}

function setSize(
  name: string | undefined,
  { rows, columns }: TerminalSize,
  { user }: Pick<ExecProgram, "user">,
): Promise<Result<void, string>> {
  if (name === undefined) return Promise.resolve(fail("the program has ended"));
  // By its path, because many Macs have GNU's version first on PATH.
  const [stty, device] = process.platform === "darwin" ? ["/bin/stty", "-f"] : ["stty", "-F"];
  const args = [device, name, "rows", `${rows}`, "cols", `${columns}`];
  const owner = user === undefined ? {} : { uid: user.uid, gid: user.gid };
  return new Promise((resolve) => {
    execFile(stty, args, owner, (error, _out, err) => {
      resolve(error === null ? ok(undefined) : fail(err.trim() || error.message));
    });
  });
}
