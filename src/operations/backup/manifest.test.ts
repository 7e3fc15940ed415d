import { describe, expect, it } from "vitest";
import { createManifestFixture } from "../../../test/kit/backup-manifest.ts";
import { formatTimestampedId, parseBackupManifest } from "./manifest.ts";

describe("a manifest", () => {
  it("has a name after the local time, and is read back only when it is one", () => {
    const time = new Date(2026, 0, 2, 3, 4, 5).getTime();
    expect([formatTimestampedId("dump", time, 1), formatTimestampedId("dump", time, 2)]).toEqual([
      "dump-20260102-030405",
      "dump-20260102-030405-2",
    ]);
    const written = createManifestFixture("dump-1");
    expect(parseBackupManifest(JSON.stringify(written))).toEqual(written);
    for (const text of ["", "{}", "null", "[]", JSON.stringify({ ...written, schema: 1 })])
      expect(() => parseBackupManifest(text)).toThrow("its manifest is damaged");
  });

  it("is none of ours when it names what another one has, or figures that nothing has", () => {
    const createParseCall = (change: object) => () =>
      parseBackupManifest(JSON.stringify({ ...createManifestFixture("dump-1"), ...change }));
    for (const file of ["dump-2.rdb", "dump-1.rdb/../x", "dump-1.rdb.json", "dump-1-2.rdb", "../dump-1.rdb"])
      expect(createParseCall({ file })).toThrow("names a file that is not its own");
    for (const change of [
      { bytes: -1 },
      { databases: 1e9 },
      { time: "soon" },
      { id: "dump-1\n" },
      { cluster: "a; reboot" },
    ])
      expect(createParseCall(change)).toThrow("damaged");
    expect(createParseCall({ time: "Fri, 02 Jan 2026 03:04:05 GMT" })()).toEqual(
      createManifestFixture("dump-1"),
    );
  });
});
