/**
 * The guard of a pause is a shell in a session of its own, which starts in a few milliseconds. It
 * freezes the groups itself, so nothing is frozen without it. It thaws them when the agent dies.
 * Its child does so at the limit, which covers an agent that is stopped or stalled.
 *
 * It repeats the request until every thread is frozen, because cgroup v1 can miss a process that
 * forks.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { raiseGuardPriority } from "../../engine/guard/guards.ts";
import { FREEZER_CONTROLS, type FreezerGroup } from "../../engine/limits/freezer.ts";
import { shellQuote } from "../../engine/shell-quote.ts";

/** The guard's name in `ps`. */
export const PAUSE_GUARD_NAME = "skein-pause-guard";

export class PauseGuard {
  /** Resolves when the guard waits for `freeze`, or has ended. */
  readonly ready: Promise<unknown>;
  /** Resolves with the guard's error output, when it and its child have ended. */
  readonly ended: Promise<string>;
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  #hasEnded = false;

  constructor(groups: readonly FreezerGroup[], limitMs: number) {
    const child = spawn("/bin/sh", ["-c", buildScript(groups, limitMs), PAUSE_GUARD_NAME], {
      cwd: "/",
      env: {},
      detached: true,
    });
    this.#child = child;
    this.ended = new Promise((resolve) => {
      let output = "";
      const end = (text: string): void => {
        this.#hasEnded = true;
        resolve(text);
      };
      child.on("error", (error) => end(error.message)).on("close", () => end(output.trim()));
      // Without descriptors, a failed spawn has no streams.
      child.stdin?.on("error", () => undefined);
      child.stderr?.on("data", (chunk: Buffer) => {
        output ||= chunk.toString();
      });
    });
    if (child.pid !== undefined) raiseGuardPriority(child.pid);
    this.ready = this.#nextLine();
  }

  /** Resolves when the guard has requested the freeze, or has ended. The first starts the limit. */
  freeze(): Promise<unknown> {
    this.#child.stdin?.write("\n");
    return this.#nextLine();
  }

  /** Ends the guard without a thaw. */
  kill(): void {
    const { pid } = this.#child;
    if (pid !== undefined && !this.#hasEnded) killProcessGroup(pid, "SIGKILL");
  }

  #nextLine(): Promise<unknown> {
    const line = new Promise((resolve) => this.#child.stdout?.once("data", resolve));
    return Promise.race([line, this.ended]);
  }
}

function buildScript(groups: readonly FreezerGroup[], limitMs: number): string {
  const write = (what: "freeze" | "thaw"): readonly string[] =>
    groups.map(({ version, directory }) => {
      const control = FREEZER_CONTROLS[version];
      return `echo ${control[what]} >${shellQuote(join(directory, control.file))}`;
    });
  return [
    // An error message must not end the shell if the agent has died.
    "trap '' PIPE",
    `freeze() { ${write("freeze").join(" && ")} && echo; }`,
    `thaw() { ${write("thaw").join("; ")}; }`,
    "echo ready && read -r _ || exit",
    "trap 'thaw; kill -KILL 0' EXIT HUP INT TERM",
    "freeze || exit",
    // SIGTERM makes the shell thaw once more, because it may just be freezing again.
    `{ ${shellQuote(findHostTool("sleep") || "sleep")} ${limitMs / 1000}; thaw; kill -TERM 0; } &`,
    "while read -r _; do freeze || exit; done",
  ].join("\n");
}
