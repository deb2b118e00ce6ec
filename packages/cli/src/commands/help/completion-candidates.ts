/** Decides what can follow a partly typed command line. */
import type { Argument, Command, Option } from "commander";
import { findOption } from "../shared/command.ts";

/** The kinds of objects whose names the cluster can list. */
export type CompletableKind = "service" | "node" | "stack" | "network" | "secret" | "config";

export interface CompletionCandidate {
  readonly value: string;
  readonly description?: string;
}

export interface ShellCompletion {
  /** Not yet filtered by the word under the cursor. */
  readonly candidates: readonly CompletionCandidate[];
  readonly kinds: readonly CompletableKind[];
  /** The option values on the line, which may select the cluster. */
  readonly options: Readonly<Record<string, string>>;
}

/** Keyed by the placeholder of an argument or option value: `<service>`. */
const KINDS: ReadonlyMap<string, readonly CompletableKind[]> = new Map([
  ["service", ["service"]],
  ["service=replicas", ["service"]],
  ["task", ["service"]],
  ["node", ["node"]],
  ["nodes", ["node"]],
  ["node|task", ["node"]],
  ["task|service|node", ["service", "node"]],
  ["object", ["service", "node"]],
  ["service|stack", ["service", "stack"]],
  ["stack", ["stack"]],
  ["network", ["network"]],
  ["secret", ["secret"]],
  ["config", ["config"]],
]);

interface Position {
  command: Command;
  /** The number of positional arguments before the cursor. */
  argumentCount: number;
  /** The option whose value is under the cursor. */
  pending: Option | undefined;
  /** True once the remaining words belong to the user's program. */
  isPassedThrough: boolean;
  readonly options: Record<string, string>;
}

/** `words` are the arguments of `skein`. The last is under the cursor, and may be empty. */
export function findCompletion(program: Command, words: readonly string[]): ShellCompletion {
  const position = locate(program, words.slice(0, -1));
  const { command, pending, options } = position;
  const none = { candidates: [], kinds: [], options };
  if (position.isPassedThrough) return none;
  if (pending !== undefined) {
    const placeholder = /<(.*)>/.exec(pending.flags)?.[1] ?? "";
    return { ...none, ...findValues(placeholder, pending.argChoices) };
  }
  if (words.at(-1)?.startsWith("-") === true) {
    const candidates = command.options.map(({ long = "", description }) => ({
      value: long,
      description,
    }));
    return { ...none, candidates: [...candidates, { value: "--help", description: "Show help" }] };
  }
  if (command.commands.length > 0) {
    const candidates = command
      .createHelp()
      .visibleCommands(command)
      .map((child) => ({
        value: child.name(),
        description: child.summary() || child.description(),
      }));
    return { ...none, candidates };
  }
  const argument = argumentAt(position);
  // The argument of `secret create` is a new name.
  if (argument === undefined || command.name() === "create") return none;
  return { ...none, ...findValues(argument.name(), argument.argChoices) };
}

function findValues(
  placeholder: string,
  choices: readonly string[] = [],
): Pick<ShellCompletion, "candidates" | "kinds"> {
  return { candidates: choices.map((value) => ({ value })), kinds: KINDS.get(placeholder) ?? [] };
}

function argumentAt({ command, argumentCount }: Position): Argument | undefined {
  const last = command.registeredArguments.at(-1);
  return command.registeredArguments[argumentCount] ?? (last?.variadic === true ? last : undefined);
}

function locate(program: Command, words: readonly string[]): Position {
  const position: Position = {
    command: program,
    argumentCount: 0,
    pending: undefined,
    isPassedThrough: false,
    options: {},
  };
  for (const word of words) {
    if (!position.isPassedThrough) advance(position, word);
  }
  return position;
}

function advance(position: Position, word: string): void {
  const { command, pending, options } = position;
  if (pending !== undefined) {
    options[pending.attributeName()] = word;
    position.pending = undefined;
  } else if (word === "--") {
    position.isPassedThrough = true;
  } else if (word.startsWith("-")) {
    const [flag, value] = word.split(/=(.*)/s);
    const option = findOption(command, flag);
    if (option?.required !== true) return;
    if (value === undefined) position.pending = option;
    else options[option.attributeName()] = value;
  } else if (command.commands.length > 0) {
    const child = command.commands.find((sub) => [sub.name(), ...sub.aliases()].includes(word));
    if (child !== undefined) position.command = child;
    else position.isPassedThrough = word !== "help";
  } else {
    position.isPassedThrough = argumentAt(position)?.name() === "command";
    position.argumentCount += 1;
  }
}
