/**
 * Variables in a Compose file's values: `$NAME`, `${NAME}`, defaults, required ones and
 * replacements, each with and without the colon, nested to any depth; `$$` is a dollar sign, and so
 * is a `$` that begins no name.
 *
 * Source: Compose specification, "Interpolation".
 *
 * Invariants:
 *   V1. Total: every text gives a text or a reason, in time linear in text and values.
 *   V2. A substituted value is not expanded again, so there are no loops.
 */
import { fail, ok, type Result } from "@skein/common/result";
import { type ComposeDiagnostic, isList, isMap, joinKeyPath, type YamlTree } from "./tree.ts";

export type ComposeVariables = ReadonlyMap<string, string>;
export type VariableLookup = Pick<ComposeVariables, "get">;

/** A variable that was used without a default. Compose treats an unset one as empty. */
export interface VariableUse {
  readonly name: string;
  readonly value: string | undefined;
}

export interface InterpolatedText {
  readonly value: string;
  readonly uses: readonly VariableUse[];
}

/** A value of a tree that has such variables. */
export interface Substitution extends InterpolatedText {
  /** Its key in a map. Undefined in a list. */
  readonly key: string | undefined;
}

export interface InterpolatedTree {
  readonly value: YamlTree;
  readonly substitutions: readonly Substitution[];
}

/** As deep as `${A:-${B:-…}}` may nest: a hostile file must not use up the stack. */
const NESTING_MAX = 20;
const NAME = /[A-Za-z_][A-Za-z0-9_]*/y;
/**
 * Matches a password hash after its first dollar sign, as `htpasswd` prints it for proxy labels.
 * The hash is kept as text, because expanding its parts as variables would break it.
 */
const BCRYPT = "2[abxy]\\$\\d\\d\\$";
const CRYPT = "(?:[156]|apr1)\\$(?:rounds=\\d+\\$)?[./\\w]{1,16}\\$(?=[./\\w]{22})";
const HASH = new RegExp(`(?:${BCRYPT}|${CRYPT})[./A-Za-z0-9]+`, "y");
/** Matches plain text up to the next special character. */
const PLAIN = /[^$]+/y;
const NESTED = /[^$}]+/y;
/** Longest first, so that ":-" is not read as ":" and a dash. */
const OPERATORS = [":-", ":?", ":+", "-", "?", "+"] as const;
type Operator = (typeof OPERATORS)[number];

export function interpolateText(
  text: string,
  variables: VariableLookup,
): Result<InterpolatedText, string> {
  const scanner = new Scanner(text, variables);
  const value = scanner.text(0, false);
  if (scanner.error !== undefined) return fail(scanner.error);
  return ok({ value, uses: scanner.uses });
}

/** Escapes dollar signs, so that a program's `$NAME` is not expanded at deployment. */
export function escapeDollars(text: string): string {
  return text.replaceAll("$", "$$$$");
}

/** Interpolates every value of a tree, but not the keys. Reports all errors, not only the first. */
export function interpolateTree(
  tree: YamlTree,
  variables: ComposeVariables,
): Result<InterpolatedTree, readonly ComposeDiagnostic[]> {
  const errors: ComposeDiagnostic[] = [];
  const substitutions: Substitution[] = [];
  const walk = (node: YamlTree, path: string, ownKey?: string): YamlTree => {
    if (isList(node)) return node.map((item, at) => walk(item, joinKeyPath(path, at)));
    if (isMap(node)) {
      const entries = Object.entries(node).map(
        ([key, value]) => [key, walk(value, joinKeyPath(path, key), key)] as const,
      );
      return Object.fromEntries(entries);
    }
    if (typeof node !== "string" || !node.includes("$")) return node;
    const done = interpolateText(node, variables);
    if (!done.ok) {
      errors.push({ path, reason: done.error });
      return node;
    }
    if (done.value.uses.length > 0) substitutions.push({ key: ownKey, ...done.value });
    return done.value.value;
  };
  const value = walk(tree, "");
  return errors.length > 0 ? fail(errors) : ok({ value, substitutions });
}

/** Reads the text once, from left to right. */
class Scanner {
  readonly #text: string;
  readonly #variables: VariableLookup;
  readonly uses: VariableUse[] = [];
  /** The first error. Anything read after it is invalid. */
  error: string | undefined;
  #at = 0;

  constructor(text: string, variables: VariableLookup) {
    this.#text = text;
    this.#variables = variables;
  }

  /** Reads to the end, or in a nested text to the closing brace, which is not consumed. */
  text(depth: number, nested: boolean): string {
    if (depth > NESTING_MAX) this.#reject(`variables nest deeper than ${NESTING_MAX}`);
    let out = "";
    while (this.error === undefined && this.#at < this.#text.length) {
      const letter = this.#text.charAt(this.#at);
      if (nested && letter === "}") break;
      if (letter === "$") out += this.#dollar(depth);
      else out += this.#take(nested ? NESTED : PLAIN);
    }
    return out;
  }

  #dollar(depth: number): string {
    this.#at += 1;
    const next = this.#text.charAt(this.#at);
    if (next === "$") {
      this.#at += 1;
      return "$";
    }
    if (next === "{") {
      this.#at += 1;
      return this.#braced(depth);
    }
    const hash = this.#take(HASH);
    if (hash !== "") return `$${hash}`;
    const name = this.#take(NAME);
    return name === "" ? "$" : this.#plain(name);
  }

  #braced(depth: number): string {
    const name = this.#take(NAME);
    if (name === "") return this.#reject("${ is not followed by a name");
    const operator = OPERATORS.find((candidate) => this.#text.startsWith(candidate, this.#at));
    this.#at += operator?.length ?? 0;
    // The word after the operator is parsed even if it is unused, to find its end. The
    // variables of an unused word are not reported.
    const usesBefore = this.uses.length;
    const word = operator === undefined ? "" : this.text(depth + 1, true);
    if (this.error !== undefined) return "";
    if (this.#text.charAt(this.#at) !== "}") return this.#reject(`\${${name} is not closed by }`);
    this.#at += 1;
    if (operator === undefined) return this.#plain(name);
    return this.#apply(name, operator, word, usesBefore);
  }

  #apply(name: string, operator: Operator, word: string, usesBefore: number): string {
    const value = this.#variables.get(name);
    const there = operator.startsWith(":")
      ? value !== undefined && value !== ""
      : value !== undefined;
    const isWordUsed = operator.endsWith("+") ? there : !there;
    if (!isWordUsed) this.uses.length = usesBefore;

    if (operator.endsWith("+")) return there ? word : "";
    if (there) return operator.endsWith("?") ? this.#plain(name) : (value ?? "");
    if (operator.endsWith("-")) return word;
    const state = value === undefined ? "is not set" : "is empty";
    return this.#fail(`required variable ${name} ${state}${word === "" ? "" : `: ${word}`}`);
  }

  #plain(name: string): string {
    const value = this.#variables.get(name);
    this.uses.push({ name, value });
    return value ?? "";
  }

  #take(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? "";
    this.#at += found.length;
    return found;
  }

  #reject(reason: string): string {
    const where = JSON.stringify(this.#text.slice(0, 100));
    return this.#fail(`invalid variable in ${where}: ${reason}; write $$ for a dollar sign`);
  }

  #fail(reason: string): string {
    this.error ??= reason;
    return "";
  }
}
