/** Runs the command in the process's arguments, and turns errors into messages and exit codes. */

import { errorMessage } from "@skein/common/error-message";
import { type Command, CommanderError } from "commander";
import type { Attempt } from "./attempts/attempt.ts";
import { HELP_LAYOUT } from "./commands/help/groups.ts";
import { findHint } from "./commands/help/guesses.ts";
import { getCommandPath } from "./commands/shared/command.ts";
import { CommandError } from "./commands/shared/target.ts";
import { renderText } from "./output/terminal.ts";

/** Exit codes: 1 for a failure, 2 for an invalid command line, 70 for a bug in Skein. */
const FAILED = 1;
const USAGE_ERROR = 2;
const BUG = 70;

/** The commands whose change a rollback undoes. */
const CHANGED_KINDS = new Map<string, Attempt["kind"]>([
  ["skein deploy", "stack"],
  ["skein stack deploy", "stack"],
  ["skein run", "service"],
  ["skein update", "service"],
  ["skein service update", "service"],
  ["skein scale", "service"],
  ["skein service scale", "service"],
  ["skein restart", "service"],
]);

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
    if (findCommand() === program && /(help|-h) (--all|all|-a)$/.test(args.join(" "))) {
      return program.configureHelp(HELP_LAYOUT).outputHelp();
    }
    await runCommand();
  } catch (error) {
    process.exitCode = report(await improveRemedy(error));
  } finally {
    process.off("beforeExit", unfinished);
  }
}

/** A command that deploys is recorded from here, so that no way to fail is left out. */
async function runCommand(): Promise<void> {
  const run = async (): Promise<void> => {
    checkWorkingDirectory();
    await program.parseAsync(args, { from: "user" });
  };
  const command = findCommand();
  const kind = CHANGED_KINDS.get(getCommandPath(command));
  if (kind === undefined) return run();
  const { recordAttempt } = await import("./commands/shared/record-attempt.ts");
  return recordAttempt({ command, kind, args }, run);
}

/** Fails early with a clear message if the working directory was deleted. */
function checkWorkingDirectory(): void {
  try {
    process.cwd();
  } catch {
    const name = getCommandPath(findCommand());
    throw new CommandError(
      `Cannot run ${name}: the working directory no longer exists\nChange to another directory.`,
    );
  }
}

async function improveRemedy(error: unknown): Promise<unknown> {
  if (!(error instanceof CommandError)) return error;
  const { explainMistakenNames } = await import("./commands/help/mistaken-name.ts");
  // The first error matters more than a failure to explain it.
  const message = await explainMistakenNames(findCommand(), error.message).catch(
    () => error.message,
  );
  return message === error.message ? error : new CommandError(message);
}

function report(error: unknown): number {
  if (error instanceof CommanderError) return reportUsage(error);
  if (error instanceof CommandError) {
    process.stderr.write(`${renderText(error.message)}\n`);
    return FAILED;
  }
  const command = getCommandPath(findCommand());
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
  if (error.code === "commander.help") return USAGE_ERROR;
  const command = findCommand();
  const name = getCommandPath(command);
  // The parser may add a similar name, which is the worse hint if there is another.
  const [text = "", similar] = error.message.split(/\n\((Did you mean .*)\)$/);
  const reason = text.replace(/^error: |\.$/g, "").replace(/\s*\n\s*/g, " ");
  const hint = findHint(program, command, reason) ?? similar ?? `Run: ${name} --help`;
  process.stderr.write(`Cannot run ${name}: ${reason}\n${hint}\n`);
  return USAGE_ERROR;
}

/** Returns the deepest command in the arguments. */
function findCommand(): Command {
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
  return command;
}
