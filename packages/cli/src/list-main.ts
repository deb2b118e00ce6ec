/**
 * The `skein` command with only `status`, `ls` and `ps`, which run most often. Their bundle is a
 * sixth of the whole. `bin/command.cjs` selects it.
 */
import { addStatusCommand } from "./commands/diagnose/status.ts";
import { addServiceListCommands } from "./commands/service/list.ts";
import { createRootCommand } from "./root-command.ts";
import { runProgram } from "./run-program.ts";

void runProgram(() => createRootCommand([addStatusCommand, addServiceListCommands]));
