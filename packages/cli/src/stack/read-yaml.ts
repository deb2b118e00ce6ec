/**
 * Parses a YAML file into one tree per document. A scalar becomes a number or a boolean only if
 * that prints exactly as it was written. `0440`, `1e3`, `3.10` and long integers stay strings, and
 * the code that knows the key's type interprets them.
 *
 * Source: YAML 1.2.2, core schema, so `22:22` and `no` are strings. `<<` merges as in 1.1.
 */

import { fail, ok, type Result } from "@skein/common/result";
import { YAML_OVERRIDE_TAG, YAML_RESET_TAG } from "@skein/compose/merge";
import { isList, isMap, type YamlTree } from "@skein/compose/tree";
import type { CST, Node, Pair, Scalar } from "yaml";
import { Composer, isAlias, isNode, isScalar, isSeq, Lexer, LineCounter, Parser } from "yaml";
import { YAML_DEPTH_MAX } from "../limits.ts";
import { YamlDepthTracker } from "./yaml-depth.ts";
import { YamlLineIndex } from "./yaml-lines.ts";

/** The most characters in a YAML file with aliases expanded. Nine lines can expand to billions. */
const YAML_EXPANDED_MAX = 16 * 1024 * 1024;

export interface YamlFile {
  /** One for each document; none in an empty file. */
  readonly trees: readonly YamlTree[];
  readonly lines: YamlLineIndex;
}

const DEEP = `its maps and lists are nested deeper than ${YAML_DEPTH_MAX} levels`;

/** The error begins with the line: "3: …". */
export function parseYamlFile(text: string): Result<YamlFile, string> {
  const lines = new LineCounter();
  const lineAt = (offset: number): number => lines.linePos(offset).line;
  try {
    // `uniqueKeys` is quadratic and takes seconds on large maps. `Conversion` finds duplicates.
    const composer = new Composer({ merge: true, prettyErrors: false, uniqueKeys: false });
    const all = [...composer.compose(parsed(text, lines))];
    const problem = all.flatMap(({ errors }) => errors)[0];
    if (problem !== undefined) {
      const line = lineAt(problem.pos[0]);
      return fail(`${line}: ${explainPasteError(text.split("\n")[line - 1]) ?? problem.message}`);
    }
    const roots = all.map(({ contents }) => contents);
    const trees = roots.map((root) => new Conversion(lineAt).tree(root, 0));
    return ok({ trees, lines: new YamlLineIndex(roots, lineAt) });
  } catch (error) {
    if (error instanceof YamlError) return fail(error.message);
    throw error;
  }
}

/** Explains mistakes from copying out of a web page, which the parser's message would not name. */
function explainPasteError(line = ""): string | undefined {
  if (line.startsWith("```")) return "``` is Markdown, not YAML; remove the line";
  return line.includes("\u00a0")
    ? "contains a non-breaking space; replace it with a normal space"
    : undefined;
}

/** Checks the depth before parsing, because the parser and all readers recurse at each level. */
function* parsed(text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  const depth = new YamlDepthTracker();
  for (const lexeme of new Lexer().lex(text)) {
    if (!depth.accepts(lexeme)) throw new YamlError(`${lines.lineStarts.length}: ${DEEP}`);
    yield* parser.next(lexeme);
  }
  yield* parser.end();
}

/** Returns only the first document. */
export function parseYamlTree(text: string): Result<YamlTree, string> {
  const file = parseYamlFile(text);
  return file.ok ? ok(file.value.trees[0] ?? null) : fail(`line ${file.error}`);
}

class YamlError extends Error {}

interface Anchored {
  readonly tree: YamlTree;
  /** The size in characters and nodes, with aliases expanded. */
  readonly size: number;
}

class Conversion {
  readonly #lineAt: (offset: number) => number;
  readonly #anchors = new Map<string, Anchored>();
  #size = 0;

  constructor(lineAt: (offset: number) => number) {
    this.#lineAt = lineAt;
  }

  tree(node: unknown, depth: number): YamlTree {
    if (!isNode(node)) return null;
    if (depth > YAML_DEPTH_MAX) throw this.#error(node, DEEP);
    const before = this.#size;
    const tree = this.#marked(node, depth);
    if (!isAlias(node) && node.anchor !== undefined) {
      this.#anchors.set(node.anchor, { tree, size: this.#size - before });
    }
    return tree;
  }

  /** `!reset` and `!override` may mark a value of any kind. */
  #marked(node: Node, depth: number): YamlTree {
    if (isAlias(node)) return this.#alias(node.source, node);
    if (node.tag === YAML_RESET_TAG) return { [YAML_RESET_TAG]: null };
    const tree = isScalar(node) ? scalar(node) : this.#collection(node, depth);
    this.#grow(1 + (typeof tree === "string" ? tree.length : 0), node);
    return node.tag === YAML_OVERRIDE_TAG ? { [YAML_OVERRIDE_TAG]: tree } : tree;
  }

  /** The tree is shared, but its size is counted as if it were copied. */
  #alias(name: string, node: Node): YamlTree {
    const found = this.#anchors.get(name);
    if (found === undefined) throw this.#error(node, `*${name} has no &${name} before it`);
    this.#grow(found.size, node);
    return found.tree;
  }

  #collection(node: Node, depth: number): YamlTree {
    if (isSeq(node)) return node.items.map((item) => this.tree(item, depth + 1));
    const result = new Map<string, YamlTree>();
    const own = new Set<string>();
    // A node that is neither scalar, alias nor list is a map.
    for (const { key, value } of (node as { readonly items: readonly Pair[] }).items) {
      const tree = this.tree(value, depth + 1);
      if (isMergeKey(key)) {
        for (const [name, item] of this.#merged(tree, node)) {
          if (!result.has(name)) result.set(name, item);
        }
        continue;
      }
      const name = this.#key(key, depth);
      if (own.has(name)) throw this.#error(isNode(key) ? key : node, `duplicate key ${name}`);
      own.add(name);
      result.set(name, tree);
    }
    return Object.fromEntries(result);
  }

  #key(key: unknown, depth: number): string {
    const tree = this.tree(key, depth + 1);
    return typeof tree === "object" && tree !== null ? JSON.stringify(tree) : String(tree ?? "");
  }

  /** Where several maps have a key, the earlier wins. */
  #merged(tree: YamlTree, node: Node): readonly (readonly [string, YamlTree])[] {
    const sources = isList(tree) ? tree : [tree];
    if (!sources.every(isMap)) throw this.#error(node, "<< takes a map, or a list of maps");
    return sources.flatMap((source) => Object.entries(source));
  }

  #grow(size: number, node: Node): void {
    this.#size += size;
    if (this.#size <= YAML_EXPANDED_MAX) return;
    const bound = `more than ${YAML_EXPANDED_MAX} characters`;
    const reason = `the file has ${bound} with its aliases expanded; use fewer aliases`;
    throw this.#error(node, reason);
  }

  #error(node: Node, reason: string): YamlError {
    return new YamlError(`${this.#lineAt(node.range?.[0] ?? 0)}: ${reason}`);
  }
}

function isMergeKey(key: unknown): boolean {
  return isScalar(key) && key.source === "<<" && key.type === "PLAIN";
}

/** `source` is already unquoted, with escapes resolved and lines folded. */
function scalar({ source = "", type, tag }: Scalar): YamlTree {
  return type !== "PLAIN" || tag?.endsWith(":str") === true ? source : parsePlainScalar(source);
}

/** Interprets an unquoted scalar. */
export function parsePlainScalar(written: string): YamlTree {
  if (/^(?:~|null|Null|NULL|)$/.test(written)) return null;
  if (written === "true" || written === "false") return written === "true";
  const number = Number(written);
  return Number.isFinite(number) && String(number) === written ? number : written;
}
