/**
 * Import directions: common <- manager, worker, cli; core <- shell <- main; never across or back.
 */
import { dirname, join } from "node:path/posix";
import ts from "@typescript/typescript6";
import { isTestCode, isUpward, PACKAGE_IMPORTS, packageOf, zoneOf } from "./zones.ts";

export interface Import {
  readonly target: string;
  readonly line: number;
  /** The compiler erases it. That is not so for `import { type A }`, which still loads the file. */
  readonly isTypeOnly: boolean;
}

/** The imports of the project's own files. */
export function listImports(source: ts.SourceFile): readonly Import[] {
  const imports: Import[] = [];
  const visit = (node: ts.Node): void => {
    ts.forEachChild(node, visit);
    const specifier = findSpecifier(node);
    if (specifier === undefined || !ts.isStringLiteralLike(specifier)) return;
    const target = targetPath(source.fileName, specifier.text);
    if (target === undefined) return;
    const line = source.getLineAndCharacterOfPosition(node.getStart()).line + 1;
    const isTypeOnly = ts.isImportTypeNode(node) || /^(import|export) type /.test(node.getText());
    imports.push({ target, line, isTypeOnly });
  };
  visit(source);
  return imports;
}

/** What a node imports: by a declaration, by `import("…")`, or by the same in a type. */
export function findSpecifier(node: ts.Node): ts.Node | undefined {
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) return node.moduleSpecifier;
  if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) {
    return node.argument.literal;
  }
  const isCall = ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword;
  return isCall ? node.arguments[0] : undefined;
}

/** Returns advice if `path` must not import `specifier`, or undefined if it may. */
export function checkImport(path: string, specifier: string): string | undefined {
  const from = zoneOf(path);
  if (specifier.startsWith("node:")) {
    if (from === "page") return `${specifier} is not there in a browser`;
    return from === "core" ? `${specifier} is an adapter's: take a port` : undefined;
  }
  const target = targetPath(path, specifier);
  if (target === undefined) return undefined;
  if (target.endsWith(".test.ts"))
    return "nothing imports a test: move what both need to a fixture";
  const own = packageOf(path);
  const other = packageOf(target);
  if (own !== undefined && (target.startsWith("test/") || target.startsWith("scripts/"))) {
    return `packages never import ${target.split("/")[0]}`;
  }
  if (from === "test" || from === "script") return undefined;
  if (own !== undefined && other !== undefined && !PACKAGE_IMPORTS[own]?.includes(other)) {
    return `${own} never imports ${other}: they meet in common`;
  }
  if (from === "core" && ["shell", "page"].includes(zoneOf(target))) {
    return "the core never imports the shell";
  }
  if (zoneOf(target) === "test" || (isTestCode(target) && !isTestCode(path))) {
    return "production code never imports test code";
  }
  if (isUpward(path, target)) return `${target} stands above: see FOLDERS in scripts/tidy/zones.ts`;
  return undefined;
}

/** The imported file relative to the root. TypeScript takes `a.js` for `a.ts`. */
function targetPath(path: string, specifier: string): string | undefined {
  if (specifier.startsWith(".")) return join(dirname(path), specifier.replace(/\.js$/, ".ts"));
  const ours = /^@skein\/([^/]+)\/(.+)$/.exec(specifier);
  return ours === null ? undefined : `packages/${ours[1]}/src/${ours[2]}.ts`;
}
