/**
 * Which words of a command an error may name: the program, and the script that an interpreter runs.
 * A password may have been filled into any other word.
 */
import { MASK } from "../mask-values.ts";

/** Interpreters whose first argument is a script file if it has the given extension. */
const SCRIPTS: readonly { readonly program: RegExp; readonly script: RegExp }[] = [
  { program: /^node(js)?$/, script: /\.[cm]?[jt]s$/ },
  { program: /^python[\d.]*$/, script: /\.py$/ },
  { program: /^ruby[\d.]*$/, script: /\.rb$/ },
  { program: /^perl[\d.]*$/, script: /\.pl$/ },
  { program: /^php[\d.]*$/, script: /\.php$/ },
  { program: /^(ba|da|z|k)?sh$/, script: /\.sh$/ },
];

/** This much of a hidden part tells that an error quotes it, even if the error was cut later. */
const QUOTED_LENGTH = 8;

/** Returns an interpreter's script argument as written, or undefined unless it surely is one. */
export function findScriptArgument([program = "", first = ""]: readonly string[]):
  | string
  | undefined {
  const name = program.slice(program.lastIndexOf("/") + 1);
  const isScript = SCRIPTS.some((row) => row.program.test(name) && row.script.test(first));
  return isScript && !/^-|[\s=]/.test(first) ? first : undefined;
}

/** True for `NAME=value`, which only a shell understands before a command. */
export function isVariableAssignment(word: string): boolean {
  return /^[A-Za-z_]\w*=/.test(word);
}

/**
 * Splits a command's first word after its first `=` or white space. `hidden` is a variable's value,
 * or the arguments of a command that was quoted as one word. It is empty for an ordinary program.
 */
export function splitProgram(program: string): { readonly shown: string; readonly hidden: string } {
  const length = program.search(/[\s=]/) + 1 || program.length;
  return { shown: program.slice(0, length), hidden: program.slice(length) };
}

/** The error for a first word with a hidden part. Docker's clients look for its "not found". */
export function explainMisplacedWords(program: string): string {
  const name = JSON.stringify(splitProgram(program).shown + MASK);
  const remedy = isVariableAssignment(program)
    ? "; set variables with environment or --env, not in the command"
    : " or not accessible; check the path, and pass each argument as a separate word";
  return `exec: ${name}: executable file not found${remedy}`;
}

/** Replaces an error that quotes the hidden part of `program`, and returns any other as it is. */
export function hideMisplacedWords(error: string, program: string): string {
  const { shown, hidden } = splitProgram(program);
  if (hidden === "") return error;
  // An error may have the program as an absolute path.
  const opening = (shown + hidden.slice(0, QUOTED_LENGTH)).replace(/^(\.\.?\/)+/, "");
  const spellings = [opening, JSON.stringify(opening).slice(1, -1), opening.replace(/\/+/g, "/")];
  return spellings.some((text) => error.includes(text)) ? explainMisplacedWords(program) : error;
}
