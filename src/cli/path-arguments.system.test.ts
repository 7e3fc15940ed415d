import { lchownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { assertNotServerControlled } from "./path-arguments.ts";

const SERVER_UID = 64_321;

describe.runIf(process.getuid?.() === 0)("a path on a host with a server user", () => {
  let dir: string;
  beforeAll(() => {
    dir = mkdtempSync(join(tmpdir(), "vedette-paths-"));
    for (const name of ["servers", "own", "own/deep"]) mkdirSync(join(dir, name));
    writeFileSync(join(dir, "own/agent.key"), "");
    const links = {
      "servers/dump.rdb": "../own/agent.key",
      "servers/out": "../own",
      "own/planted.rdb": "agent.key",
      "own/chained.rdb": "../servers/dump.rdb",
      "own/data": join(dir, "servers"),
      "own/safe.rdb": "agent.key",
      "own/loop": "loop",
      shortcut: "own/deep",
    };
    for (const [name, target] of Object.entries(links)) symlinkSync(target, join(dir, name));
    for (const name of ["servers", "own/planted.rdb"]) lchownSync(join(dir, name), SERVER_UID, SERVER_UID);
  });
  afterAll(() => rmSync(dir, { recursive: true }));

  it.each([
    "servers/dump.rdb",
    "servers/missing.html",
    "servers/out/agent.key",
    "own/planted.rdb",
    "own/chained.rdb",
    "own/data/dump.rdb",
    "shortcut/../planted.rdb",
    "shortcut/../servers/dump.rdb",
  ])("is refused if that user controls a part of it: %s", (path) => {
    for (const each of [path, `${dir}/${path}`])
      expect(() => assertNotServerControlled(each, SERVER_UID, dir)).toThrow(
        "belongs to the user vedette-server",
      );
  });

  it.each(["own/safe.rdb", "own/missing/report.html", "own/loop", "."])(
    "is accepted otherwise: %s",
    (path) => {
      expect(() => assertNotServerControlled(path, SERVER_UID, dir)).not.toThrow();
    },
  );
});
