/** Refuses a decision that reads a sentence. A new wording, or a user's text, would change it. */
import ts from "@typescript/typescript6";
import type { Finding } from "./finding.ts";
import { READERS_LIST } from "./sentence-readers.ts";

/** These test their receiver for their first argument. */
const TESTS = new Set(["startsWith", "endsWith", "includes"]);
/** These find their first argument in their receiver. */
const SEARCHES = /^(indexOf|lastIndexOf|search|match|matchAll|replace|replaceAll|split)$/;

const EQUALITIES: ReadonlySet<ts.SyntaxKind> = new Set([
  ts.SyntaxKind.EqualsEqualsEqualsToken,
  ts.SyntaxKind.ExclamationEqualsEqualsToken,
]);

/** A word beside a space. A code, a path and a key have none. */
const PROSE = /[a-z]{2} | [A-Z]?[a-z]{2}/;
/** Capitals alone are a code, such as ENOSPC. */
const WORD = /[a-z]{2}/;
/** The names of fields and variables that hold a sentence. */
const SENTENCE_NAME = /(message|err|error|reason|note|warning|problem|remedy|cause)$/i;

/** A constant can be made of constants. This also ends a cycle. */
const CONSTANT_DEPTH_MAX = 4;

/** The values of the product's exported constants, by name. */
type Exports = ReadonlyMap<string, readonly ts.Expression[]>;

/**
 * `sources` are all files of the product, because one may import a sentence from another. `readers`
 * are the places that may read one.
 */
export function checkSentences(
  sources: readonly ts.SourceFile[],
  readers: Readonly<Record<string, string>>,
): readonly Finding[] {
  const exports = listExports(sources);
  const unused = new Set(Object.keys(readers));
  const findings: Finding[] = [];
  for (const source of sources) {
    const path = source.fileName;
    const file = path.replace(/^packages\/([^/]+)\/src\//, "$1/");
    for (const node of findMatches(source, exports)) {
      const place = `${file} ${nameDeclaration(node)}`;
      const entry = [place, file].find((key) => key in readers);
      if (entry !== undefined) {
        unused.delete(entry);
        continue;
      }
      const line = source.getLineAndCharacterOfPosition(node.getStart()).line + 1;
      const other = `for another program's text, list "${place}" in ${READERS_LIST}`;
      const advice = `decide by a field or a code; ${other}`;
      findings.push({ path, line, rule: "sentence", advice });
    }
  }
  for (const entry of unused) {
    const advice = `"${entry}" reads no sentence: delete the entry`;
    findings.push({ path: READERS_LIST, line: 1, rule: "sentence", advice });
  }
  return findings;
}

function findMatches(source: ts.SourceFile, exports: Exports): readonly ts.Node[] {
  const matches: ts.Node[] = [];
  const visit = (node: ts.Node): void => {
    if (isMatch(node, exports)) matches.push(node);
    ts.forEachChild(node, visit);
  };
  visit(source);
  return matches;
}

function isMatch(node: ts.Node, exports: Exports): boolean {
  const has = (pattern: RegExp, value: ts.Node): boolean =>
    listTexts(value, exports).some((text) => pattern.test(text));
  const isSearch = (subject: ts.Node, wanted: ts.Node): boolean =>
    has(isSentence(subject) ? WORD : PROSE, wanted);

  if (ts.isCaseClause(node)) return has(PROSE, node.expression);
  if (ts.isBinaryExpression(node) && EQUALITIES.has(node.operatorToken.kind)) {
    const { left, right } = node;
    // This only asks whether there is a text.
    if ([left, right].some((side) => /^(undefined|null|"")$/.test(side.getText()))) return false;
    return has(PROSE, left) || has(PROSE, right);
  }
  if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return false;

  const receiver = node.expression.expression;
  const method = node.expression.name.text;
  const [argument] = node.arguments;
  if (argument === undefined) return false;
  if (method === "test" || method === "exec") return isSearch(argument, receiver);
  if (SEARCHES.test(method)) return isSearch(receiver, argument);

  const isInList = (method === "includes" || method === "has") && has(PROSE, receiver);
  if (!TESTS.has(method)) return isInList;
  // What a sentence is tested for may come from anywhere.
  const isUnknown = isSentence(receiver) && listTexts(argument, exports).length === 0;
  return isInList || isUnknown || isSearch(receiver, argument);
}

/** Goes by the name, as in `error.message`, `String(error)` or `(note ?? "").trim()`. */
function isSentence(node: ts.Node): boolean {
  if (ts.isIdentifier(node)) return SENTENCE_NAME.test(node.text);
  if (ts.isPropertyAccessExpression(node)) return isSentence(node.name);
  if (ts.isParenthesizedExpression(node)) return isSentence(node.expression);
  if (ts.isBinaryExpression(node)) return isSentence(node.left) || isSentence(node.right);
  if (!ts.isCallExpression(node)) return false;
  const { expression } = node;
  if (ts.isPropertyAccessExpression(expression)) return isSentence(expression.expression);
  return isSentence(expression) || node.arguments.some(isSentence);
}

/** Returns the literal texts that a value is made of. Of a pattern, only the words remain. */
function listTexts(node: ts.Node, exports: Exports, depth = 0): readonly string[] {
  const listAll = (parts: readonly ts.Node[], next = depth): readonly string[] =>
    next > CONSTANT_DEPTH_MAX ? [] : parts.flatMap((part) => listTexts(part, exports, next));

  if (ts.isStringLiteralLike(node)) return [node.text];
  if (ts.isRegularExpressionLiteral(node)) return [stripPattern(node.text)];
  if (ts.isTemplateExpression(node)) {
    const spans = node.templateSpans;
    const own = [node.head, ...spans.map(({ literal }) => literal)].map(({ text }) => text);
    return [...own, ...listAll(spans.map(({ expression }) => expression))];
  }
  if (ts.isIdentifier(node)) return listAll(findValues(node, exports), depth + 1);
  if (ts.isParenthesizedExpression(node) || ts.isAsExpression(node))
    return listAll([node.expression]);
  if (ts.isArrayLiteralExpression(node)) return listAll(node.elements);
  if (ts.isNewExpression(node) && /^(RegExp|Set)$/.test(node.expression.getText()))
    return listAll(node.arguments?.slice(0, 1) ?? []);
  if (ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.PlusToken)
    return listAll([node.left, node.right]);
  if (ts.isPropertyAccessExpression(node) && ts.isIdentifier(node.expression)) {
    const tables = findValues(node.expression, exports);
    const values = tables.flatMap((table) => listProperty(table, node.name.text));
    return listAll(values, depth + 1);
  }
  return [];
}

/** Drops the flags, escapes, classes and names of groups, whose letters are no words. */
function stripPattern(literal: string): string {
  const body = literal.slice(1, literal.lastIndexOf("/"));
  return body.replace(/\\p\{\w+\}|\\[ux][\da-f]+|\\.|\[(\\.|[^\]])*\]|\?<\w+>/gi, "_");
}

function listProperty(table: ts.Expression, name: string): readonly ts.Expression[] {
  if (ts.isAsExpression(table) || ts.isSatisfiesExpression(table))
    return listProperty(table.expression, name);
  if (!ts.isObjectLiteralExpression(table)) return [];
  const properties = table.properties.filter(ts.isPropertyAssignment);
  return properties.filter((each) => each.name.getText() === name).map((each) => each.initializer);
}

/** The value of the constant that a name means. Several files may export one of that name. */
function findValues(name: ts.Identifier, exports: Exports): readonly ts.Expression[] {
  const isNamed = (node: ts.NamedDeclaration): boolean => node.name?.getText() === name.text;
  for (let scope = name.parent; scope !== undefined; scope = scope.parent) {
    if (ts.isFunctionLike(scope) && scope.parameters.some(isNamed)) return [];
    if (!ts.isBlock(scope) && !ts.isSourceFile(scope)) continue;
    const value = scope.statements.flatMap(listConstants).find(isNamed)?.initializer;
    if (value !== undefined) return [value];
  }
  const imported = name.getSourceFile().statements.flatMap(listImportedNames).find(isNamed);
  if (imported === undefined) return [];
  return exports.get((imported.propertyName ?? imported.name).text) ?? [];
}

function listConstants(statement: ts.Statement): readonly ts.VariableDeclaration[] {
  if (!ts.isVariableStatement(statement)) return [];
  const { flags, declarations } = statement.declarationList;
  return flags & ts.NodeFlags.Const ? declarations : [];
}

function listImportedNames(statement: ts.Statement): readonly ts.ImportSpecifier[] {
  if (!ts.isImportDeclaration(statement)) return [];
  const bindings = statement.importClause?.namedBindings;
  return bindings !== undefined && ts.isNamedImports(bindings) ? bindings.elements : [];
}

function listExports(sources: readonly ts.SourceFile[]): Exports {
  const exports = new Map<string, readonly ts.Expression[]>();
  for (const constant of sources.flatMap(({ statements }) => statements.flatMap(listConstants))) {
    const isExported = ts.getCombinedModifierFlags(constant) & ts.ModifierFlags.Export;
    if (!isExported || constant.initializer === undefined) continue;
    const name = constant.name.getText();
    exports.set(name, [...(exports.get(name) ?? []), constant.initializer]);
  }
  return exports;
}

/** The name of the top-level function, class or constant around the node. */
function nameDeclaration(node: ts.Node): string {
  const top = ts.findAncestor(node, ({ parent }) => ts.isSourceFile(parent));
  const [named] = top && ts.isVariableStatement(top) ? top.declarationList.declarations : [top];
  return ts.getNameOfDeclaration(named as ts.Declaration | undefined)?.getText() ?? "";
}
