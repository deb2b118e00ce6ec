/** The command class, and helpers for help texts. */
import { Command, type Option } from "commander";

export class SkeinCommand extends Command {
  override createCommand(name?: string): SkeinCommand {
    return new SkeinCommand(name);
  }

  subcommand(usage: string, description: string): SkeinCommand {
    return this.command(usage).description(description);
  }

  examples(...lines: readonly string[]): this {
    return this.addHelpText("after", formatExamples(...lines));
  }

  /** The handler receives the command's arguments, then its flags merged with the global ones. */
  run<Args extends unknown[]>(handler: (...args: Args) => void | Promise<void>): this {
    return this.action(() => handler(...([...this.processedArgs, this.optsWithGlobals()] as Args)));
  }
}

/** Formats the examples below a command's help. Each line must work when pasted. */
export function formatExamples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

/** Returns the full name of a command, such as "skein service ls". */
export function getCommandPath(command: Command): string {
  const { parent } = command;
  return parent === null ? command.name() : `${getCommandPath(parent)} ${command.name()}`;
}

/** Returns the command and all its subcommands, parents first. */
export function flattenCommands(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(flattenCommands)];
}

/** True for the commands that take the options of a service. */
export function hasServiceOptions(command: Command): boolean {
  return findOption(command, "--replicas") !== undefined;
}

export function findOption(command: Command | undefined, flag = ""): Option | undefined {
  return command?.options.find(({ long, short }) => flag === long || flag === short);
}
