/** The root of the tree of commands, with the global flags and the layout of the help. */

import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { type Command, Option } from "commander";
import { addArgumentHelp } from "./commands/help/arguments.ts";
import { FIRST_HELP, HELP_FOOTER } from "./commands/help/first-help.ts";
import { assignHelpGroups, HELP_LAYOUT } from "./commands/help/groups.ts";
import { SkeinCommand } from "./commands/shared/command.ts";

export type AddCommands = (program: SkeinCommand) => void | Promise<void>;

export async function createRootCommand(modules: readonly AddCommands[]): Promise<Command> {
  const program = new SkeinCommand("skein");
  program
    .description(
      "A cluster orchestrator with Docker Swarm's model that needs neither Docker nor root",
    )
    .version(SKEIN_VERSION, "-V, --version", "Print the version")
    .helpOption("-h, --help", "Show help")
    .enablePositionalOptions()
    .configureHelp(HELP_LAYOUT)
    // run-program.ts prints all errors, in one format.
    .configureOutput({ outputError: () => undefined })
    .exitOverride();
  for (const add of modules) await add(program);
  addArgumentHelp(program);
  assignHelpGroups(program);
  addGlobalOptions(program);
  // The other commands have copied the layout by now, so this applies only to the root.
  program.configureHelp({ ...HELP_LAYOUT, formatHelp: () => FIRST_HELP });
  return program.addHelpText("after", HELP_FOOTER);
}

/** Every command accepts these flags, so that their position does not matter. */
export function createGlobalOptions(): readonly Option[] {
  return [
    new Option("--cluster <name>", 'Name of the local cluster (default: "default")'),
    new Option("--state-dir <dir>", "State directory of the local cluster"),
    new Option(
      "--host <url>",
      "API to connect to: ssh://USER@HOST, tcp://HOST:PORT or unix:///PATH (default: SKEIN_HOST)",
    ),
    new Option("--context <name>", "Context to connect to (default: the current context)"),
    new Option("--json", "Print the output as JSON"),
  ];
}

function addGlobalOptions(command: Command): void {
  for (const option of createGlobalOptions()) {
    command.addOption(option.hideHelp(command.parent !== null));
  }
  for (const child of command.commands) addGlobalOptions(child);
}
