import { expect, it } from "vitest";
import type { FilePosition } from "../../state/stop-record.ts";
import { checkMasterFiles, judgeFiles, type FileComparison } from "./stopped-files-decision.ts";

const aof = (sequence: number, bytes: number): FilePosition => ({ format: "aof", sequence, bytes });
const rdb = (replId: string | null, offset: number | null): FilePosition => ({
  format: "rdb",
  replId,
  offset,
});

function compare(
  recorded: FilePosition,
  position: FilePosition | null,
  {
    node = "a",
    dataId = "id",
    wasInSync = true,
  }: { node?: string; dataId?: string | null; wasInSync?: boolean } = {},
): FileComparison {
  return { node, recorded: { at: 0, dataId: "id", position: recorded, wasInSync }, dataId, position };
}

it.each([
  ["same", compare(aof(2, 50), aof(2, 50))],
  ["same", compare(aof(2, 50), aof(2, 50), { dataId: null })],
  ["same", compare(rdb(null, null), rdb(null, null))],
  ["continued", compare(aof(2, 50), aof(3, 0))],
  ["continued", compare(rdb("x", 50), rdb("y", 60))],
  ["older", compare(aof(2, 50), aof(2, 49))],
  ["older", compare(aof(2, 0), aof(1, 900))],
  ["older", compare(rdb("x", 50), rdb("x", 49))],
  ["older", compare(rdb("x", 0), rdb(null, null))],
  ["other", compare(aof(2, 50), aof(9, 0), { dataId: "another" })],
  ["other", compare(aof(2, 50), rdb("x", 90))],
  ["missing", compare(aof(2, 50), null)],
])("judges the files of case %# as %s", (verdict, comparison) => {
  expect(judgeFiles(comparison)).toBe(verdict);
});

it("leaves an empty master to safe start, unless a replica was reverted", () => {
  const [empty, intact] = [compare(aof(1, 9), null), compare(aof(1, 9), aof(1, 9), { node: "c" })];
  expect(checkMasterFiles("starting", "a", [empty, intact])).toBeNull();
  const reverted = compare(aof(1, 9), aof(1, 0), { node: "b" });
  expect(checkMasterFiles("starting", "a", [empty, reverted, intact])?.next).toMatch(
    /last writes, run `vedette up --force-master c`.*instead, run `vedette up --force-master b`/,
  );
});

it("does not advise a replica that was out of sync at the stop", () => {
  const lagging = compare(aof(1, 9), aof(1, 9), { node: "b", wasInSync: false });
  const refusal = checkMasterFiles("starting", "a", [compare(aof(1, 9), aof(1, 0)), lagging]);
  expect(refusal?.next).not.toContain("--force-master b");
});
