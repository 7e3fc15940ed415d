import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findOnPath } from "./binaries.ts";

test("finds Valkey binaries after Redis binaries in the same directory, but before those in later directories", () => {
  const [first, second] = ["a", "b"].map((name) => mkdtempSync(join(tmpdir(), `vedette-${name}-`)));
  onTestFinished(() => [first, second].forEach((dir) => rmSync(dir ?? "", { recursive: true })));
  const createBinary = (dir = "", name = "") => {
    writeFileSync(join(dir, name), "", { mode: 0o755 });
    return join(dir, name);
  };
  const env = { PATH: [first, second].join(delimiter) };
  expect(findOnPath("redis-server", env)).toBeNull();
  createBinary(second, "redis-server");
  const valkey = createBinary(first, "valkey-server");
  expect(findOnPath("redis-server", env)).toBe(valkey);
  const redis = createBinary(first, "redis-server");
  expect(findOnPath("redis-server", env)).toBe(redis);
});
