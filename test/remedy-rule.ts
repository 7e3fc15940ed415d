import ts from "@typescript/typescript6";
import { COMMANDS } from "../src/cli/commands.ts";
import { getLineNumber, walk, type ParsedSource } from "./source-rules.ts";

/** Help, static descriptions, generated files, and pages that are not rendered for a user who has logged in. */
const STATIC_TEXT_FILES = [
  /^src\/(render|html|cluster\/finding-codes|config\/settings)\//,
  /^src\/config\/(config-template|container-view)\.ts$/,
  /^src\/cli\/(argument-parser|completion-command)\.ts$/,
  /^src\/console\/(console-auth|openapi)\.ts$/,
  /\/(support-bundle\/[^/]+|required-commands|supervisor-metrics|systemd-unit)\.ts$/,
];

const COMMAND_NAMES = [...new Set(COMMANDS.map(({ usage }) => usage.split(" ")[0])), "--help"].join("|");
const COMMAND_MENTION = new RegExp(`(?<![\\w./-]|by )vedette (?:${COMMAND_NAMES})(?![\\w-])`);

/** The functions that take the name of the command which the history records as the actor. */
const ATTRIBUTING_CALLS =
  /^(endExpiredFailoverPause|reconcileSentinelTiming|cancelSchedule|collectLostWrites)$/;

/** Returns true if a string says which command did something, or is compared with such a string. */
function isAttribution({ parent }: ts.Node): boolean {
  if (ts.isPropertyAssignment(parent) || ts.isParameter(parent)) return parent.name.getText() === "by";
  if (ts.isBinaryExpression(parent)) return /^[!=]==$/.test(parent.operatorToken.getText());
  return ts.isCallExpression(parent) && ATTRIBUTING_CALLS.test(parent.expression.getText());
}

/**
 * Reports a Vedette command in a plain string, which can be neither checked nor adapted to the user's runtime and
 * program name.
 */
export function checkNoCommandInText(source: ParsedSource): string[] {
  if (STATIC_TEXT_FILES.some((pattern) => pattern.test(source.path))) return [];
  const violations: string[] = [];
  walk(source.tree, (node) => {
    if (!ts.isStringLiteralLike(node) && !ts.isTemplateExpression(node)) return;
    const texts = ts.isTemplateExpression(node)
      ? [node.head, ...node.templateSpans.map(({ literal }) => literal)]
      : [node];
    if (texts.some(({ text }) => COMMAND_MENTION.test(text)) && !isAttribution(node))
      violations.push(
        `${source.path}:${getLineNumber(source, node)}: a command in a string: use the vedette tag of base/remedy.ts`,
      );
  });
  return violations;
}
