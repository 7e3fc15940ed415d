import ts from "@typescript/typescript6";
import { getLineNumber, hasAllowDirective, walk, type ParsedSource } from "./source-rules.ts";

/** Returns true for an expression that holds text for a human: a message, a reason, or a described error. */
function isHumanText(node: ts.Node): boolean {
  if (ts.isParenthesizedExpression(node)) return isHumanText(node.expression);
  if (ts.isBinaryExpression(node)) return isHumanText(node.left); // `reason ?? ""`
  if (ts.isCallExpression(node)) return node.expression.getText() === "describeError";
  const name = ts.isPropertyAccessExpression(node) ? node.name : node;
  return ts.isIdentifier(name) && /^(message|reason|cause|action)$|[a-z](Message|Reason)$/.test(name.text);
}

/** Returns true for a string, a regular expression or a constant. */
function isFixedText(node: ts.Node): boolean {
  return ts.isLiteralExpression(node) || ts.isTemplateExpression(node) || /^[A-Z_]+$/.test(node.getText());
}

function isTextMatch(node: ts.Node): boolean {
  if (ts.isBinaryExpression(node) && /^[!=]==$/.test(node.operatorToken.getText())) {
    // A typed cause may be a phrase too, and the compiler checks that comparison.
    const isSentence = ts.isStringLiteralLike(node.right) && node.right.text.includes(" ");
    return isSentence && isHumanText(node.left) && !node.left.getText().endsWith("cause");
  }
  if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return false;
  const { name, expression: receiver } = node.expression;
  const [argument] = node.arguments;
  if (argument === undefined) return false;
  if (/^(test|exec)$/.test(name.text)) return isFixedText(receiver) && isHumanText(argument);
  // Searching one text for another only avoids repeating it, whatever the wording is.
  return (
    /^(includes|startsWith|endsWith|match|matchAll|search|indexOf)$/.test(name.text) &&
    isFixedText(argument) &&
    isHumanText(receiver)
  );
}

/** The files whose purpose is to parse the logs and errors of other programs. */
const FOREIGN_TEXT_FILES = [
  /^src\/redis\//,
  /^src\/runtimes\/shared\/logs\//,
  /\/(failover-logs|config-test-failures|s3-errors)\.ts$/,
];

/**
 * Reports code that searches a message or a reason for certain words, because rewording would change its behavior. If
 * the text is another program's, add `// allow-text-match: whose text it is` above the match, in or before its statement.
 */
export function checkNoTextMatch(source: ParsedSource): string[] {
  if (FOREIGN_TEXT_FILES.some((pattern) => pattern.test(source.path))) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!isTextMatch(node)) return;
    const statement = ts.findAncestor(node, ts.isStatement) ?? node;
    if (!hasAllowDirective("text-match", source.text.slice(statement.getFullStart(), node.getStart())))
      violations.push(
        `${source.path}:${getLineNumber(source, node)}: matches the text of a message: add a code or a typed field where the cause is known`,
      );
  });
  return violations;
}
