import { expect, it } from "vitest";
import { affectsDataLoading, findDataOrphaningSettingChange } from "./orphaned-data.ts";

const AOF = "/old/appendonlydir";
const RDB = "/old/dump.rdb";
const NEW_AOF = "/new/appendonlydir";
const AOF_CONF = 'dir "/old"\nappendonly yes';

/** Returns the orphaned data of a node that ran with `last`, has `files`, and starts with `next`. */
function findOrphaned(last: string, next: string, files: readonly string[] = [AOF, RDB]) {
  return findDataOrphaningSettingChange(last, next, {
    getSize: (path) => (files.includes(path) ? 1 : 0),
    resolvePath: (path) => path.replace(/^\/link\//, "/old/"),
    containsCommand: (path, command) => path === AOF && command === "flushall",
  });
}

it.each([
  [AOF_CONF, `${AOF_CONF}\nmaxmemory 5mb`],
  [AOF_CONF, 'dir "/link"\nappendonly yes\nappendfilename "appendonly.aof"'],
  [AOF_CONF, `${AOF_CONF}\ndatabases 32`],
  [AOF_CONF, `${AOF_CONF}\nrename-command KEYS x`],
  [`${AOF_CONF}\nrename-command FLUSHALL x`, `${AOF_CONF}\nrename-command flushall x`],
  ["dir /old", "dir /old\nappendonly no"],
])("finds no orphaned data when %j changes to %j", (last, next) => {
  expect(findOrphaned(last, next)).toBeNull();
});

it.each([
  [AOF_CONF, 'dir "/new"\nappendonly yes', [AOF], "dir", { from: "/old", to: "/new", targetHasData: false }],
  [AOF_CONF, 'dir "/new"\nappendonly yes', [AOF, NEW_AOF], "dir", { targetHasData: true }],
  [AOF_CONF, `${AOF_CONF}\nappenddirname b`, [AOF], "appenddirname", { from: AOF, to: "/old/b" }],
  ["dir /old", "dir /old\ndbfilename b", [RDB], "dbfilename", { from: RDB, to: "/old/b" }],
  [AOF_CONF, `${AOF_CONF}\nappendfilename b`, [AOF], "appendfilename", null],
  ["dir /old", AOF_CONF, [RDB, AOF], "appendonly", null], // the AOF dates from before it was disabled
  [AOF_CONF, "dir /old", [AOF, RDB], "appendonly", null],
  [AOF_CONF, `${AOF_CONF}\ndatabases 2`, [AOF], "databases", null],
  [AOF_CONF, `${AOF_CONF}\nrename-command FLUSHALL x`, [AOF], "rename-command", null],
  [`${AOF_CONF}\nrename-command HSET flushall`, AOF_CONF, [AOF], "rename-command", null],
  [
    `${AOF_CONF}\nrename-command HSET flushall`,
    `${AOF_CONF}\nrename-command HSET b`,
    [AOF],
    "rename-command",
    null,
  ],
])("finds orphaned data when %j changes to %j with files %s", (last, next, files, setting, move) => {
  expect(findOrphaned(last, next, files)).toMatchObject({ setting, move, hasData: true });
});

it("reports no existing orphaned data if it was moved manually or never existed", () => {
  expect(findOrphaned(AOF_CONF, 'dir "/new"\nappendonly yes', [NEW_AOF])).toMatchObject({
    setting: "dir",
    hasData: false,
  });
  expect(findOrphaned(AOF_CONF, `${AOF_CONF}\nappendfilename b`, [AOF, `${AOF}/b.manifest`])).toBeNull();
});

it("distinguishes changes that affect data loading from other changes", () => {
  const change = (name: string) => [{ name, from: [], to: [] }];
  expect(affectsDataLoading(change("dir"))).toBe(true);
  expect(affectsDataLoading(change("databases"))).toBe(true);
  expect(affectsDataLoading(change("maxmemory"))).toBe(false);
});
