/**
 * Reads JSON as PM2 does, with JavaScript syntax: comments, unquoted keys, single-quoted strings
 * and trailing commas. Once comments and strings are rewritten, the text is valid YAML.
 */

import { fail, type Result } from "@skein/common/result";
import type { YamlTree } from "@skein/compose/tree";
import { parseYamlTree } from "../stack/read-yaml.ts";

const TOKEN = /"((?:[^"\\]|\\[^])*)"|'((?:[^'\\]|\\[^])*)'|\/\/[^\n]*|\/\*[^]*?\*\/|[:\t]/g;
/** Matches an unquoted token, and the colon that makes it a key. */
const BARE = /[:[,]\s*([^\s"{}[\],:][^\n,}\]:]*)(:?)/g;
const LITERAL = /^(?:true|false|null|[-+]?(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)$/i;

export function parseLooseJson(text: string): Result<YamlTree, string> {
  const plain = text.replace(
    TOKEN,
    (all, ...[doubleQuoted, singleQuoted]: (string | undefined)[]) => {
      return (doubleQuoted ?? singleQuoted) === undefined ? blank(all) : '""';
    },
  );
  for (const [, written = "", colon] of plain.matchAll(BARE)) {
    if (colon === ":" || LITERAL.test(written.trim())) continue;
    return fail(
      `${written.trim()} is not a JSON value\nRename a JavaScript file to end in .config.js.`,
    );
  }
  const yaml = text.replace(
    TOKEN,
    (all, ...[doubleQuoted, singleQuoted]: (string | undefined)[]) => {
      const body = doubleQuoted ?? singleQuoted?.replaceAll('"', '\\"');
      return body === undefined ? blank(all) : `"${body.replaceAll(/\\([^])/g, escaped)}"`;
    },
  );
  return parseYamlTree(yaml);
}

/** Drops the backslash of an unknown escape, as JavaScript does. */
function escaped(all: string, letter: string): string {
  return /[\\"/bfnrtuvx0\n]/.test(letter) ? all : letter;
}

/** Keeps newlines, so that error messages have the right line numbers. */
function blank(token: string): string {
  return token === ":" ? ": " : token.replaceAll(/[^\n]/g, " ");
}
