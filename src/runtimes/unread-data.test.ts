import { expect, it } from "vitest";
import { concernsData, unreadData } from "./unread-data.ts";

const AOF = "/old/appendonlydir";
const RDB = "/old/dump.rdb";
const NEW = "/new/appendonlydir";
const ON = 'dir "/old"\nappendonly yes';

/** The data left behind by a node that ran with `last`, has `files`, and starts with `next`. */
function left(last: string, next: string, files: readonly string[] = [AOF, RDB]) {
  return unreadData(last, next, {
    size: (path) => (files.includes(path) ? 1 : 0),
    real: (path) => path.replace(/^\/link\//, "/old/"),
    mentions: (path, command) => path === AOF && command === "flushall",
  });
}

it.each([
  [ON, `${ON}\nmaxmemory 5mb`],
  [ON, 'dir "/link"\nappendonly yes\nappendfilename "appendonly.aof"'],
  [ON, `${ON}\ndatabases 32`],
  [ON, `${ON}\nrename-command KEYS x`],
  [`${ON}\nrename-command FLUSHALL x`, `${ON}\nrename-command flushall x`],
  ["dir /old", "dir /old\nappendonly no"],
])("%j and then %j leaves nothing", (last, next) => {
  expect(left(last, next)).toBeNull();
});

it.each([
  [ON, 'dir "/new"\nappendonly yes', [AOF], "dir", { from: "/old", to: "/new", taken: false }],
  [ON, 'dir "/new"\nappendonly yes', [AOF, NEW], "dir", { taken: true }],
  [ON, `${ON}\nappenddirname b`, [AOF], "appenddirname", { from: AOF, to: "/old/b" }],
  ["dir /old", "dir /old\ndbfilename b", [RDB], "dbfilename", { from: RDB, to: "/old/b" }],
  [ON, `${ON}\nappendfilename b`, [AOF], "appendfilename", null],
  ["dir /old", ON, [RDB, AOF], "appendonly", null], // from before it was switched off
  [ON, "dir /old", [AOF, RDB], "appendonly", null],
  [ON, `${ON}\ndatabases 2`, [AOF], "databases", null],
  [ON, `${ON}\nrename-command FLUSHALL x`, [AOF], "rename-command", null],
  [`${ON}\nrename-command HSET flushall`, ON, [AOF], "rename-command", null],
  [`${ON}\nrename-command HSET flushall`, `${ON}\nrename-command HSET b`, [AOF], "rename-command", null],
])("%j and then %j leaves %s", (last, next, files, setting, move) => {
  expect(left(last, next, files)).toMatchObject({ setting, move, written: true });
});

it("has nothing to leave once the data has followed by hand, or was never there", () => {
  expect(left(ON, 'dir "/new"\nappendonly yes', [NEW])).toMatchObject({ setting: "dir", written: false });
  expect(left(ON, `${ON}\nappendfilename b`, [AOF, `${AOF}/b.manifest`])).toBeNull();
});

it("tells changes that decide what a node finds from the others", () => {
  const change = (name: string) => [{ name, from: [], to: [] }];
  expect(concernsData(change("dir"))).toBe(true);
  expect(concernsData(change("databases"))).toBe(true);
  expect(concernsData(change("maxmemory"))).toBe(false);
});
