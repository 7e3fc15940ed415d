import { describe, expect, it } from "vitest";
import {
  compareKeptFiles,
  parseFilesDescription,
  type Comparison,
  type KeptSet,
  type ServedFiles,
} from "./compare-files.ts";

const CRASHED_AT = 100_000;

/** Builds an AOF in which each letter is a write of 64 bytes. */
const buildAof = (writes: string) =>
  Buffer.from(writes.replaceAll(/./g, (letter) => `*${letter.repeat(63)}`));

const describeFiles = (fields: Partial<ServedFiles>): ServedFiles => ({
  node: "master",
  startedAt: CRASHED_AT + 60_000,
  lastWriteAt: CRASHED_AT,
  isCurrent: true,
  isAfterPowerCut: false,
  cleanStopRole: null,
  activeAt: CRASHED_AT + 30_000,
  historyId: null,
  isPreserved: false,
  rdbFile: null,
  position: null,
  incr: { name: "appendonly.aof.1.incr.aof", bytes: 1 },
  tail: buildAof("AB"),
  ...fields,
});

describe("parseFilesDescription", () => {
  it("parses the header and keeps the binary tail", () => {
    const content = Buffer.from("outdated power-cut 9 a1 yes - - 2 my log.aof\n\xff\n", "latin1");
    expect(parseFilesDescription(content, 5)).toEqual({
      lastWriteAt: 5,
      isCurrent: false,
      isAfterPowerCut: true,
      cleanStopRole: null,
      activeAt: 9000,
      historyId: "a1",
      isPreserved: true,
      rdbFile: null,
      position: null,
      incr: { name: "my log.aof", bytes: 2 },
      tail: Buffer.from([0xff, 0x0a]),
    });
  });

  it.each(["", "\0\0\0", "current crash 0 - no - - 1 ../secret\nA", "current crash 0 - no - - 1 a.aof\n"])(
    "rejects %j",
    (text) => {
      expect(parseFilesDescription(Buffer.from(text), 5)).toBeNull();
    },
  );
});

describe("compareKeptFiles", () => {
  const compare = (aof: string, leadMs: number, master: Partial<ServedFiles>, kept: Partial<KeptSet> = {}) =>
    compareKeptFiles(
      {
        ...describeFiles({ node: "replica", lastWriteAt: CRASHED_AT + leadMs }),
        ...(aof === "" && { incr: null }),
        aofEnd: buildAof(aof),
        hasTempAof: false,
        ...kept,
      },
      describeFiles(master),
    );
  const BUSY = { activeAt: CRASHED_AT };
  const UNOBSERVED = { activeAt: null };
  const POWER_CUT = { isAfterPowerCut: true, activeAt: null };
  const NO_WRITES = { incr: null, tail: buildAof("") };

  // The master's AOF is AB. Unless it is BUSY, it was idle for its last 30 s.
  it.each<[string, aof: string, leadMs: number, master: Partial<ServedFiles>, Comparison]>([
    ["ends with the same write", "AB", 5, BUSY, "not-newer"],
    ["ends with the same write after a power cut", "AB", 5, POWER_CUT, "not-newer"],
    ["caught up long after the master's last write", "AB", 20_000, {}, "not-newer"],
    ["ends with the same command as an earlier snapshot", "AB", 20_000, BUSY, "newer"],
    ["ends with the same command much later than an unobserved master", "AB", 20_000, UNOBSERVED, "unknown"],
    ["ends with the same repeated command as a busy master", "ABB", 5, BUSY, "unknown"],
    ["ends with the same repeated command as an idle master", "ABB", 5, {}, "not-newer"],
    ["was lagging", "A", 5, BUSY, "not-newer"],
    ["ends with a command that the master repeats", "A", 5, { tail: buildAof("AAB") }, "unknown"],
    ["shares no write with the master", "XYZ", 5, {}, "unknown"],
    ["stopped earlier, after a similar write", "BA", -20_000, BUSY, "not-newer"],
    [
      "stopped before a master without evidence wrote its files",
      "XYZ",
      -20_000,
      { isCurrent: false },
      "unknown",
    ],
    ["continues after the master's last write", "ABC", 5, {}, "newer"],
    ["continues after that write, on a host whose clock is behind", "ABC", -500, {}, "unknown"],
    ["repeats the master's last write, so that its position is unknown", "BABA", 5, {}, "unknown"],
    ["was written much later", "XYZ", 20_000, {}, "newer"],
    ["has writes while the master has none", "A", 5, NO_WRITES, "newer"],
    ["was written just before the master's rewrite", "A", -5, { ...NO_WRITES, ...BUSY }, "unknown"],
    ["lost less than the master in a power cut", "ABC", 900, POWER_CUT, "unknown"],
    ["is much newer after a power cut", "ABC", 20_000, POWER_CUT, "newer"],
    ["was rewritten while the master was idle", "", 20_000, {}, "not-newer"],
    ["was rewritten just before the crash", "", 5, BUSY, "unknown"],
    ["was rewritten later than the files of an unobserved master", "", 20_000, UNOBSERVED, "unknown"],
    [
      "was rewritten later than the files of a master without evidence",
      "",
      20_000,
      { isCurrent: false },
      "newer",
    ],
  ])("compares a kept AOF that %s", (_, aof, leadMs, master, expected) => {
    expect(compare(aof, leadMs, master)).toBe(expected);
  });

  it("cannot compare files that were written after the master's start", () => {
    expect(compare("XYZ", 60_001, {}, { activeAt: CRASHED_AT + 61_000 })).toBe("unknown");
  });

  it.each([
    [false, "contained"],
    [true, "unknown"],
  ])("recognizes the master's own files unless they have a temporary AOF (%s)", (hasTempAof, expected) => {
    expect(compare("AB", 0, { isCurrent: false }, { node: "master", hasTempAof })).toBe(expected);
    expect(compare("", 0, { isCurrent: false }, { node: "master", hasTempAof })).toBe(expected);
  });

  it.each([
    [50, "contained"],
    [51, "newer"],
  ])("compares RDB files of one history by offset (%i)", (offset, expected) => {
    const master = { isCurrent: false, position: { replId: "a", offset: 50 } };
    expect(compare("", 20_000, master, { position: { replId: "a", offset } })).toBe(expected);
  });
});
