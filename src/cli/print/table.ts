import { stripVTControlCharacters } from "node:util";
import Table from "cli-table3";
import { toSingleLine } from "../../errors.ts";

/** The width that every screen keeps to. */
export const TERMINAL_WIDTH = 100;

/** No lines, columns two blanks apart: what people can read and `awk` can split. */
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
  /** Left out, the last one first, when the table would be wider than the screen. */
  optional?: boolean;
}

/** A column of numbers. */
export function alignRight(title: string): Column {
  return { title, align: "right" };
}

/** A cell: a dash for what is not known. */
export function formatOrDash<T>(value: T | null, format: (value: T) => string = String): string {
  return value === null ? "-" : format(value);
}

/** Lines of a table without borders or trailing blanks. A title alone is a column of words. Cells may hold colour codes. */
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

/** `text` broken at blanks into lines of at most `width`; words that are longer stay whole. */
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
