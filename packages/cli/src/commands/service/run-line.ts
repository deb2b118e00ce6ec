/** Finds common mistakes in the command line of `skein run`, and writes the corrected line. */
import { splitShellWords } from "@skein/compose/shell-words";
import { shellQuote } from "../../output/text.ts";

export interface RunLine {
  /** The words between `skein` and the program, without `--`. */
  readonly options: readonly string[];
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** The user wrote `--` before the program, and so knows where Skein's options end. */
  readonly isSeparated: boolean;
  /** Messages go to a file or pipe, which must not get the values of variables. */
  readonly isLogged: boolean;
}

/** Options that `skein run DIRECTORY` adds, and a line to append to its notice. */
export interface RunAddition {
  readonly options: readonly string[];
  readonly note: string;
}

/** `command` is the end of `argv`. */
export function parseRunLine(
  argv: readonly string[],
  command: readonly string[],
  isLogged: boolean,
): RunLine {
  const head = argv.slice(0, argv.length - command.length);
  const isSeparated = head.at(-1) === "--";
  return { options: isSeparated ? head.slice(0, -1) : head, command, isSeparated, isLogged };
}

/** "KEY=value", alone or attached to its option. */
const ASSIGNMENT = /^(-e|--env=|--build-arg=)?\w+=[^=]/;

/** Returns the `Run:` line to append to a message, or "" if it could put a password into a log. */
function formatRunLine({ options, command, isLogged }: RunLine, before = ""): string {
  const words = [...options, ...(command.length === 0 ? [] : ["--", ...command])];
  if (isLogged && words.some((word) => ASSIGNMENT.test(word))) return "";
  return `\nRun: ${before}skein ${words.map(shellQuote).join(" ")}`;
}

/** Quotes words for a shell. For a log, the values of variables are left to that shell. */
export function formatRunOptions({ options, isLogged }: RunLine): string {
  const words = options.map((word, at) => {
    const [, option = "", name] = /^(-e|--env=|--build-arg=)?(\w+)=/.exec(word) ?? [];
    const isVariable = /^(-e|--env=?|--build-arg=?)$/.test(option || (options[at - 1] ?? ""));
    return isLogged && name && isVariable ? `${option}${name}="\${${name}?}"` : shellQuote(word);
  });
  return words.join(" ");
}

function hasOption({ options }: RunLine, name: string): boolean {
  return options.some((word) => word === name || word.startsWith(`${name}=`));
}

/** Suggests the same line as an update of the service `name`. */
export function suggestRunUpdate(line: RunLine, name: string): string {
  const named = hasOption(line, "--name") ? [] : ["--name", name];
  const update = hasOption(line, "--update") ? [] : ["--update"];
  return formatRunLine({ ...line, options: [...line.options, ...named, ...update] });
}

/** Operators, expansions and a leading assignment, which only a shell understands. */
const SHELL_SYNTAX = /[|&;<>()$`*?~\n]|^\w+=/;

/** Returns the error for `skein run "node server.js"`. `exists` looks a program up here. */
export function checkQuotedCommand(
  line: RunLine,
  exists: (program: string) => boolean,
): string | undefined {
  const [program = "", ...args] = line.command;
  const [first = "", second] = program.trim().split(/\s+/);
  if (second === undefined || exists(program)) return undefined;
  // A path with a space may exist on the nodes only.
  if (program.includes("/") && !exists(first)) return undefined;
  const words = splitShellWords(program);
  const isPlain = words.ok && !SHELL_SYNTAX.test(program);
  const script = [program, ...args.map(shellQuote)].join(" ");
  const command = isPlain ? [...words.value, ...args] : ["sh", "-c", script];
  return (
    "Cannot run the command: the quotes make all of it the name of one program\n" +
    `${isPlain ? "Remove the quotes." : "Pass it to sh -c."}${formatRunLine({ ...line, command })}`
  );
}

/** Options of `run`, with the values that make it likely that they are not the program's. */
const LIKELY_OPTIONS: ReadonlyMap<string, RegExp> = new Map([
  ["-p", /^\d+:\d+(\/\w+)?$/],
  ["--publish", /\d/],
  ["--replicas", /^\d+$/],
  ["--name", /^\w[\w-]*$/],
  ["-e", /^[A-Z_][A-Z\d_]*=/],
  ["--env", /^[A-Z_][A-Z\d_]*=/],
]);

export interface MisplacedOptions {
  readonly names: readonly string[];
  readonly corrected: RunLine;
}

/** Finds options of `run` after the program, as in `skein run node server.js -p 8080:3000`. */
export function findMisplacedOptions(line: RunLine): MisplacedOptions | undefined {
  if (line.isSeparated) return undefined;
  const names = new Set<string>();
  const options = [...line.options];
  const command: string[] = [];
  const rest = [...line.command];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const [, name = word, attached] = /^(--[\w-]+)=(.*)$/.exec(word) ?? [];
    const isLikely = LIKELY_OPTIONS.get(name)?.test(attached ?? rest[0] ?? "") === true;
    if (isLikely && !hasOption(line, name)) {
      names.add(name);
      options.push(name, attached ?? rest.shift() ?? "");
    } else command.push(word);
  }
  if (names.size === 0) return undefined;
  return { names: [...names], corrected: { ...line, options, command } };
}

/** The warning once `service` has started. `self` is `skein` with the flags of the cluster. */
export function describeMisplacedOptions(
  { names, corrected }: MisplacedOptions,
  service: string,
  self: string,
): string {
  // A service cannot be renamed.
  const fix = names.includes("--name")
    ? formatRunLine(corrected, `${self} rm ${service} && `)
    : suggestRunUpdate(corrected, service);
  return (
    `Warning: ${names.join(" and ")} went to the program, not to Skein\n` +
    `Put Skein's options before the program. A -- before the program hides this warning.${fix}`
  );
}
