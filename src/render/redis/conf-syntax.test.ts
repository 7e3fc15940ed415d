import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { VedetteError } from "../../base/errors.ts";
import { splitArguments, parseRedisConf } from "../../config/conf-parser.ts";
import { formatConfLine, quoteConfArgument } from "./conf-syntax.ts";

/**
 * Generates text with a high share of quotes, whitespace and control characters. Excludes NUL, which a C
 * string cannot contain.
 */
const trickyText = fc
  .array(
    fc.oneof(
      fc.constantFrom(
        ...Array.from(" \t\n\r\u000b\f\b\u0007\u001f\u007f\"'\\#xna0é€😀\u0085\u00a0\u2028\ufeff"),
      ),
      fc.string({ unit: "grapheme", maxLength: 2 }),
    ),
    { maxLength: 12 },
  )
  .map((pieces) => pieces.join("").replaceAll("\0", ""));

describe("argument quoting", () => {
  it.each([
    ["plain", "plain"],
    ["256mb", "256mb"],
    ["/var/lib/redis", "/var/lib/redis"],
    ["::1", "::1"],
    ["", '""'],
    ["a b", '"a b"'],
    ["#x", '"#x"'],
    ["x#", "x#"],
    ['say "hi"', '"say \\"hi\\""'],
    ["back\\slash", '"back\\\\slash"'],
    ["it's", `"it's"`],
    ["two\nlines", '"two\\nlines"'],
    ["\u0001", '"\\x01"'],
    ["\u007f", '"\\x7f"'],
  ])("quotes %j as Redis expects", (arg, expected) => expect(quoteConfArgument(arg)).toBe(expected));

  it("round-trips arbitrary arguments through Redis's argument splitting", async () => {
    await fc.assert(
      fc.property(fc.array(trickyText, { minLength: 1, maxLength: 5 }), (args) => {
        const line = formatConfLine({ name: "user", args });
        expect(line).not.toMatch(/[\n\r]/);
        expect(splitArguments(line)).toEqual(["user", ...args]);
      }),
      { numRuns: 1000 },
    );
  });

  it("round-trips a file with several directives", async () => {
    const directive = fc.record({
      name: fc.constantFrom("save", "user", "sentinel"),
      args: fc.array(trickyText, { maxLength: 4 }),
    });
    await fc.assert(
      fc.property(fc.array(directive), (directives) => {
        const text = directives.map((line) => `# note\n${formatConfLine(line)}\n`).join("\n");
        expect(parseRedisConf(text).map(({ name, args }) => ({ name, args }))).toEqual(directives);
      }),
    );
  });
});

describe("argument splitting, compatible with sdssplitargs", () => {
  it.each<[string, string[] | null]>([
    ["  a  b\tc  ", ["a", "b", "c"]],
    ["", []],
    [`a'b c'`, ["ab c"]],
    [`'it\\'s' 'a\\n'`, ["it's", "a\\n"]],
    [String.raw`"\x41\n\t\q\xzz"`, ["A\n\tqxzz"]],
    [String.raw`"\xc3\xa9"`, ["é"]],
    [`plain\\n`, ["plain\\n"]],
    [`"a"b`, null],
    [`'a'b`, null],
    [`"a`, null],
    [`'a`, null],
    [`"a\\`, null],
    [`a "" ''`, ["a", "", ""]],
    ["a\0b c", ["a"]],
  ])("splits %j as Redis does", (text, expected) => expect(splitArguments(text)).toEqual(expected));
});

describe("configuration parsing", () => {
  it("skips comments and blank lines, lowercases names, and keeps line numbers and trailing # text", () => {
    expect(
      parseRedisConf('# c\r\n\n  PORT 6379\r\n\t# d\nappendfsync no # max\nsentinel monitor "m" ::1 1 2\n'),
    ).toEqual([
      { name: "port", args: ["6379"], line: 3 },
      { name: "appendfsync", args: ["no", "#", "max"], line: 5 },
      { name: "sentinel", args: ["monitor", "m", "::1", "1", "2"], line: 6 },
    ]);
  });

  it("reports the number of a line with unbalanced quotes", () => {
    expect(() => parseRedisConf('a b\nc "d\n')).toThrow(VedetteError);
    expect(() => parseRedisConf('a b\nc "d\n')).toThrow("line 2 has unbalanced quotes");
  });
});
