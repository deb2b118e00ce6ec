/** Finds the `skein` command lines in a Markdown page, and checks them against the CLI. */
import type { Command, Option } from "commander";

/** A quoted or unquoted shell word, or an operator that ends a command. */
const TOKEN = /(?:"[^"]*"|'[^']*'|[^\s"';|&>])+|[;|&>]+/g;

/** Returns the arguments of each `skein` command in shell blocks and inline code. */
export function findCommandLines(markdown: string): readonly (readonly string[])[] {
  const blocks = [...markdown.matchAll(/```(\w*)\n(.*?)```/gs)].flatMap(([, kind, text = ""]) => {
    const lines = text.replace(/\\\n/g, "").split("\n");
    if (kind === "console") return lines.filter((line) => line.startsWith("$ "));
    return kind === "sh" ? lines : [];
  });
  const prose = markdown.replace(/```.*?```/gs, "");
  const spans = [...prose.matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code);
  return [...blocks, ...spans].flatMap(splitCommands);
}

function splitCommands(line: string): readonly string[][] {
  const commands: string[][] = [[]];
  for (const token of line.replace(/(^|\s)#.*/, "").match(TOKEN) ?? []) {
    if (/^[;|&>]/.test(token)) commands.push([]);
    else commands.at(-1)?.push(token);
  }
  return commands.flatMap((tokens) => {
    const start = tokens.findIndex((token) => !/^(\$|npx|[A-Z_]+=.*)$/.test(token));
    return /(^|bin\/)skein$/.test(tokens[start] ?? "") ? [tokens.slice(start + 1)] : [];
  });
}

/** Returns the first unknown command or option. An upper-case word is a placeholder. */
export function findUsageError(program: Command, args: readonly string[]): string | undefined {
  let command = program;
  for (let at = 0; at < args.length; at += 1) {
    const arg = args[at] ?? "";
    if (arg === "--" || arg === "--help") return undefined;
    if (arg === "help" && args[at + 1] === "--all") return undefined;
    if (arg.startsWith("-")) {
      const options = findOptions(command, arg);
      if (options.includes(undefined)) return `${command.name()} has no option ${arg}`;
      if (options.at(-1)?.required === true && !arg.includes("=")) at += 1;
    } else if (command.commands.length > 0 && !/^[A-Z]+$/.test(arg)) {
      const next = command.commands.find((child) =>
        [child.name(), ...child.aliases()].includes(arg),
      );
      if (next === undefined) return `${command.name()} has no command ${arg}`;
      command = next;
    } else if (command.registeredArguments.at(-1)?.name() === "command") {
      // The remaining arguments belong to the user's program.
      return undefined;
    }
  }
  return undefined;
}

/** `-it` stands for two options. */
function findOptions(command: Command, arg: string): readonly (Option | undefined)[] {
  const [flag = ""] = arg.split("=");
  const names = flag.startsWith("--") ? [flag] : Array.from(flag.slice(1), (name) => `-${name}`);
  return names.map((name) =>
    command.options.find(({ long, short }) => [long, short].includes(name)),
  );
}
