/** The tree of commands with their flags and help. */
import type { Command } from "commander";
import { selectCommandModules } from "./command-modules.ts";
import { createGlobalOptions, createRootCommand } from "./root-command.ts";

/** With `args`, the tree may have only the commands that are needed to run them. */
export function createProgram(args: readonly string[] = []): Promise<Command> {
  return createRootCommand(selectCommandModules(skipGlobalOptions(args)));
}

function skipGlobalOptions(args: readonly string[]): readonly string[] {
  const [name, value] = args[0]?.split("=") ?? [];
  const option = createGlobalOptions().find(({ long }) => long === name);
  if (option === undefined) return args;
  return skipGlobalOptions(args.slice(option.required && value === undefined ? 2 : 1));
}
