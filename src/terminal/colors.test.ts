import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import { canUseColors, createClearScreenSequence, createColors, sanitizeOutput } from "./colors.ts";
import { alignRight, renderTable } from "./table.ts";
import { escapeControlChars } from "../base/control-characters.ts";

const { red, green, bold, dim } = createColors(true);

describe("output sanitizing", () => {
  it("keeps Vedette's own nested colors and its clear-screen sequence", () => {
    expect(sanitizeOutput(red(`a ${green("b")} c`))).toBe(
      "\u001b[31ma \u001b[32mb\u001b[39m\u001b[31m c\u001b[39m",
    );
    expect(sanitizeOutput(bold(`a ${dim("b")} c`))).toBe(
      "\u001b[1ma \u001b[2mb\u001b[22m\u001b[1m c\u001b[22m",
    );
    expect(sanitizeOutput(createClearScreenSequence())).toBe("\u001b[H\u001b[2J");
    expect(createColors(false).red("a")).toBe("a");
    expect(stripVTControlCharacters(red(green("a")))).toBe("a");
  });

  it.each([
    ["an untrusted color sequence", "\u001b[32mgood\u001b[0m", "\\u001b[32mgood\\u001b[0m"],
    [
      "a color sequence with a guessed marker",
      "\u001b[1000;1000;1000;1000;32m",
      "\\u001b[1000;1000;1000;1000;32m",
    ],
    ["a window title sequence", "\u001b]0;x\u0007", "\\u001b]0;x\\u0007"],
    ["single-byte C1 control sequences", "\u009d0;x\u009c\u009b2J", "\\u009d0;x\\u009c\\u009b2J"],
    ["bidirectional overrides", "a\u202eb\u2066c", "a\\u202eb\\u2066c"],
    ["invisible characters", "a\u200bb\u{e0041}", "a\\u200bb\\udb40\\udc41"],
    ["characters that overwrite a line", "a\rb\bc\u007f", "a\\u000db\\u0008c\\u007f"],
    ["nonstandard line breaks", "a\u2028b\u0085c\fd", "a\\u2028b\\u0085c\\u000cd"],
    ["newlines and tabs", "a\r\nb\tc\n", "a\nb\tc\n"],
    ["ordinary Unicode text", "Grüße, 你好, 🎉 ≥ 3 s → ok", "Grüße, 你好, 🎉 ≥ 3 s → ok"],
  ])("renders %s safely", (_, text, expected) => {
    expect(sanitizeOutput(text)).toBe(expected);
    expect(sanitizeOutput(sanitizeOutput(text))).toBe(expected);
    expect(sanitizeOutput(red(text))).toBe(`\u001b[31m${expected}\u001b[39m`);
    expect(escapeControlChars(text)).not.toMatch(/[\p{Cc}\p{Cf}](?<!\t)/u);
  });

  it("preserves the parsed value of JSON output", () => {
    const value = { "k\u009b2J": ["\u001b]0;x\u0007", "\u202e", "\u{e0041}", "\u2028", "\r\n", "\\u001b"] };
    const text = sanitizeOutput(JSON.stringify(value, null, 2));
    expect(JSON.parse(text)).toEqual(value);
    expect(text.replaceAll("\n", "")).not.toMatch(/[\p{Cf}\p{Cc}]/u);
  });
});

it("keeps a table cell on one line even if it contains line breaks", () => {
  const rows = [
    ["a\nFORGED", red("b\r\nFORGED")],
    ["c", "d"],
  ];
  expect(renderTable(["A", "B"], rows)).toHaveLength(3);
});

it("aligns table columns that contain colors and double-width characters", () => {
  const rows = [
    [red("a"), "1", "x"],
    ["你好", green("200"), ""],
  ];
  const lines = renderTable(["K", alignRight("N"), "NOTE"], rows).map((line) =>
    stripVTControlCharacters(line),
  );
  expect(lines).toEqual(["K       N  NOTE", "a       1  x", "你好  200"]);
});

it.each([
  [{}, true],
  [{ TERM: "dumb" }, false],
  [{ TERM: "dumb", FORCE_COLOR: "1" }, true],
  [{ NO_COLOR: "" }, true],
  [{ NO_COLOR: "1", FORCE_COLOR: "1" }, false],
])("with the environment %j, allows colors: %s", (env, expected) => {
  expect(canUseColors(env)).toBe(expected);
});
