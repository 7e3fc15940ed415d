import { stripVTControlCharacters } from "node:util";
import Table from "cli-table3";
import { toSingleLine } from "../base/errors.ts";

/** The maximum width of terminal output, in columns. */
export const TERMINAL_WIDTH = 100;

/**
 * A table style without borders and with two spaces between columns, which is readable and easy to split with
 * `awk`.
 */
const BORDERLESS = {
  top: "",
  "top-mid": "",
  "top-left": "",
  "top-right": "",
  bottom: "",
  "bottom-mid": "",
  "bottom-left": "",
  "bottom-right": "",
  left: "",
  "left-mid": "",
  mid: "",
  "mid-mid": "",
  right: "",
  "right-mid": "",
  middle: "  ",
};

interface Column {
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
  const widest = Math.max(...lines.map((line) => stripVTControlCharacters(line).length));
  if (widest <= TERMINAL_WIDTH || droppableIndex < 0) return lines;
  const dropColumn = <T>(items: readonly T[]) => items.filter((_, index) => index !== droppableIndex);
  return renderTable(dropColumn(columns), rows.map(dropColumn));
}

function layOutTable(columns: readonly Column[], rows: readonly (readonly string[])[]): string[] {
  const cliTable = new Table({
    chars: BORDERLESS,
    style: { head: [], border: [], "padding-left": 0, "padding-right": 0 },
    colAligns: columns.map((column) => column.align ?? "left"),
  });
  cliTable.push(
    columns.map((column) => column.title),
    ...rows.map((row) => row.map(toSingleLine)),
  );
  return cliTable
    .toString()
    .split("\n")
    .map((line) => line.trimEnd());
}

/** Wraps text at spaces into lines of at most `width` characters. Longer words are not split. */
export function wrapText(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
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
