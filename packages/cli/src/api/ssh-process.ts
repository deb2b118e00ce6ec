/** Runs `ssh` so that its messages are shown and it ends with this process. */
import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import { RELAY_ERROR_PREFIX } from "./relay.ts";

/** Only the end of ssh's output is kept. It may start with a long banner. */
export const SSH_OUTPUT_CHARACTERS_MAX = 2000;
/** After ssh has exited, a ProxyCommand or a ControlMaster may still hold its pipes. */
const LAST_OUTPUT_MS = 1000;
/** The exit status of ssh's own failures. Any other is the remote command's. */
const SSH_FAILED = 255;

export interface SshExit {
  readonly reason: string;
  /** The login worked, but the server ran something else than the relay, such as nologin. */
  readonly ranOtherCommand: boolean;
}

export class SshProcess {
  readonly child: ChildProcessWithoutNullStreams;
  readonly exited: Promise<SshExit>;
  #output = "";

  /** ssh asks its questions on the terminal itself. With `isShown`, its messages go to stderr. */
  constructor(args: readonly string[], isShown: boolean) {
    const child = spawn("ssh", args);
    this.child = child;
    child.stdin.on("error", () => undefined);
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      const before = this.#output.slice(-SSH_OUTPUT_CHARACTERS_MAX);
      this.#output = before + text;
      // The relay's error becomes the command's, so it is not shown twice.
      const [shown = ""] = this.#output.split(RELAY_ERROR_PREFIX);
      if (isShown) process.stderr.write(shown.slice(before.length));
    });
    this.exited = new Promise((resolve) => {
      let timer: NodeJS.Timeout | undefined;
      const finish = (): void => {
        clearTimeout(timer);
        resolve(this.#describeExit());
      };
      child.on("error", (error) => {
        const reason = `failed to run ssh: ${errorMessage(error)}\nInstall the OpenSSH client.`;
        resolve({ reason, ranOtherCommand: false });
      });
      child.on("close", finish).on("exit", () => {
        timer = setTimeout(finish, LAST_OUTPUT_MS);
      });
    });
  }

  #describeExit(): SshExit {
    const { exitCode, signalCode } = this.child;
    const output = this.#output.trim();
    const relayError = output.split(RELAY_ERROR_PREFIX)[1];
    if (relayError !== undefined) return { reason: relayError, ranOtherCommand: false };
    return {
      reason: output.split("\n").at(-1)?.trim() || `ssh exited with ${exitCode ?? signalCode}`,
      ranOtherCommand: exitCode !== null && exitCode !== SSH_FAILED,
    };
  }
}

/** Lets this process exit while the child runs. */
export function detachChild(child: ChildProcess): void {
  child.unref();
  // The cast is safe: the pipes of a child are sockets.
  for (const pipe of child.stdio) (pipe as Socket | null)?.unref();
}

const CLEAN_UP = 'while read -r line; do pids=$line; done; kill $pids; rm -rf "$0"';

/** A private directory for sockets. A separate process cleans up, as a signal may end this one. */
export class SocketDirectory {
  readonly #path = mkdtempSync(join(tmpdir(), "skein-ssh-"));
  readonly #pids = new Set<number | undefined>();
  readonly #cleaner = spawn("/bin/sh", ["-c", CLEAN_UP, this.#path], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  #count = 0;

  constructor() {
    this.#cleaner.on("error", () => undefined).stdin.on("error", () => undefined);
    detachChild(this.#cleaner);
  }

  createPath(): string {
    this.#count += 1;
    return join(this.#path, `${this.#count}.sock`);
  }

  /** For an ssh that does not end when its input is closed. */
  killAtExit(child: ChildProcess): void {
    const send = (): void => void this.#cleaner.stdin.write(`${[...this.#pids].join(" ")}\n`);
    this.#pids.add(child.pid);
    send();
    child.once("exit", () => this.#pids.delete(child.pid) && send());
  }
}
