/**
 * Applies a `ShowRule` to JSON as it streams. It works on the text, which keeps large numbers exact
 * and needs no buffer for a long list.
 */
import { ANY_KEY, type ShowRule } from "./rule.ts";

/** An open object or list. A rule is undefined within a member that is left out. */
interface Level {
  readonly isObject: boolean;
  readonly rule: ShowRule | undefined;
  /** The rule of the current member or element. */
  current: ShowRule | undefined;
  expectsKey: boolean;
  hasMember: boolean;
}

const SEPARATORS = ' \t\r\n,:{}[]"';
/** A backslash begins the escape of a tab or a line break. */
const AFTER_PROGRAM = /[ =\\].*/s;

/** Takes any number of JSON values, split anywhere. White space stays only between the values. */
export class JsonFilter {
  readonly #outer: Level[] = [];
  #level: Level;
  /** The start of a token that the last piece has cut. */
  #rest = "";
  #output = "";

  constructor(rule: ShowRule) {
    this.#level = { isObject: false, rule, current: rule, expectsKey: false, hasMember: false };
  }

  push(piece: string): string {
    const text = this.#rest + piece;
    this.#output = "";
    let at = 0;
    while (at < text.length) {
      const end = findTokenEnd(text, at);
      if (end === undefined) break;
      this.#read(text.slice(at, end));
      at = end;
    }
    this.#rest = text.slice(at);
    return this.#output;
  }

  #read(token: string): void {
    const level = this.#level;
    switch (token) {
      case "{":
      case "[":
        return this.#open(token);
      case "}":
      case "]":
        return this.#close(token);
      case ",":
        level.expectsKey = level.isObject;
        if (!level.isObject && level.rule !== undefined) this.#output += token;
        return;
      case ":":
        return;
      case " ":
      case "\t":
      case "\r":
      case "\n":
        if (this.#outer.length === 0) this.#output += token;
        return;
      default:
        return level.expectsKey ? this.#readKey(token) : this.#readValue(token);
    }
  }

  #open(bracket: string): void {
    const { current: rule } = this.#level;
    const isObject = bracket === "{";
    this.#outer.push(this.#level);
    const current = isObject ? undefined : rule;
    this.#level = { isObject, rule, current, expectsKey: isObject, hasMember: false };
    if (rule !== undefined) this.#output += bracket;
  }

  #close(bracket: string): void {
    if (this.#level.rule !== undefined) this.#output += bracket;
    this.#level = this.#outer.pop() ?? this.#level;
  }

  #readKey(token: string): void {
    const level = this.#level;
    level.expectsKey = false;
    level.current = findMemberRule(level.rule, token.slice(1, -1));
    if (level.current === undefined) return;
    this.#output += level.hasMember ? `,${token}:` : `${token}:`;
    level.hasMember = true;
  }

  #readValue(token: string): void {
    const level = this.#level;
    const rule = level.current;
    if (rule === undefined) return;
    this.#output += rule === "shown" ? token : shortenValue(token, rule);
    // Only the first element of a list names the program.
    if (rule === "program") level.current = "emptied";
  }
}

/** Filters one whole object or list. */
export function filterJson(text: string, rule: ShowRule): string {
  return new JsonFilter(rule).push(text);
}

function findMemberRule(rule: ShowRule | undefined, key: string): ShowRule | undefined {
  if (typeof rule !== "object") return undefined;
  return rule[Object.hasOwn(rule, key) ? key : ANY_KEY];
}

function shortenValue(token: string, rule: ShowRule): string {
  if (!token.startsWith('"')) return "null";
  const text = token.slice(1, -1);
  if (rule === "name") return `"${text.replace(/=.*/s, "=")}"`;
  return rule === "program" ? `"${text.replace(AFTER_PROGRAM, "")}"` : '""';
}

/** Returns undefined if the token may go on in the next piece. */
function findTokenEnd(text: string, start: number): number | undefined {
  if (text[start] === '"') return findStringEnd(text, start);
  for (let at = start; at < text.length; at += 1) {
    if (SEPARATORS.includes(text.charAt(at))) return Math.max(at, start + 1);
  }
  return undefined;
}

function findStringEnd(text: string, start: number): number | undefined {
  for (let at = text.indexOf('"', start + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text[at - 1 - backslashes] === "\\") backslashes += 1;
    if (backslashes % 2 === 0) return at + 1;
  }
  return undefined;
}
