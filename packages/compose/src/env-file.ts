/**
 * `.env` and `env_file`: lines of `NAME=value`.
 *
 * Source: Compose specification, "env_file", whose examples are this file's tests. Bare values end
 * at a `#` after a space; values in single quotes are taken as they are, those in double quotes
 * know escapes; `export` before a name is allowed, and a name alone takes the caller's value. The
 * format `raw` (that of `docker run --env-file`) takes all after the `=` as it is.
 *
 * Invariant: N1. Total, in time linear in the text and its values.
 */
import { fail, ok, type Result } from "@skein/common/result";
import {
  type InterpolatedText,
  interpolateText,
  type VariableLookup,
  type VariableUse,
} from "./interpolate.ts";

/** By name, in the file's order; undefined: a name without a value. */
export type EnvFileValues = ReadonlyMap<string, string | undefined>;

/** A name followed by `=`, `:` or the line's end. Docker accepts `NAME: value` too. */
const NAME = /[^\S\n]*(?:export[^\S\n]+)?([\p{L}\p{N}_.[\]-]+)[^\S\n]*(?:[=:]|(?=\n|$))/uy;
const BLANK = /[^\S\n]*(?:#[^\n]*)?(?:\n|$)/y;
const QUOTED = /[^\S\n]*(?:'([^'\\]*(?:\\[^][^'\\]*)*)'|"([^"\\]*(?:\\[^][^"\\]*)*)")/y;
/** Matches the blanks and the comment that may follow a quoted value. */
const REST = /[^\S\n]*(?:#[^\n]*)?(?=\n|$)/y;
const LINE = /[^\n]*/y;
const ESCAPE = /\\(?:([abfnrtv"\\$])|0([0-7]{1,3}))/g;
const ESCAPES: Readonly<Record<string, string>> = {
  a: "\u0007",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  // The value is interpolated next, which turns `$$` into one dollar sign.
  $: "$$",
};

/**
 * A value may use variables from earlier lines, but `outer` takes precedence over those. An error
 * names the line. `uses` gets the variables that each value took without a default.
 */
export function parseEnvFile(
  text: string,
  outer: VariableLookup,
  uses?: Map<string, readonly VariableUse[]>,
): Result<EnvFileValues, string> {
  const values = new Map<string, string | undefined>();
  const known: VariableLookup = { get: (name) => outer.get(name) ?? values.get(name) };
  const reader = new Reader(text.replaceAll("\r\n", "\n"));
  while (!reader.isAtEnd) {
    if (reader.take(BLANK) !== undefined) continue;
    const { line } = reader;
    const [found, name = ""] = reader.take(NAME) ?? [];
    if (found === undefined) {
      const [written = ""] = reader.take(LINE) ?? [];
      return fail(`line ${line} is not NAME=value: ${written.slice(0, 60)}`);
    }
    const value = /[=:]$/.test(found) ? readValue(reader, known) : ok(undefined);
    if (!value.ok) return fail(`line ${line}: ${value.error}`);
    values.set(name, value.value?.value);
    uses?.set(name, value.value?.uses ?? []);
  }
  return ok(values);
}

/** The format `raw`: no quotes, escapes, variables or comments after a value. */
export function parseRawEnvFile(text: string): EnvFileValues {
  const lines = text.split(/\r?\n/).map((line) => line.trimStart());
  const given = lines.filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    given.map((line) => {
      const at = line.indexOf("=");
      return at < 0 ? [line, undefined] : [line.slice(0, at), line.slice(at + 1)];
    }),
  );
}

/** A cursor over the text. Each pattern matches at the current position. */
class Reader {
  readonly #text: string;
  #at = 0;
  #line = 1;

  constructor(text: string) {
    this.#text = text;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#text.length;
  }

  get line(): number {
    return this.#line;
  }

  take(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text);
    if (found === null) return undefined;
    this.#at += found[0].length;
    this.#line += found[0].split("\n").length - 1;
    return found;
  }
}

function readValue(reader: Reader, known: VariableLookup): Result<InterpolatedText, string> {
  const quoted = reader.take(QUOTED);
  if (quoted === undefined) {
    const [written = ""] = reader.take(LINE) ?? [];
    const [, quote] = /^\s*(['"])/.exec(written) ?? [];
    if (quote !== undefined) return fail(`the quote ${quote} is not closed`);
    return interpolateText(written.replace(/\s#[^]*$/, "").trim(), known);
  }
  if (reader.take(REST) === undefined) return fail("unexpected text after the closing quote");
  const [, singleQuoted, doubleQuoted = ""] = quoted;
  if (singleQuoted !== undefined)
    return ok({ value: singleQuoted.replaceAll("\\'", "'"), uses: [] });
  const unescaped = doubleQuoted.replace(ESCAPE, (_, letter?: string, octal?: string) => {
    if (letter === undefined) return String.fromCharCode(Number.parseInt(octal ?? "", 8));
    return ESCAPES[letter] ?? letter;
  });
  return interpolateText(unescaped, known);
}
