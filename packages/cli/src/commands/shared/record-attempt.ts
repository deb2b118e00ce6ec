/**
 * Records the attempt of this process's command. The record starts as "not accepted", and the
 * command adds what it learns. The `note…` functions do nothing unless `recordAttempt` runs.
 */
import { randomUUID } from "node:crypto";
import { type Command, CommanderError } from "commander";
import type { ApiClient } from "../../api/client.ts";
import { textAt } from "../../api/json-path.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import type { Attempt } from "../../attempts/attempt.ts";
import {
  listAttemptDirectories,
  removeOldAttempts,
  writeAttempts,
} from "../../attempts/attempt-files.ts";
import { OPTIONAL_REQUEST_MS } from "../../limits.ts";
import { readUserEnvironment } from "../../local/paths.ts";
import { findOption } from "./command.ts";
import { type GlobalFlags, isApiOnThisMachine, printNotice, tryConnectApi } from "./target.ts";

/** A killed command cannot record its end, so its record must not expire during a long build. */
const REFRESH_MS = 10 * 60 * 1000;

const OPTIONAL = { once: true, timeoutMs: OPTIONAL_REQUEST_MS } as const;

interface CommandLine {
  readonly command: Command;
  readonly kind: Attempt["kind"];
  readonly args: readonly string[];
}

interface Flags extends GlobalFlags {
  readonly name?: string;
  readonly plan?: boolean;
  readonly rollback?: boolean;
}

let current: Recorder | undefined;

/** `run` parses the command line and runs the command. */
export async function recordAttempt(line: CommandLine, run: () => Promise<void>): Promise<void> {
  const { command, kind, args } = line;
  let flags: Flags | undefined;
  command.hook("preAction", () => {
    // `skein run DIRECTORY` parses a second line.
    if (flags !== undefined) return;
    flags = command.optsWithGlobals<Flags>();
    if (!flags.plan && !flags.rollback) current = new Recorder(kind, listNames(line, flags));
  });

  try {
    await run();
  } catch (error) {
    const isHelp = error instanceof CommanderError && error.exitCode === 0;
    const deploysNothing = ["--plan", "--rollback"].some(
      (flag) => args.includes(flag) && findOption(command, flag) !== undefined,
    );
    // In an invalid command line, any word may be the name or the cluster.
    if (flags === undefined && !isHelp && !deploysNothing)
      current = new Recorder(kind, mayUpdate(line) ? [undefined] : []);
    await current?.fail(flags);
    throw error;
  }
}

/** Replaces an unknown name. */
export function noteName(name: string): void {
  current?.setName(name);
}

export async function noteCluster(api: ApiClient): Promise<void> {
  await current?.setCluster(api);
}

export function noteAccepted(name: string, result: "changed" | "unchanged" = "changed"): void {
  current?.accept(name, result);
}

/** The ID is the same through every address and context. */
export async function fetchClusterId(api: ApiClient): Promise<string | undefined> {
  const info = await api.call({ method: "GET", path: "/info", ...OPTIONAL });
  return (info.ok && textAt(info.value, "Swarm", "Cluster", "ID")) || undefined;
}

/** A plain `run` fails if the service exists. `--update` may also follow the directory. */
function mayUpdate({ command, args }: CommandLine): boolean {
  return command.name() !== "run" || args.includes("--update");
}

/** Undefined stands for a name that is not known yet. `scale` has its names as NAME=N. */
function listNames(line: CommandLine, flags: Flags): readonly (string | undefined)[] {
  if (!mayUpdate(line)) return [];
  if (line.command.name() === "run") return [flags.name];
  const words: readonly (string | undefined)[] = [line.command.processedArgs[0]].flat();
  return words.map((word) => word?.replace(/=.*/, "") || undefined);
}

class Recorder {
  readonly #id = randomUUID();
  readonly #directories = listAttemptDirectories(readUserEnvironment());
  readonly #kind: Attempt["kind"];
  readonly #results = new Map<string | undefined, Pick<Attempt, "result" | "at">>();
  #api: ApiClient | undefined;
  #clusterId: string | undefined;
  #isStored = true;

  constructor(kind: Attempt["kind"], names: readonly (string | undefined)[]) {
    this.#kind = kind;
    removeOldAttempts(this.#directories, Date.now());
    for (const name of names) this.#set(name, "unaccepted");
    this.#write();
    setInterval(() => this.#refresh(), REFRESH_MS).unref();
    // The script's rollback follows the end, and another command may have been accepted meanwhile.
    process.once("exit", () => this.#refresh());
  }

  setName(name: string): void {
    if (!this.#results.delete(undefined)) return;
    this.#set(name, "unaccepted");
    this.#write();
  }

  async setCluster(api: ApiClient): Promise<void> {
    if (this.#clusterId !== undefined) return;
    this.#api = api;
    this.#clusterId = await fetchClusterId(api);
    this.#write();
  }

  accept(name: string, result: Attempt["result"]): void {
    this.#results.delete(undefined);
    this.#set(name, result);
    this.#write();
  }

  /** `flags` is undefined if the command line was invalid. */
  async fail(flags: GlobalFlags | undefined): Promise<void> {
    if (this.#results.size === 0) return;
    if (this.#api === undefined && flags !== undefined && isApiOnThisMachine(flags)) {
      const api = await tryConnectApi(flags);
      if (api.ok) await this.setCluster(api.value);
    }

    for (const [name, { result }] of this.#results) {
      if (result === "unchanged") this.#set(name, "unaccepted");
      if (result === "changed" && (await this.#wasRolledBack(name))) this.#set(name, "undone");
    }
    this.#write();

    const isFruitless = [...this.#results.values()].some(({ result }) => result !== "changed");
    if (isFruitless && !this.#isStored) {
      printNotice(
        "Warning: a rollback after this command would undo an earlier change. " +
          "To have Skein stop it, set XDG_STATE_HOME to a writable directory.",
      );
    }
  }

  /** A stack never goes back twice. A service's second rollback returns to the failed version. */
  async #wasRolledBack(id: string | undefined): Promise<boolean> {
    if (this.#kind === "stack" || this.#api === undefined || id === undefined) return false;
    const service = await tryCallRoute(this.#api, "GET /services/{id}", { id, ...OPTIONAL });
    return service.ok && service.value.UpdateStatus?.State.startsWith("rollback_") === true;
  }

  #refresh(): void {
    const waiting = [...this.#results].filter(([, { result }]) => result === "unaccepted");
    for (const [name] of waiting) this.#set(name, "unaccepted");
    if (waiting.length > 0) this.#write();
  }

  #set(name: string | undefined, result: Attempt["result"]): void {
    this.#results.set(name, { result, at: Date.now() });
  }

  #write(): void {
    const shared = { kind: this.#kind, clusterId: this.#clusterId };
    const attempts = [...this.#results].map(([name, state]) => ({ name, ...shared, ...state }));
    if (attempts.length > 0) this.#isStored = writeAttempts(this.#directories, this.#id, attempts);
  }
}
