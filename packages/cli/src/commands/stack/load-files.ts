/** Loads the Compose files that a command's flags name. */
import { type LoadedStack, loadStack, type StackLoadOptions } from "../../stack/load.ts";
import { CommandError, type GlobalFlags, printNotice } from "../shared/target.ts";

export type FileFlags = GlobalFlags & {
  readonly composeFile?: readonly string[];
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
};

export function toLoadOptions(flags: FileFlags, name?: string): StackLoadOptions {
  const environment = new Map(
    Object.entries(process.env).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, value] as const],
    ),
  );
  return {
    name,
    files: flags.composeFile ?? [],
    envFiles: flags.envFile ?? [],
    profiles: flags.profile,
    environment,
  };
}

export function load(flags: FileFlags, what: string, stack?: string): LoadedStack {
  const loaded = loadStack(toLoadOptions(flags, stack));
  if (!loaded.ok) throw new CommandError(`Cannot ${what}:${lines(loaded.error)}`);
  for (const name of loaded.value.unset)
    printNotice(`variable ${name} is not set, using an empty string`);
  for (const name of loaded.value.unusedVariables) printNotice(`${name} has no effect in Skein`);
  return loaded.value;
}

function lines(all: readonly string[]): string {
  const [only] = all;
  return all.length === 1 ? ` ${only}` : all.map((line) => `\n  ${line}`).join("");
}
