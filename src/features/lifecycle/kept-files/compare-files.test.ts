import { describe, expect, it } from "vitest";
import { hasNewerData, parseFilesDescription, type ServedFiles } from "./compare-files.ts";

const CRASHED_AT = 100_000;

const describeFiles = (fields: Partial<ServedFiles>): ServedFiles => ({
  startedAt: CRASHED_AT + 60_000,
  lastWriteAt: CRASHED_AT,
  isCurrent: true,
  isAfterPowerCut: false,
  activeAt: CRASHED_AT + 30_000,
  rdbFile: null,
  position: null,
  incr: { name: "appendonly.aof.1.incr.aof", bytes: 1 },
  tail: Buffer.from("B"),
  ...fields,
});

describe("parseFilesDescription", () => {
  it("parses the header and keeps the binary tail", () => {
    const content = Buffer.from("outdated yes 9 - - 12 my log.aof\n\xff\n", "latin1");
    expect(parseFilesDescription(content, 5)).toEqual({
      lastWriteAt: 5,
      isCurrent: false,
      isAfterPowerCut: true,
      activeAt: 9000,
      rdbFile: null,
      position: null,
      incr: { name: "my log.aof", bytes: 12 },
      tail: Buffer.from([0xff, 0x0a]),
    });
  });

  it.each(["", "\0\0\0", "current no 0 - - 12 ../secret\n"])("rejects %j", (text) => {
    expect(parseFilesDescription(Buffer.from(text), 5)).toBeNull();
  });
});

describe("hasNewerData", () => {
  // Each letter of the kept AOF is a write. The master's last write is B.
  it.each<[string, aof: string, leadMs: number, master: Partial<ServedFiles>, boolean]>([
    ["ends with the same write", "AB", 5, {}, false],
    ["caught up long after the master's last write", "AB", 20_000, {}, false],
    ["ends with the same command as an earlier snapshot", "AB", 20_000, { activeAt: CRASHED_AT }, true],
    ["was lagging", "A", 5, {}, false],
    ["stopped earlier, after a similar write", "BA", -20_000, {}, false],
    ["continues after the master's last write", "ABC", 5, {}, true],
    ["repeats the master's last write, so that its position is unknown", "BABA", 5, {}, false],
    ["was written much later", "XYZ", 20_000, {}, true],
    ["has writes while the master has none", "A", 5, { tail: Buffer.alloc(0) }, true],
    ["lost less than the master in a power cut", "ABC", 900, { isAfterPowerCut: true }, false],
    ["is much newer after a power cut", "ABC", 20_000, { isAfterPowerCut: true }, true],
    ["was written after that master had started", "XYZ", 60_001, {}, false],
  ])("compares a kept AOF that %s", (_, aof, leadMs, master, expected) => {
    const kept = describeFiles({ lastWriteAt: CRASHED_AT + leadMs });
    expect(hasNewerData(kept, Buffer.from(aof), describeFiles(master))).toBe(expected);
  });

  it.each([true, false])(
    "counts a later rewrite only against a master without evidence (current: %s)",
    (isCurrent) => {
      const kept = describeFiles({ lastWriteAt: CRASHED_AT + 20_000, incr: null });
      expect(hasNewerData(kept, Buffer.alloc(0), describeFiles({ isCurrent }))).toBe(!isCurrent);
    },
  );

  it.each([
    [50, false],
    [51, true],
  ])("compares RDB files of one history by offset (%i)", (offset, expected) => {
    const kept = describeFiles({ lastWriteAt: CRASHED_AT + 20_000, position: { replId: "a", offset } });
    const master = describeFiles({ isCurrent: false, position: { replId: "a", offset: 50 } });
    expect(hasNewerData(kept, Buffer.alloc(0), master)).toBe(expected);
  });
});
