/** `skein replay` steps through a saved incident. It needs no cluster. */
import type { Command } from "commander";
import type { GlobalOptions } from "../commands/context.ts";
import { examples } from "../commands/help.ts";

export function addReplay(program: Command): void {
  program
    .command("replay")
    .description("Check a saved incident, and step through it")
    .argument("<file>", "made by skein incident save")
    .argument("[commands...]", 'run these and exit, without a prompt; "help" lists them')
    .addHelpText(
      "after",
      examples(
        "skein replay failover.incident",
        'skein replay failover.incident "next election" view',
        'skein replay bug.incident "next fault" "back vote" "log manager-2"',
      ),
    )
    .action(async (file: string, commands: string[], _flags: unknown, command: Command) => {
      // Only this command loads the code of managers and workers.
      const { runReplay } = await import("./run.ts");
      await runReplay(file, commands, command.optsWithGlobals<GlobalOptions>());
    });
}
