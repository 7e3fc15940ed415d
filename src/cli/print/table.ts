import { stripVTControlCharacters } from "node:util";
import Table from "cli-table3";
import { oneLine } from "../../errors.ts";

/** The width that every screen keeps to. */
export const WIDTH = 100;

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
export function right(title: string): Column {
  return { title, align: "right" };
}

/** A cell: a dash for what is not known. */
export function orDash<T>(value: T | null, print: (value: T) => string = String): string {
  return value === null ? "-" : print(value);
}

/** Lines of a table without borders or trailing blanks. A title alone is a column of words. Cells may hold colour codes. */
export function table(heads: readonly (string | Column)[], rows: readonly (readonly string[])[]): string[] {
  const columns = heads.map((head): Column => (typeof head === "string" ? { title: head } : head));
  const lines = draw(columns, rows);
  const surplus = columns.findLastIndex((column) => column.optional === true);
  const widest = Math.max(...lines.map((line) => stripVTControlCharacters(line).length));
  if (widest <= WIDTH || surplus < 0) return lines;
  const others = <T>(all: readonly T[]) => all.filter((_, at) => at !== surplus);
  return table(others(columns), rows.map(others));
}

function draw(columns: readonly Column[], rows: readonly (readonly string[])[]): string[] {
  const built = new Table({
    chars: BORDERLESS,
    style: { head: [], border: [], "padding-left": 0, "padding-right": 0 },
    colAligns: columns.map((column) => column.align ?? "left"),
  });
  built.push(
    columns.map((column) => column.title),
    ...rows.map((row) => row.map(oneLine)),
  );
  return built
    .toString()
    .split("\n")
    .map((line) => line.trimEnd());
}

/** `text` broken at blanks into lines of at most `width`; words that are longer stay whole. */
export function wrap(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    const longer = line === "" ? word : `${line} ${word}`;
    if (longer.length > width && line !== "") {
      lines.push(line);
      line = word;
    } else {
      line = longer;
    }
  }
  return [...lines, line];
}
