/** `skein import` converts the files of other process managers to Compose files. */
import { existsSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename } from "node:path";
import { mapAt } from "@skein/compose/tree";
import { stringify } from "yaml";
import type { ImportResult } from "../../import/imported.ts";
import { importPm2 } from "../../import/pm2.ts";
import { importProcfile } from "../../import/procfile.ts";
import { readPm2Ecosystem } from "../../import/read-ecosystem.ts";
import { readTextFile } from "../../read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { CommandError, type GlobalFlags, printJson, printNotice } from "../shared/target.ts";

type Flags = GlobalFlags & { readonly output?: string; readonly env?: string };

export function addImportCommand(program: SkeinCommand): void {
  program
    .subcommand("import <file>", "Convert a Procfile or PM2 file to a Compose file")
    .option("-o, --output <file>", "Write to a file instead of standard output")
    .option("--env <name>", "Use the variables of env_<name> in a PM2 file")
    .examples("skein import Procfile", "skein import ecosystem.config.js -o compose.yml")
    .run(run);
}

async function run(file: string, flags: Flags): Promise<void> {
  const { output } = flags;
  if (output !== undefined && existsSync(output)) {
    throw new CommandError(
      `Cannot import ${file}: ${output} already exists\nChoose another output file.`,
    );
  }
  const { tree, report } = await read(file, flags);
  for (const { path, reason } of report) printNotice(`${path}: ${reason}`);
  if (Object.keys(mapAt(tree, "services")).length === 0) {
    throw new CommandError(`Cannot import ${file}: it defines no processes\n${FORMS}`);
  }
  const text = `# Generated from ${basename(file)} by skein import.\n${stringify(tree)}`;
  if (output !== undefined) {
    writeFileSync(output, text);
    printNotice(`Wrote ${output}\nRun: skein stack deploy -c ${output} NAME`);
  } else if (flags.json === true) printJson({ tree, report });
  else process.stdout.write(text);
}

const FORMS =
  "Use a Procfile with `web: command` lines, or a PM2 file whose `apps` have a `script`.";

async function read(file: string, flags: Flags): Promise<ImportResult> {
  const what = `Cannot import ${file}`;
  if (!existsSync(file)) throw new CommandError(`${what}: no such file`);
  if (/^procfile/i.test(basename(file))) {
    const text = readTextFile(file);
    if (!text.ok) throw new CommandError(`${what}: ${text.error}`);
    return importProcfile(text.value);
  }
  const tree = await readPm2Ecosystem(file);
  if (!tree.ok) throw new CommandError(`${what}: ${tree.error}`);
  return importPm2(tree.value, { env: flags.env, cpus: availableParallelism() });
}
