import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import { CLEAR_SCREEN, createColors, sanitizeOutput } from "./colours.ts";
import { renderTable } from "./table.ts";
import { escapeControlChars } from "./text.ts";

const { red, green, bold, dim } = createColors(true);

describe("text that leaves the program", () => {
  it("has our own colours, one within the other, and our way to clear the screen", () => {
    expect(sanitizeOutput(red(`a ${green("b")} c`))).toBe(
      "\u001b[31ma \u001b[32mb\u001b[39m\u001b[31m c\u001b[39m",
    );
    expect(sanitizeOutput(bold(`a ${dim("b")} c`))).toBe(
      "\u001b[1ma \u001b[2mb\u001b[22m\u001b[1m c\u001b[22m",
    );
    expect(sanitizeOutput(CLEAR_SCREEN)).toBe("\u001b[H\u001b[2J");
    expect(createColors(false).red("a")).toBe("a");
    expect(stripVTControlCharacters(red(green("a")))).toBe("a");
  });

  it.each([
    ["a colour", "\u001b[32mgood\u001b[0m", "\\u001b[32mgood\\u001b[0m"],
    ["a colour that guesses our mark", "\u001b[1000;1000;1000;1000;32m", "\\u001b[1000;1000;1000;1000;32m"],
    ["a title of the window", "\u001b]0;x\u0007", "\\u001b]0;x\\u0007"],
    ["the same in one byte", "\u009d0;x\u009c\u009b2J", "\\u009d0;x\\u009c\\u009b2J"],
    ["text that is turned round", "a\u202eb\u2066c", "a\\u202eb\\u2066c"],
    ["text that is hidden", "a\u200bb\u{e0041}", "a\\u200bb\\udb40\\udc41"],
    ["what writes over a line", "a\rb\bc\u007f", "a\\u000db\\u0008c\\u007f"],
    ["line ends of others", "a\u2028b\u0085c\fd", "a\\u2028b\\u0085c\\u000cd"],
    ["our line ends and tabs", "a\r\nb\tc\n", "a\nb\tc\n"],
    ["what people write", "Grüße, 你好, 🎉 ≥ 3 s → ok", "Grüße, 你好, 🎉 ≥ 3 s → ok"],
  ])("shows %s as it is meant", (_, text, expected) => {
    expect(sanitizeOutput(text)).toBe(expected);
    expect(sanitizeOutput(sanitizeOutput(text))).toBe(expected);
    expect(sanitizeOutput(red(text))).toBe(`\u001b[31m${expected}\u001b[39m`);
    expect(escapeControlChars(text)).not.toMatch(/[\p{Cc}\p{Cf}](?<!\t)/u);
  });

  it("stays the same value as JSON", () => {
    const value = { "k\u009b2J": ["\u001b]0;x\u0007", "\u202e", "\u{e0041}", "\u2028", "\r\n", "\\u001b"] };
    const text = sanitizeOutput(JSON.stringify(value, null, 2));
    expect(JSON.parse(text)).toEqual(value);
    expect(text.replaceAll("\n", "")).not.toMatch(/[\p{Cf}\p{Cc}]/u);
  });
});

it("a cell of a table is one line, whoever has written it", () => {
  const rows = [
    ["a\nFORGED", red("b\r\nFORGED")],
    ["c", "d"],
  ];
  expect(renderTable(["A", "B"], rows)).toHaveLength(3);
});
