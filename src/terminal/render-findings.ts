import { formatAdvice } from "../base/program-name.ts";
import type { Finding } from "../cluster/finding.ts";
import type { Colors } from "./colors.ts";
import { TERMINAL_WIDTH, wrapText } from "./table.ts";
import { escapeControlChars } from "../base/control-characters.ts";
import type { Severity } from "../cluster/finding-codes/finding-definition.ts";

/** The indentation that aligns a finding's continuation lines with its code, for every severity. */
export const FINDING_INDENT = " ".repeat(9);

type PrintableFinding = Pick<Finding, "severity" | "message" | "remedy"> & { code: string };

/** Renders findings as lines, each with its code, message and suggested action. */
export function renderFindingLines(findings: readonly Finding[], colors: Colors): string[] {
  return findings.flatMap((finding) => renderFinding(finding, colors));
}

/** Renders one finding as wrapped lines: its severity, code, message and suggested action. */
export function renderFinding(
  { code, severity, message, remedy }: PrintableFinding,
  colors: Colors,
): string[] {
  const severityLabel = getSeverityColor(severity, colors)(severity.padEnd(7));
  const textWidth = TERMINAL_WIDTH - FINDING_INDENT.length;
  const [first = "", ...rest] = wrapText(`${code}  ${escapeControlChars(message)}`, textWidth);
  return [
    `${severityLabel}  ${first.replace(code, colors.bold(code))}`,
    ...rest.map((line) => FINDING_INDENT + line),
    ...wrapText(`→ ${formatAdvice(remedy)}`, textWidth).map(
      (line, index) => FINDING_INDENT + (index === 0 ? "" : "  ") + colors.cyan(line),
    ),
  ];
}

function getSeverityColor(severity: Severity, colors: Colors): Colors["red"] {
  if (severity === "error") return colors.red;
  return severity === "warning" ? colors.yellow : colors.dim;
}
