import type { LogLine } from "../../runtimes/logs/log-lines.ts";
import {
  escapeControlChars,
  formatPreciseTimestamp,
  createNodeNameFormatter,
} from "../../terminal/text-format.ts";
import type { Colors } from "../../terminal/colors.ts";

const ROLE_LETTERS = { master: "M", replica: "S", sentinel: "X", child: "C" } as const;
const LEVEL_SIGNS = { debug: ".", verbose: "-", notice: "*", warning: "#" } as const;
const TIMESTAMP_WIDTH = "2026-11-23 09:02:05.123".length;

/**
 * Returns a function that formats log lines of several nodes in aligned columns: the node, the local time,
 * and the role and level symbols that Redis uses. A line without a timestamp is indented as a continuation of
 * the previous line.
 */
export function createLogFormatter(names: readonly string[], colors: Colors): (line: LogLine) => string {
  const formatNode = createNodeNameFormatter(names, colors);
  return ({ node, time, role, level, message, hasTimestamp }) => {
    const timestamp =
      hasTimestamp && time !== null ? formatPreciseTimestamp(time) : "".padEnd(TIMESTAMP_WIDTH);
    const letter = role === null ? " " : ROLE_LETTERS[role];
    const sign = level === null ? " " : LEVEL_SIGNS[level];
    const text = level === "warning" ? colors.bold(escapeControlChars(message)) : escapeControlChars(message);
    return `${formatNode(node)}  ${colors.dim(timestamp)}  ${letter} ${sign} ${text}`;
  };
}
