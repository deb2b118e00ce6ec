/** Starts a builder process, serves its requests, and waits for it to exit. */
import { mkdirSync } from "node:fs";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { fail, ok } from "@skein/common/result";
import { pickProxyVariables } from "@skein/common/system/outbound/proxy";
import {
  explainMemoryKill,
  KILLED_EXIT_CODE,
  startBackground,
} from "@skein/common/system/process/background";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { buildUnshareCommand } from "@skein/common/system/process/id-map";
import type { BuildNamespaces } from "./build-network.ts";
import type { BuilderJob, BuilderWorkerApi, MessageFromBuilder } from "./protocol.ts";

export interface BuilderClient extends Partial<BuilderWorkerApi> {
  readonly context?: Readable;
  /** Absent if the build has no network of its own. */
  readonly namespaces?: BuildNamespaces | undefined;
  /** A container is paused meanwhile. */
  readonly isUrgent?: boolean;
  /** Aborting kills the builder, and the abort reason is thrown. */
  readonly signal: AbortSignal;
  /** Consumes the builder's stdout. The builder waits for it, so a slow client slows it down. */
  read(output: Readable): Promise<void>;
}

/** Only the user namespace that owns a network lets an ordinary user enter that network. */
function buildStartCommand(args: readonly string[], user: string | undefined): [string, string[]] {
  const unshare = findHostTool("unshare") || "unshare";
  if (user === undefined) return buildUnshareCommand(unshare, args);
  return [findHostTool("nsenter"), ["--preserve-credentials", `--user=${user}`, unshare, ...args]];
}

function start(program: URL, { isUrgent, namespaces }: Partial<BuilderClient> = {}) {
  const own = ["--mount", "--pid", "--kill-child", "--mount-proc"];
  const args = [...own, process.execPath, fileURLToPath(program)];
  return startBackground(buildStartCommand(args, namespaces?.user), {
    isUrgent,
    cwd: "/",
    stdio: ["pipe", "pipe", "pipe", "ipc", ...(namespaces ? [namespaces.network] : [])],
    env: {
      PATH: `${process.env["PATH"] ?? "/usr/local/bin"}:/usr/bin:/usr/sbin:/bin`,
      NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"],
      LC_ALL: "C.UTF-8",
      ...pickProxyVariables(process.env),
    },
  });
}

/** `T` is the result type of the job. */
export async function runBuilderProcess<T>(
  program: URL,
  job: BuilderJob,
  client?: BuilderClient,
): Promise<T> {
  client?.signal.throwIfAborted();
  mkdirSync(job.directory, { recursive: true, mode: 0o700 });
  const child = start(program, client);
  const send = (message: object) => child.send(message, () => undefined);
  const respond = (work: Promise<unknown> | undefined) =>
    void work?.then(ok, (error: Error) => fail(error.message)).then(send);
  let stderr = "";
  const capture = (text: unknown): void => {
    stderr = `${stderr}${text}`.slice(0, 1000);
  };
  const ended = new Promise<MessageFromBuilder | undefined>((resolve) => {
    let last: MessageFromBuilder | undefined;
    child.on("message", (message: MessageFromBuilder) => {
      last = message;
      if (message.kind === "base") respond(client?.base?.(message.name, message.platform));
      if (message.kind === "unpack") respond(client?.unpack?.(message.digest));
    });
    child.on("close", () => resolve(last));
  });
  child.on("error", capture).stderr.on("data", capture);
  client?.signal.addEventListener("abort", () => child.kill("SIGKILL"));
  send(job);
  // Ignore a broken pipe: a builder that stops reading reports its own error.
  client?.context?.pipe(child.stdin.on("error", () => undefined));
  await (client?.read(child.stdout) ?? child.stdout.resume());
  const last = await ended;
  client?.signal.throwIfAborted();
  if (last?.kind === "done") return last.value as T;
  const killed = explainMemoryKill(child);
  if (last?.kind === "failed") {
    const cause = killed && last.exitCode === KILLED_EXIT_CODE ? `: ${killed}` : "";
    throw new BuildError(last.message + cause, last.exitCode);
  }
  if (
    /Operation not permitted|Permission denied|ENOENT|unshare: not found|unshare failed/.test(
      stderr,
    )
  ) {
    throw new BuildError(`a build needs root or user namespaces: ${stderr.trim()}`);
  }
  const cause = /Error.*/.exec(stderr)?.[0] ?? killed ?? "it was killed";
  throw new BuildError(
    `the builder exited unexpectedly (${cause})\nBuild again: finished steps are cached.`,
  );
}
