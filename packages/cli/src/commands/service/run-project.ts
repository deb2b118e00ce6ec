/** `skein run DIRECTORY` prints the full command that it stands for, and then runs that command. */
import { existsSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { validateStackName } from "@skein/common/model/stack";
import type { Command } from "commander";
import { shellQuote } from "../../output/text.ts";
import { DEFAULT_COMPOSE_FILES } from "../../stack/load.ts";
import { derivePathName } from "../../stack/project-paths/decide.ts";
import { readTextFile } from "../../stack/read-text.ts";
import { deriveNameFromDirectory } from "../image/push-bundle.ts";
import { CommandError, findLocalCluster, orFail, printNotice } from "../shared/target.ts";
import type { ServiceCommandFlags } from "./finish.ts";
import type { TentativePort } from "./port-search.ts";
import { planPort } from "./project-port.ts";
import { readProject, STATIC_SERVER_PATH } from "./read-project.ts";
import { formatRunOptions, parseRunLine, type RunLine } from "./run-line.ts";
import { formatSelfCommand } from "./self-command.ts";
import { isProgramHere } from "./workdir.ts";
import { planWritableCopy, type WritableFlags } from "./writable.ts";

export interface RunFlags extends ServiceCommandFlags, WritableFlags {
  readonly build?: string;
  readonly buildArg?: readonly string[];
  readonly update?: boolean;
  readonly watchIgnore?: readonly string[];
  readonly replicas?: number;
  readonly entrypoint?: unknown;
  readonly mode?: string;
}

/** A name without a slash may be a program, also one that only a remote cluster's nodes have. */
export function namesProject({ command: [word = ""], isSeparated }: RunLine, flags: RunFlags) {
  if (flags.build ?? flags.bundle ?? flags.entrypoint) return false;
  if (word === "" || !existsSync(`${word}/`) || isProgramHere(word, flags.workdir ?? "."))
    return false;
  return /^\.\.?$|\//.test(word) || (!isSeparated && findLocalCluster(flags) !== undefined);
}

/** `rerun` takes the words after `skein`. */
export async function runProject(
  parser: Command,
  { options, command: [directory = "", ...rest], isLogged }: RunLine,
  rerun: (words: readonly string[], port?: TentativePort) => Promise<void>,
): Promise<void> {
  const { operands, unknown } = parser.parseOptions(rest);
  const flags = parser.optsWithGlobals<RunFlags>();
  const given = [...options, ...rest];
  // Without the directory, the parser reports an unknown option, or takes the user's own source.
  if (unknown.length > 0 || (flags.build ?? flags.bundle)) return rerun(given);
  const line = parseRunLine(given, operands, isLogged);
  const plan = planProjectRun(directory, line, flags, findLocalCluster(flags) !== undefined);
  printNotice(plan.notice);
  const words = plan.words.map((word) =>
    word === STATIC_SERVER_PATH ? readFileSync(word, "utf8") : word,
  );
  return rerun(words, plan.tentativePort).catch((error: unknown) => {
    throw error instanceof CommandError ? new CommandError(error.message + plan.fallback) : error;
  });
}

/** Throws the command to try if the directory is not one service. `fallback` ends an error. */
export function planProjectRun(
  directory: string,
  line: RunLine,
  flags: RunFlags,
  isLocal: boolean,
) {
  const has = (name: string): boolean => existsSync(join(directory, name));
  const { kind, command, args, port, isStack } = readProject(directory, has, line.command, isLocal);
  const folder = basename(resolve(directory));
  // Directories without a Latin letter in their names must not share one service.
  const name = deriveNameFromDirectory(directory, derivePathName("", folder));
  const reach = planPort(line, flags, { port, kind, isLocal });
  const added = [...(flags.name === undefined ? ["--name", name] : []), ...reach.options];

  const format = (words: readonly string[]): string =>
    `skein ${formatRunOptions(line)} ${words.map(quoteWord).join(" ")}`;
  const isImage = kind === "dockerfile" || kind === "node";
  const mayWrite = kind !== "dockerfile" && kind !== "static";
  const copy = mayWrite ? planWritableCopy(directory, flags, kind === "vite") : undefined;
  let notes = reach.note + (copy && !isImage ? copy.note : "");
  const bundled = [...added, ...(copy?.options ?? []), "--bundle", directory, "--", ...command];
  const built = [...added, "--build", directory, ...(args.length > 0 ? ["--", ...args] : [])];
  const words = isImage ? built : bundled;

  const compose = line.command.length === 0 && DEFAULT_COMPOSE_FILES.find(has);
  const cd = directory === "." ? "" : `cd ${shellQuote(directory)} && `;
  if (compose || isStack) {
    const convert = compose ? "" : "skein import Procfile -o compose.yml && ";
    const isNamed = compose && hasStackName(join(directory, compose));
    const stack = !isNamed && validateStackName(folder) ? ` ${name.toLowerCase()}` : "";
    throw new CommandError(
      `Cannot run ${directory}: its ${compose || "Procfile"} describes a stack, not one service\n` +
        `Run: ${cd}${convert}${formatSelfCommand(flags)} deploy${stack}` +
        (kind === "guess" ? "" : `\nTo run only the app: ${format(words)}`),
    );
  }
  if (kind === "guess") {
    throw new CommandError(
      `Cannot run ${directory}: it has no Dockerfile, Procfile, or package.json with a start ` +
        `script\nAdd one, or name the program: ${format(words)}`,
    );
  }
  if (kind === "vite" && !(isLocal && has("node_modules/.bin/vite"))) {
    const cause = isLocal ? "Vite is not installed in it" : "Vite runs only on a local cluster";
    throw new CommandError(
      `Cannot run ${directory}: ${cause}\n` +
        `Run: ${cd}npm install && npx vite build && ${format([...added, "./dist"])}`,
    );
  }

  if (kind === "node" && has(".env"))
    notes += "\nThe image leaves out .env. Pass its values with --env-file or --secret.";
  const withoutImage = `\nWithout an image, install and build here, then run: ${format(bundled)}`;
  return {
    words: [...line.options, ...words],
    notice: `Running: ${format(words)}${notes}`,
    tentativePort: reach.tentative,
    fallback: kind === "node" ? withoutImage : "",
  };
}

function hasStackName(composeFile: string): boolean {
  return /^name:/m.test(orFail(readTextFile(composeFile), "run the project"));
}

function quoteWord(word: string): string {
  return word === STATIC_SERVER_PATH ? `"$(cat ${shellQuote(word)})"` : shellQuote(word);
}
