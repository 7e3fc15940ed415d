import { describe, expect, it } from "vitest";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";
import { formatTimestampedId, parseBackupManifest } from "./backup-manifest.ts";

describe("backup manifest", () => {
  it("derives the ID from local time, parses a valid manifest and rejects a damaged one", () => {
    const time = new Date(2026, 0, 2, 3, 4, 5).getTime();
    expect([formatTimestampedId("dump", time, 1), formatTimestampedId("dump", time, 2)]).toEqual([
      "dump-20260102-030405",
      "dump-20260102-030405-2",
    ]);
    const written = createManifestFixture("dump-1");
    expect(parseBackupManifest(JSON.stringify(written))).toEqual(written);
    for (const text of ["", "{}", "null", "[]", JSON.stringify({ ...written, schema: 1 })])
      expect(() => parseBackupManifest(text)).toThrow("the manifest is corrupted");
  });

  it("rejects a manifest that names another backup's file or has invalid values", () => {
    const createParseCall = (change: object) => () =>
      parseBackupManifest(JSON.stringify({ ...createManifestFixture("dump-1"), ...change }));
    for (const file of ["dump-2.rdb", "dump-1.rdb/../x", "dump-1.rdb.json", "dump-1-2.rdb", "../dump-1.rdb"])
      expect(createParseCall({ file })).toThrow("refers to a file that does not belong to this backup");
    for (const change of [
      { bytes: -1 },
      { databases: 1e9 },
      { time: "soon" },
      { id: "dump-1\n" },
      { cluster: "a; reboot" },
    ])
      expect(createParseCall(change)).toThrow("corrupted");
    expect(createParseCall({ time: "Fri, 02 Jan 2026 03:04:05 GMT" })()).toEqual(
      createManifestFixture("dump-1"),
    );
  });
});
