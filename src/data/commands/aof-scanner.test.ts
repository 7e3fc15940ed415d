import { Readable } from "node:stream";
import { describe, expect, it } from "vitest";
import { AofScanner, findAofOffsetAfterTime } from "./aof-scanner.ts";
import { parseAofManifest } from "../../redis/aof-manifest.ts";

const encodeCommand = (...argv: string[]) =>
  `*${argv.length}\r\n${argv.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`).join("")}`;

function scan(text: string, chunkSize = text.length): AofScanner {
  const scanner = new AofScanner();
  const bytes = Buffer.from(text);
  for (let offset = 0; offset < bytes.length; offset += chunkSize)
    scanner.push(bytes.subarray(offset, offset + chunkSize));
  return scanner;
}

describe("AOF manifest parsing", () => {
  it("returns the base and the incremental files in order, and omits history files", () => {
    const text = [
      "file appendonly.aof.2.base.rdb seq 2 type b",
      "file appendonly.aof.1.incr.aof seq 1 type h",
      "file appendonly.aof.2.incr.aof seq 2 type i startoffset 12",
      'file "append only.3.incr.aof" seq 3 type i',
      "",
    ].join("\n");
    expect(parseAofManifest(text)).toEqual({
      base: "appendonly.aof.2.base.rdb",
      increments: ["appendonly.aof.2.incr.aof", "append only.3.incr.aof"],
    });
    expect(parseAofManifest("")).toEqual({ base: null, increments: [] });
  });

  it.each(["file a seq x type b", "file ../a seq 1 type b", "nonsense", "file a seq 1 type z"])(
    "rejects the malformed line: %s",
    (text) => expect(parseAofManifest(text)).toBeNull(),
  );
});

describe("AOF scanner", () => {
  const text = `${encodeCommand("SELECT", "0")}#TS:100\r\n${encodeCommand("SET", "a", "x\r\n#TS:999\r\n")}#TS:101\r\n${encodeCommand("DEL", "ü")}`;

  it("passes on the same commands and databases however the input is cut", () => {
    const bytes = Buffer.from(text + encodeCommand("select", "12") + encodeCommand("SET", "", "$1\r\n"));
    const scanInChunks = (size: number) => {
      const commands: unknown[] = [];
      const scanner = new AofScanner({
        maxArgBytes: Infinity,
        onCommand: ({ argv, start, end, time, db }) =>
          commands.push([argv.map(String), start, end, time, db]),
      });
      for (let offset = 0; offset < bytes.length; offset += size)
        scanner.push(bytes.subarray(offset, offset + size));
      return [commands, scan(String(bytes), size).db];
    };
    const expected = scanInChunks(1);
    expect(expected).toEqual([
      expect.arrayContaining([[["SET", "", "$1\r\n"], expect.anything(), bytes.length, 101, 12]]),
      12,
    ]);
    for (let size = 2; size <= bytes.length; size++) expect(scanInChunks(size)).toEqual(expected);
  });

  it.each([1, 2, 3, 7, 1000])("parses input that arrives in chunks of %i bytes", (chunkSize) => {
    const scanner = scan(text + encodeCommand("SET", "b", "2").slice(0, -3), chunkSize);
    expect(scanner).toMatchObject({
      completeBytes: Buffer.byteLength(text),
      firstTime: 100,
      lastTime: 101,
      parseError: null,
    });
  });

  it("reports whether a command precedes the first time annotation", () => {
    expect(scan(text).startsWithTime).toBe(false);
    expect(scan(`#TS:99\r\n${text}`).startsWithTime).toBe(true);
  });

  it("finds the first command after a given second, and ignores annotations inside values", async () => {
    const find = (second: number, aof = text) =>
      findAofOffsetAfterTime(Readable.from([Buffer.from(aof)]), second);
    expect(await find(99)).toBe(text.indexOf("*3"));
    expect(await find(100)).toBe(text.lastIndexOf("*2"));
    expect(await find(101)).toBeNull();
    await expect(find(101, `${text}damaged\r\n`)).rejects.toThrow("expected a command");
  });

  it("reports a timestamp only if the input has a timestamp annotation", () => {
    expect(scan("#TS:5\r\n")).toMatchObject({ completeBytes: 7, firstTime: 5 });
    expect(scan("#some other remark\r\n")).toMatchObject({ firstTime: null, parseError: null });
    expect(scan("")).toMatchObject({ completeBytes: 0, firstTime: null });
  });

  it.each([
    ["SET a 1\r\n", /expected a command/],
    ["*1\r\nPING\r\n", /expected the length of a value/],
    ["*1\r\n$-1\r\n", /expected the length/],
    ["*0\r\n", /expected a command/],
    ["*".repeat(2_000), /a header line is too long/],
  ])("reports a parse error for the corrupt input %j", (damaged, expectedError) => {
    const valid = encodeCommand("SET", "a", "1");
    const scanner = scan(valid + damaged);
    expect([scanner.completeBytes, scanner.parseError]).toEqual([
      valid.length,
      expect.stringMatching(expectedError),
    ]);
  });
});
