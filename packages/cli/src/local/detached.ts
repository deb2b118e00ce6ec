/** `skein up --detach` starts a background launcher and relays its messages until it is ready. */
import { spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, decodeWith, flag, text } from "@skein/common/schema";
import * as v from "valibot";
import { type ClusterFile, readClusterFile } from "./cluster-file.ts";
import { type Shortfall, shortfallSchema } from "./nodes-ready.ts";
import { makePrivateDirectory } from "./paths.ts";
import { buildSelfArguments } from "./self-command.ts";
import { checkUnrelatedFiles, describeStateDirectoryError } from "./state-directory.ts";

/** This environment variable tells a process that it is the background launcher. */
const LAUNCHER_VARIABLE = "SKEIN_LAUNCHER";

const messageSchema = v.variant("kind", [
  v.object({ kind: v.literal("progress"), ready: count, all: count }),
  v.object({ kind: v.literal("remark"), line: text }),
  v.object({ kind: v.literal("ready"), attached: flag, shortfall: shortfallSchema }),
  v.object({ kind: v.literal("failed"), reason: text }),
]);
export type LauncherMessage = Decoded<typeof messageSchema>;

export function isBackgroundLauncher(): boolean {
  return process.env[LAUNCHER_VARIABLE] === "1";
}

/** Sends a message from the background launcher to the command that started it. */
export function sendToParent(message: LauncherMessage): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}

export interface DetachedClusterOptions {
  readonly stateDir: string;
  /** The original arguments. The background launcher runs the same command again. */
  readonly args: readonly string[];
  readonly onMessage: (message: LauncherMessage) => void;
}

export interface DetachedCluster {
  readonly file: ClusterFile;
  readonly attached: boolean;
  readonly shortfall: Shortfall;
}

/** Resolves when the start has ended. Ctrl-C before that stops whatever was started. */
export async function startDetachedCluster(
  options: DetachedClusterOptions,
): Promise<Result<DetachedCluster, string>> {
  const { stateDir, args, onMessage } = options;
  const problem = checkUnrelatedFiles(stateDir);
  if (problem !== undefined) return fail(problem);
  let log: number;
  try {
    makePrivateDirectory(stateDir);
    log = openSync(join(stateDir, "launcher.log"), "a", 0o600);
  } catch (error) {
    return fail(describeStateDirectoryError(stateDir, error));
  }
  const child = spawn(process.execPath, buildSelfArguments(args), {
    detached: true,
    stdio: ["ignore", log, log, "ipc"],
    env: { ...process.env, [LAUNCHER_VARIABLE]: "1" },
  });
  closeSync(log);
  const cancel = (): void => void child.kill("SIGTERM");
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, cancel);
  const result = await new Promise<Result<DetachedCluster, string>>((resolve) => {
    child.on("message", (raw) => {
      const message = decodeWith(messageSchema, raw);
      if (!message.ok) return;
      onMessage(message.value);
      if (message.value.kind === "failed") resolve(fail(message.value.reason));
      if (message.value.kind === "ready") resolve(withFile(stateDir, message.value));
    });
    const see = `see ${join(stateDir, "launcher.log")}`;
    child.on("exit", (code, name) =>
      resolve(fail(`the launcher exited (${name ?? `exit ${code}`}); ${see}`)),
    );
    child.on("error", (error) => resolve(fail(error.message)));
  });
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.off(name, cancel);
  if (child.connected) child.disconnect();
  child.unref();
  return result;
}

function withFile(
  stateDir: string,
  ready: Omit<DetachedCluster, "file">,
): Result<DetachedCluster, string> {
  const file = readClusterFile(stateDir);
  const { attached, shortfall } = ready;
  return file.ok
    ? ok({ file: file.value, attached, shortfall })
    : fail(`the launcher reported ready, but ${file.error.message}`);
}
