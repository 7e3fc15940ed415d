import measureWidth from "fast-string-width";
import { toSingleLine } from "../base/errors.ts";

/** The maximum width of terminal output, in columns. */
export const TERMINAL_WIDTH = 100;

export interface Column {
  title: string;
  align?: "right";
  /**
   * If true, the column is dropped when the table is wider than the terminal. The last optional column is
   * dropped first.
   */
  optional?: boolean;
}

/** Creates a right-aligned table column, for numbers. */
export function alignRight(title: string): Column {
  return { title, align: "right" };
}

/** Formats a value for a table cell, or returns a dash if it is null. */
export function formatOrDash<T>(value: T | null, format: (value: T) => string = String): string {
  return value === null ? "-" : format(value);
}

/**
 * Renders a borderless table as lines without trailing spaces. A header given as a string is a left-aligned
 * column. Cells may contain color codes.
 */
export function renderTable(
  headers: readonly (string | Column)[],
  rows: readonly (readonly string[])[],
): string[] {
  const columns = headers.map((header): Column => (typeof header === "string" ? { title: header } : header));
  const lines = layOutTable(columns, rows);
  const droppableIndex = columns.findLastIndex((column) => column.optional === true);
  const widest = Math.max(...lines.map((line) => measureWidth(line)));
  if (widest <= TERMINAL_WIDTH || droppableIndex < 0) return lines;
  const dropColumn = <T>(items: readonly T[]) => items.filter((_, index) => index !== droppableIndex);
  return renderTable(dropColumn(columns), rows.map(dropColumn));
}

/** Separates the columns with two spaces and no borders, which is readable and easy to split with `awk`. */
function layOutTable(columns: readonly Column[], rows: readonly (readonly string[])[]): string[] {
  const lines = [columns.map(({ title }) => title), ...rows.map((row) => row.map(toSingleLine))];
  const widths = columns.map((_, index) =>
    lines.reduce((widest, cells) => Math.max(widest, measureWidth(cells[index] ?? "")), 0),
  );
  const padCell = (cell: string, index: number) => {
    const padding = " ".repeat((widths[index] ?? 0) - measureWidth(cell));
    return columns[index]?.align === "right" ? padding + cell : cell + padding;
  };
  return lines.map((cells) =>
    columns
      .map((_, index) => padCell(cells[index] ?? "", index))
      .join("  ")
      .trimEnd(),
  );
}

/** Wraps text at spaces into lines of at most `width` characters. Longer words are not split. */
export function wrapText(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = "";
  // A code span stays on one line, so that a command can be copied.
  const words = text.replaceAll(/`[^`]*`/g, (span) => span.replaceAll(" ", "\0")).split(" ");
  for (const word of words.map((each) => each.replaceAll("\0", " "))) {
    const extended = line === "" ? word : `${line} ${word}`;
    if (extended.length > width && line !== "") {
      lines.push(line);
      line = word;
    } else {
      line = extended;
    }
  }
  return [...lines, line];
}
