/** Runs the command in the process's arguments, and turns errors into messages and exit codes. */

import { errorMessage } from "@skein/common/error-message";
import { type Command, CommanderError } from "commander";
import { getCommandPath } from "./commands/shared/command.ts";
import { CommandError } from "./commands/shared/target.ts";
import { renderText } from "./output/terminal.ts";

/** Exit codes: 1 for a failure, 2 for an invalid command line, 70 for a bug in Skein. */
const FAILED = 1;
const USAGE_ERROR = 2;
const BUG = 70;

/** Volumes belong to one node, whose Docker API has these commands. */
const DOCKER_VOLUME_VERBS = ["create", "prune"];

const args = process.argv.slice(2);
let program: Command;

export async function runProgram(
  create: (args: readonly string[]) => Promise<Command>,
): Promise<void> {
  // A reader that closes the pipe early (`skein status | head -1`) is not an error.
  process.stdout.on("error", (error) =>
    process.exit(Reflect.get(error, "code") === "EPIPE" ? 0 : FAILED),
  );
  program = await create(args);
  // Node.js exits with 0 when nothing is left to wait for, even if the command has not finished.
  const unfinished = (): void => {
    process.exitCode ??= report(new Error("it waits for something that cannot happen"));
  };
  process.once("beforeExit", unfinished);
  try {
    if (args.length === 0) return program.outputHelp();
    checkWorkingDirectory();
    await program.parseAsync(args, { from: "user" });
  } catch (error) {
    process.exitCode = report(error);
  } finally {
    process.off("beforeExit", unfinished);
  }
}

/** Fails early with a clear message if the working directory was deleted. */
function checkWorkingDirectory(): void {
  try {
    process.cwd();
  } catch {
    const name = findCommandName();
    throw new CommandError(
      `Cannot run ${name}: the working directory no longer exists\nChange to another directory.`,
    );
  }
}

function report(error: unknown): number {
  if (error instanceof CommanderError) return reportUsage(error);
  if (error instanceof CommandError) {
    process.stderr.write(`${renderText(error.message)}\n`);
    return FAILED;
  }
  const command = findCommandName();
  const message = renderText(errorMessage(error));
  process.stderr.write(`Cannot finish ${command}: ${message} (this is a bug in Skein)\n`);
  if (process.env["SKEIN_DEBUG"] !== undefined && error instanceof Error) {
    process.stderr.write(`${error.stack}\n`);
  }
  return BUG;
}

/** Prints `Cannot run skein up: unknown option '--foo'`, and the remedy on the next line. */
function reportUsage(error: CommanderError): number {
  // --help and --version end up here, after their text is printed.
  if (error.exitCode === 0) return 0;
  const name = findCommandName();
  if (error.code === "commander.help") return USAGE_ERROR;
  const reason = error.message
    .replace(/^error: /, "")
    .replace(/\s*\n\s*/g, " ")
    .replace(/\.$/, "");
  const [, verb = ""] = /^unknown command '(.*?)'/.exec(reason) ?? [];
  const suggestions = suggestionsFor(name, verb);
  const remedy = suggestions.length === 0 ? `Run: ${name} --help` : suggestions.join("\n");
  process.stderr.write(`Cannot run ${name}: ${reason}\n${remedy}\n`);
  return USAGE_ERROR;
}

/** Never suggests the same verb of another noun: `image prune` is not `volume prune`. */
function suggestionsFor(command: string, verb: string): readonly string[] {
  if (command === program.name()) return findCommandsByVerb(verb);
  const isNodeLocal = command === "skein volume" && DOCKER_VOLUME_VERBS.includes(verb);
  return isNodeLocal ? [`Use docker volume ${verb} on the volume's node.`] : [];
}

/**
 * Suggests up to two full commands for a bare verb: `skein node promote` for `promote`. Those of
 * volumes come last, since fewer users need them.
 */
function findCommandsByVerb(verb: string): readonly string[] {
  return program.commands
    .filter((noun) => noun.commands.some((child) => child.name() === verb))
    .sort((a, b) => Number(a.name() === "volume") - Number(b.name() === "volume"))
    .slice(0, 2)
    .map((noun) => `Run: skein ${noun.name()} ${verb}`);
}

/** Returns the full name of the deepest command in the arguments. */
function findCommandName(): string {
  let command = program;
  for (const [at, arg] of args.entries()) {
    // The value of an option before the command, as in `skein --cluster two volume rm`.
    if (command.options.some(({ long, required }) => required && long === args[at - 1])) continue;
    const next = command.commands.find((child) => child.name() === arg);
    if (next === undefined) {
      if (command.commands.length > 0 && arg.startsWith("-")) continue;
      break;
    }
    command = next;
  }
  return getCommandPath(command);
}
