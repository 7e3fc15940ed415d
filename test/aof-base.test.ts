import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";

// Runs assets/lib/aof-base.sh with the installed redis-check-rdb, next to a stub that only prints its version.

const EMPTY_RDB = `REDIS0009\xff${"\0".repeat(8)}`;
const COMMAND = "*1\r\n$4\r\nPING\r\n";
const LIBRARIES = ["common", "node-data", "file-evidence", "rdb-start", "aof-base"].map((name) =>
  resolve(`assets/lib/${name}.sh`),
);

let dir: string;
let base: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette base-"));
  mkdirSync(join(dir, "aof"));
  base = join(dir, "aof", "a.2.base.rdb");
  writeFileSync(join(dir, "aof", "a.manifest"), "file a.2.base.rdb seq 2 type b\n");
  writeStub("valkey-server", "echo Valkey server v=9.1.0");
  writeStub("valkey-check-rdb", 'exec redis-check-rdb "$1"');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function writeStub(name: string, script: string): void {
  writeFileSync(join(dir, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

function checkBase(): { status: number | null; stdout: string } {
  const env = {
    PATH: process.env["PATH"],
    NODE: "a",
    DATA_DIR: dir,
    AOF_DIR: "aof",
    AOF_FILE: "a",
    APPEND_ONLY: "yes",
    REDIS_SERVER: join(dir, "valkey-server"),
  };
  const script = 'for library; do . "$library"; done; check_aof_base';
  return spawnSync("sh", ["-c", script, "sh", ...LIBRARIES], { env, encoding: "utf8" });
}

it("removes the bytes after the RDB data, keeps the file's time, and checks that file only once", () => {
  writeFileSync(base, EMPTY_RDB + COMMAND, "latin1");
  utimesSync(base, 1_000, 1_000);
  expect(checkBase()).toMatchObject({ status: 0, stdout: expect.stringContaining("removed 14 bytes") });
  expect([readFileSync(base, "latin1"), statSync(base).mtimeMs]).toEqual([EMPTY_RDB, 1_000_000]);

  writeStub("valkey-check-rdb", "exit 1");
  expect(checkBase()).toMatchObject({ status: 0, stdout: "" });
  rmSync(base);
  writeFileSync(base, EMPTY_RDB, "latin1");
  expect(checkBase().status).toBe(1);
});

it("does not check the file of a restore again, but checks the next one", () => {
  writeStub("valkey-check-rdb", "exit 1");
  writeFileSync(base, EMPTY_RDB, "latin1");
  writeFileSync(join(dir, "vedette-installed"), "restore\n");
  expect(checkBase().status).toBe(0);
  rmSync(join(dir, "vedette-installed"));
  expect(checkBase().status).toBe(0);
  rmSync(base);
  writeFileSync(base, EMPTY_RDB, "latin1");
  expect(checkBase().status).toBe(1);
});

it("reports a file that the checker rejects as a data error, and leaves it unchanged", () => {
  const newer = EMPTY_RDB.replace("0009", "0999") + COMMAND;
  writeFileSync(base, newer, "latin1");
  expect(checkBase()).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(/\[fatal:data\].*RDB format version/),
  });
  expect(readFileSync(base, "latin1")).toBe(newer);
});

it("accepts Valkey's result for a Redis file, and rejects an imitation before any other wording", () => {
  const printLines = (...lines: string[]) =>
    writeStub("valkey-check-rdb", `cat <<'END'\n${lines.join("\n")}\nEND`);
  const relaxed = "[offset 18] \\o/ RDB looks OK, but loading requires config 'rdb-version-check relaxed'";
  writeFileSync(base, EMPTY_RDB + COMMAND, "latin1");
  for (const result of [relaxed, "[offset 18] a new wording"]) {
    printLines("[offset 32] \\o/ RDB looks OK! \\o/", result);
    expect(checkBase().status).toBe(1);
  }
  printLines(relaxed);
  expect(checkBase()).toMatchObject({ status: 0, stdout: expect.stringContaining("removed 14 bytes") });
});

it.each([
  ["a compressed file whose data is longer", "VCS\x01compressed", 900, /format is unknown/],
  ["a compressed file whose data is shorter", "VCS\x01compressed", 9, /format is unknown/],
  [
    "a file in the format of a later release",
    `VALKEY082${EMPTY_RDB.slice(9)}more`,
    18,
    /VALKEY082 is unknown/,
  ],
  ["a file that is shorter than its data", EMPTY_RDB, 900, /more than its 18 bytes/],
])("does not resize %s", (_, content, dataBytes, reason) => {
  writeStub("valkey-check-rdb", `printf '%s\\n' '[offset ${dataBytes}] \\o/ RDB looks OK! \\o/'`);
  writeFileSync(base, content, "latin1");
  expect(checkBase()).toMatchObject({ status: 1, stdout: expect.stringMatching(reason) });
  expect(readFileSync(base, "latin1")).toBe(content);
});

it("does not blame the data if the checker is missing", () => {
  writeFileSync(base, EMPTY_RDB, "latin1");
  rmSync(join(dir, "valkey-check-rdb"));
  expect(checkBase()).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(/\[fatal\] cannot check .* code 127/),
  });
});

it("does not check the base file of Redis", () => {
  writeStub("valkey-server", "echo Redis server v=8.8.0");
  writeFileSync(base, "damaged");
  expect(checkBase()).toMatchObject({ status: 0, stdout: "" });
});
