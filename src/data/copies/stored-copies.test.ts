import { basename, dirname } from "node:path";
import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { listSafetyCopies } from "./stored-copies.ts";

const HEADER = "REDIS0014\xfa\x09redis-ver\x058.8.0\xfa\x05ctime\xc2\xff\xff\x3a\x6b\xfa\x08aof-base\xc0\x01";
const END = "\xff\0\0\0\0\0\0\0\0";

it.each([
  ["no key and no command", HEADER + END, "", true],
  ["one command", HEADER + END, "*2\r\n$4\r\nINCR\r\n$1\r\na\r\n", false],
  ["one key that its label does not count", `${HEADER}\xfe\0\0\x01a\x01b${END}`, "", false],
  ["an incomplete base file", HEADER.slice(0, -1), "", false],
])("detects whether a copy is empty if it has %s", async (_, base, commands, isEmpty) => {
  const contents: Record<string, string> = {
    "held/copies/1.label": "- 0 0 master running\n",
    "held/copies/1/appendonly.aof.manifest": "file appendonly.aof.1.base.rdb seq 1 type b\n",
    "held/copies/1/appendonly.aof.1.base.rdb": base,
    "held/copies/1/appendonly.aof.1.incr.aof": commands,
  };
  const copies = await listSafetyCopies(
    {
      list: async (_node, dir) =>
        Object.entries(contents)
          .filter(([path]) => dirname(path) === dir)
          .map(([path, { length }]) => ({ name: basename(path), bytes: length, modifiedAtMs: 0 })),
      read: async (_node, path) => Readable.from(Buffer.from(contents[path] ?? "", "latin1")),
    },
    "redis-master",
  );
  expect(copies).toMatchObject([{ isEmpty }]);
});
