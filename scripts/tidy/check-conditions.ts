/** Bounds the conditions of a function. A bound on lines alone rewards packing them. */
import ts from "@typescript/typescript6";
import type { Finding } from "./finding.ts";
import { FUNCTION_CONDITIONS_MAX } from "./rules.ts";

const OPERATORS: ReadonlySet<ts.SyntaxKind> = new Set([
  ts.SyntaxKind.AmpersandAmpersandToken,
  ts.SyntaxKind.BarBarToken,
  ts.SyntaxKind.QuestionQuestionToken,
]);

/** A frozen file is exempt, because a rewrite could change what `apply` does. */
export function checkConditions(
  source: ts.SourceFile,
  frozenFiles: ReadonlySet<string>,
): readonly Finding[] {
  const path = source.fileName;
  if (frozenFiles.has(path)) return [];

  const findings: Finding[] = [];
  const visit = (node: ts.Node): void => {
    const count = ts.isFunctionLike(node) ? countConditions(node) : 0;
    if (count > FUNCTION_CONDITIONS_MAX) {
      const line = source.getLineAndCharacterOfPosition(node.getStart(source)).line + 1;
      const advice = `${count}, at most ${FUNCTION_CONDITIONS_MAX}: write ordered, named cases`;
      findings.push({ path, line, rule: "conditions", advice });
    }
    ts.forEachChild(node, visit);
  };
  visit(source);
  return findings;
}

/** An inner function has its own count. */
function countConditions(parent: ts.Node): number {
  let count = 0;
  ts.forEachChild(parent, (node) => {
    if (!ts.isFunctionLike(node)) count += Number(isCondition(node)) + countConditions(node);
  });
  return count;
}

/** The cases of a `switch` are a table, so they do not count. */
function isCondition(node: ts.Node): boolean {
  if (ts.isBinaryExpression(node)) return OPERATORS.has(node.operatorToken.kind);
  if (ts.isIterationStatement(node, false)) return true;
  return ts.isIfStatement(node) || ts.isConditionalExpression(node);
}
