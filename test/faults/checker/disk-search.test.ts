import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { getReceipt, listCommands } from "../../workload/actions.ts";
import { searchLocalFiles, searchRemoteFiles, type ClusterDirs } from "./disk-search.ts";

const DATA_FILES = [
  "redis/a/data/dump.rdb",
  "redis/a/data/appendonlydir/appendonly.aof.1.incr.aof",
  "redis/a/data/appendonlydir/temp-appendonly.aof.incr",
  "redis/a/data/held/copies/7/appendonly.aof.2.base.rdb",
  "lost-writes/3.aof",
];
const OTHER_FILES = [
  "redis/a/data/temp-42.rdb",
  "redis/a/data/temp-rewriteaof-bg-42.aof",
  "redis/a/data/held/copies/7.label",
  "redis/a/data/held/archive/appendonly.aof.1.incr.aof",
  "lost-writes/3.json",
  "backups/dump.rdb",
];

const encodeWrite = (number: number) =>
  Buffer.concat(listCommands({ number, action: { kind: "count" } }).map(encodeRespCommand));
const runScript = async (script: string) => spawnSync("sh", ["-ec", script], { encoding: "utf8" }).stdout;

it.each([
  ["on this machine", searchLocalFiles],
  ["with a shell", (dirs: ClusterDirs) => searchRemoteFiles(dirs, runScript)],
])("finds the complete writes in the data files %s", async (_, search) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-disk-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const incompleteTransaction = encodeWrite(101).subarray(0, -20);
  for (const [number, file] of [...DATA_FILES, ...OTHER_FILES].entries()) {
    mkdirSync(dirname(join(dir, file)), { recursive: true });
    writeFileSync(join(dir, file), Buffer.concat([encodeWrite(number), incompleteTransaction]));
  }
  const receipts = await search({ stateDir: dir, serverRoot: dir });
  expect(receipts.toSorted()).toEqual(DATA_FILES.map((_, number) => getReceipt({ number })));
});
