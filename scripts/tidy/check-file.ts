/** Checks one TypeScript file by its syntax tree. */
import ts from "@typescript/typescript6";
import type { Finding } from "./finding.ts";
import { checkImport, findSpecifier } from "./imports.ts";
import {
  CORE_BANNED_GLOBALS,
  FILE_LINES_MAX,
  FUNCTION_LINES_MAX,
  HTTP_CLIENT_PATHS,
  KILL_FILE,
  LINE_COLUMNS_MAX,
  LOCAL_TIME_METHOD,
  LONG_FILES,
  OUTBOUND_FILE,
  PARAMETERS_MAX,
  RECURSIVE_REMOVALS,
  REMOVE_TREE_FILE,
  SKIP_FILE,
  TEST_FILE_LINES_MAX,
} from "./rules.ts";
import { type Zone, zoneOf } from "./zones.ts";

interface Context {
  readonly path: string;
  readonly zone: Zone;
  readonly source: ts.SourceFile;
  readonly text: string;
  add(node: ts.Node, rule: string, advice: string): void;
}

export function parseSource(path: string, text: string): ts.SourceFile {
  return ts.createSourceFile(path, text, ts.ScriptTarget.ES2023, true);
}

export function checkFile(source: ts.SourceFile): readonly Finding[] {
  const { fileName: path, text } = source;
  const findings: Finding[] = [];
  const zone = zoneOf(path);
  const add = (node: ts.Node, rule: string, advice: string): void => {
    const { line } = source.getLineAndCharacterOfPosition(node.getStart(source));
    findings.push({ path, line: line + 1, rule, advice });
  };
  const context: Context = { path, zone, source, text, add };
  checkLines(path, zone, text, findings);
  if (zone === "core") checkHeader(context);
  if (zone !== "test") checkRemovals(context);
  if (path.endsWith(".test.ts") && !definesTest(source)) {
    add(source, "no-test", "it has no test: name a package's fixture NAME.testing.ts");
  }
  const visit = (node: ts.Node): void => {
    checkNode(context, node);
    ts.forEachChild(node, visit);
  };
  visit(source);
  return findings;
}

function checkLines(path: string, zone: Zone, text: string, findings: Finding[]): void {
  const lines = text.split("\n");
  const max = zone === "test" ? TEST_FILE_LINES_MAX : FILE_LINES_MAX;
  if (lines.length - 1 > max && !LONG_FILES.has(path)) {
    const advice = `${lines.length - 1} lines, at most ${max}: split it by concept`;
    findings.push({ path, line: 1, rule: "file-length", advice });
  }
  lines.forEach((line, at) => {
    const report = (rule: string, advice: string): void => {
      findings.push({ path, line: at + 1, rule, advice });
    };
    if (line.length > LINE_COLUMNS_MAX && !/https?:\/\/|^\s*"[^"]*",?$/.test(line)) {
      report("line-length", `${line.length} columns, at most ${LINE_COLUMNS_MAX}`);
    }
    if (/\bFIX[M]E\b/.test(line)) report("unfinished", "finish it before it is merged");
  });
}

/** A comment at the top, or on the first declaration after the imports. */
function checkHeader({ source, text, add }: Context): void {
  const first = source.statements.find((statement) => !ts.isImportDeclaration(statement));
  if (/^(\/\*\*|\/\/)/.test(text.trimStart()) || first === undefined) return;
  if ((ts.getLeadingCommentRanges(text, first.getFullStart()) ?? []).length > 0) return;
  add(first, "header", "say in a comment at the top what this file is");
}

function checkNode(context: Context, node: ts.Node): void {
  checkBans(context, node);
  checkFunction(context, node);
  const specifier = findSpecifier(node);
  if (specifier !== undefined && ts.isStringLiteralLike(specifier)) {
    const advice = checkImport(context.path, specifier.text);
    if (advice !== undefined) context.add(node, "import", advice);
  }
  if (context.zone === "core") checkPurity(context, node);
  else checkKill(context, node);
  if (context.zone === "shell") checkHttpClient(context, node);
}

function checkRemovals({ path, source, add }: Context): void {
  if (path === REMOVE_TREE_FILE || !/^packages\/(common|raft|manager|worker)\//.test(path)) return;
  const found: ts.Node[] = [];
  const visit = (node: ts.Node): void => {
    if (isRecursiveRemoval(node)) found.push(node);
    ts.forEachChild(node, visit);
  };
  visit(source);

  if (found.length <= (RECURSIVE_REMOVALS[path.replace("packages/", "")] ?? 0)) return;
  for (const node of found) add(node, "remove-tree", `use removeTree of ${REMOVE_TREE_FILE}`);
}

/** A call of Node.js whose options may be recursive, or a command in a script or in arguments. */
function isRecursiveRemoval(node: ts.Node): boolean {
  if (ts.isStringLiteral(node) && node.text === "rm")
    return /"(-\w*r\w*|--recursive)"/i.test(node.parent.getText());
  if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node))
    return /\brm( -\w+)* (-\w*[rR]|--recursive)|(^| )-delete\b/.test(node.text);
  if (!ts.isCallExpression(node) || !/\brm(dir)?(Sync)?$/.test(node.expression.getText()))
    return false;
  const [, options] = node.arguments;
  if (options === undefined || ts.isFunctionLike(options)) return false;
  return !ts.isObjectLiteralExpression(options) || /recursive|\.\.\./.test(options.getText());
}

function checkHttpClient({ path, add }: Context, node: ts.Node): void {
  const isFetch = ts.isIdentifier(node) && node.text === "fetch" && isReference(node);
  if (!(isFetch ? !isDeclaredHere(node) : importsHttpClient(node))) return;
  if (HTTP_CLIENT_PATHS.some((allowed) => path.startsWith(allowed))) return;
  add(node, "outbound", `use ${OUTBOUND_FILE}, or see HTTP_CLIENT_PATHS for a request to a node`);
}

/** Imports all of `node:http` or `node:https`, or its `request` or `get`. */
function importsHttpClient(node: ts.Node): boolean {
  if (!ts.isImportDeclaration(node)) return false;
  if (!/^"node:https?"$/.test(node.moduleSpecifier.getText())) return false;
  return /^(?!type )(?:[\w*]|.*[{,]\s*(?:request|get)\b)/s.test(node.importClause?.getText() ?? "");
}

/** Bans raw `process.kill`: a pid of 0 would signal our own group, and -1 every process. */
function checkKill({ path, add }: Context, node: ts.Node): void {
  if (path === KILL_FILE || !ts.isCallExpression(node)) return;
  const { expression, arguments: args } = node;
  if (expression.getText() !== "process.kill" || args[0]?.getText() === "process.pid") return;
  if (ts.isPropertyAccessExpression(expression) && ts.isIdentifier(expression.expression)) {
    if (isDeclaredHere(expression.expression)) return;
  }
  add(node, "kill", `use killProcess or killProcessGroup of ${KILL_FILE}`);
}

function checkBans({ add, path, zone }: Context, node: ts.Node): void {
  if (node.kind === ts.SyntaxKind.AnyKeyword) add(node, "any", "name the type, or use unknown");
  if (ts.isNonNullExpression(node)) add(node, "non-null", "use must(), or handle the absence");
  if (ts.isEnumDeclaration(node)) add(node, "enum", "use a union of string literals");
  if (ts.isDecorator(node)) add(node, "decorator", "call a function");
  if (ts.isExportAssignment(node)) add(node, "default-export", "export by name");
  if (ts.isParameter(node) && ts.getModifiers(node)?.length) {
    add(node, "parameter-property", "declare the field and assign it");
  }
  const named = ts.isPropertyAccessExpression(node) ? node : undefined;
  if (zone === "test" && named?.name.text === "only" && isTestCall(named.expression)) {
    add(node, "only", "remove it: the other tests would not run");
  }
  if (zone === "test" && path !== SKIP_FILE && isBareSkip(node)) {
    add(node, "skip", `give the reason: use skip or skipSuite of ${SKIP_FILE}`);
  }
}

/** Mocha's ways to skip a test. None of them takes a reason. */
function isBareSkip(node: ts.Node): boolean {
  if (ts.isPropertyAccessExpression(node)) return /^(describe|it)\.skip$/.test(node.getText());
  if (ts.isBinaryExpression(node)) {
    const isInClass = ts.findAncestor(node, ts.isClassLike) !== undefined;
    return !isInClass && node.getText().startsWith("this.pending = ");
  }
  if (!ts.isCallExpression(node)) return false;

  const name = node.expression.getText();
  // A fake clock's `skip` takes a duration.
  if (name.endsWith(".skip")) return node.arguments.length === 0;
  return /^x(describe|it)$/.test(name) || (name === "it" && node.arguments.length === 1);
}

function definesTest(node: ts.Node): boolean {
  if (ts.isCallExpression(node) && /^it(\.|$)/.test(node.expression.getText())) return true;
  return ts.forEachChild(node, definesTest) === true;
}

function isTestCall(node: ts.Expression): boolean {
  return ts.isIdentifier(node) && ["describe", "it", "context"].includes(node.text);
}

function checkFunction({ add, source, zone }: Context, node: ts.Node): void {
  if (!ts.isFunctionLike(node) || !("body" in node) || node.body === undefined) return;
  if (node.parameters.length > PARAMETERS_MAX) {
    add(node, "parameters", `${node.parameters.length}, at most ${PARAMETERS_MAX}: use an object`);
  }
  if (zone === "test" && isTestCallback(node)) return;
  const lines = countCodeLines(node.getText(source));
  if (lines <= FUNCTION_LINES_MAX) return;
  add(node, "function-length", `${lines} lines, at most ${FUNCTION_LINES_MAX}: split it`);
}

/** Blank lines and comments help the reader, so they do not count. */
function countCodeLines(text: string): number {
  return text.split("\n").filter((line) => !/^\s*($|\/\/|\/\*|\*( |\/|$))/.test(line)).length;
}

/** The callbacks of `describe` and `it` are exempt from the limit on a function's length. */
function isTestCallback(node: ts.Node): boolean {
  const call = node.parent;
  if (!ts.isCallExpression(call)) return false;
  const name = call.expression.getText();
  return /^(describe|it|context|before|after|beforeEach|afterEach)\b/.test(name);
}

function checkPurity({ add }: Context, node: ts.Node): void {
  if (node.kind === ts.SyntaxKind.AsyncKeyword || ts.isAwaitExpression(node)) {
    add(node, "pure-core", "the core never waits: return an effect, take its outcome as an input");
  }
  if (ts.isPropertyAccessExpression(node) && LOCAL_TIME_METHOD.test(node.name.text)) {
    add(node, "pure-core", `${node.name.text} depends on the machine's time zone: use UTC`);
  }
  if (!ts.isIdentifier(node) || !isReference(node) || isDateOfNumber(node)) return;
  if (CORE_BANNED_GLOBALS.has(node.text) && !isDeclaredHere(node)) {
    add(node, "pure-core", `${node.text} is a port: take it as an argument`);
  }
  if (node.text === "Math" && /^Math\.random\b/.test(node.parent.getText())) {
    add(node, "pure-core", "Math.random is a port: take a Random as an argument");
  }
}

/** `new Date(milliseconds)` reads no clock. A text or several parts would be read as local time. */
function isDateOfNumber({ text, parent }: ts.Identifier): boolean {
  if (text !== "Date" || !ts.isNewExpression(parent)) return false;
  const [time, ...more] = parent.arguments ?? [];
  if (time === undefined || more.length > 0) return false;
  return !(ts.isStringLiteral(time) || ts.isTemplateLiteral(time) || ts.isSpreadElement(time));
}

/** A use of a name as a value, not a property, key, import or type member of that name. */
function isReference(node: ts.Identifier): boolean {
  const { parent } = node;
  if (ts.isPropertyAccessExpression(parent)) return parent.expression === node;
  if (ts.isQualifiedName(parent)) return parent.left === node;
  if (ts.isPropertyAssignment(parent)) return parent.initializer === node;
  return !(
    ts.isPropertySignature(parent) ||
    ts.isPropertyDeclaration(parent) ||
    ts.isMethodDeclaration(parent) ||
    ts.isMethodSignature(parent) ||
    ts.isImportSpecifier(parent) ||
    ts.isBindingElement(parent) ||
    ts.isParameter(parent)
  );
}

/** Whether a declaration, parameter or import of this file shadows the global name. */
function isDeclaredHere(node: ts.Identifier): boolean {
  const name = node.text;
  let found = false;
  const look = (at: ts.Node): void => {
    const declares =
      ts.isVariableDeclaration(at) ||
      ts.isParameter(at) ||
      ts.isBindingElement(at) ||
      ts.isFunctionDeclaration(at) ||
      ts.isImportSpecifier(at) ||
      ts.isInterfaceDeclaration(at);
    if (declares && at.name !== undefined && at.name.getText() === name) found = true;
    if (!found) ts.forEachChild(at, look);
  };
  look(node.getSourceFile());
  return found;
}
