import { mkdtempSync, rmSync, writeFileSync, chmodSync, mkdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { describe, expect, onTestFinished, afterEach, beforeEach, it } from "vitest";
import { findOnPath, getEnvWithBinariesPath, requireRedisBinaries } from "./binaries.ts";

it("finds Valkey binaries after Redis binaries in the same directory, but before those in later directories", () => {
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

it("accepts only Valkey's binaries for engine: valkey", () => {
  const PATH = mkdtempSync(join(tmpdir(), "vedette-engine-"));
  onTestFinished(() => rmSync(PATH, { recursive: true }));
  const find = () => requireRedisBinaries({ engine: "valkey", binaries: null }, { PATH });
  for (const name of ["redis-server", "redis-cli"]) writeFileSync(join(PATH, name), "", { mode: 0o755 });
  expect(find).toThrow("looking for valkey-server");
  for (const name of ["valkey-server", "valkey-cli"]) writeFileSync(join(PATH, name), "", { mode: 0o755 });
  expect(find()).toEqual({ server: join(PATH, "valkey-server"), cli: join(PATH, "valkey-cli") });
});

describe("trusted binaries", () => {
  let root: string;
  const inRoot = (path: string) => join(root, path);
  const check = (path: string) => () => getEnvWithBinariesPath({ binaries: inRoot(path) });

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "vedette-trusted-"));
    for (const dir of ["opt", "opt/bin", "shared", "sticky"]) mkdirSync(inRoot(dir), { mode: 0o755 });
    chmodSync(inRoot("shared"), 0o777);
    chmodSync(inRoot("sticky"), 0o1777);
    writeFileSync(inRoot("opt/bin/redis-server"), "", { mode: 0o755 });
  });

  afterEach(() => rmSync(root, { recursive: true }));

  it("accepts an owned directory, including below a sticky directory and through symlinks", () => {
    symlinkSync("redis-server", inRoot("opt/bin/redis-check-rdb"));
    symlinkSync("../opt/bin", inRoot("sticky/current"));
    expect(check("opt/bin")).not.toThrow();
    expect(check("sticky/current")).not.toThrow();
  });

  it.each([
    ["a world-writable directory", "opt/bin", 0o777],
    ["a group-writable directory", "opt/bin", 0o775],
    ["a sticky directory, where another user can add a missing binary", "opt/bin", 0o1777],
    ["a writable parent directory", "opt", 0o777],
    ["a writable binary", "opt/bin/redis-server", 0o757],
  ])("refuses %s", (_, path, mode) => {
    chmodSync(inRoot(path), mode);
    expect(check("opt/bin")).toThrow(`${inRoot(path)} is writable`);
  });

  it("refuses a symlink chain that passes through a writable directory", () => {
    symlinkSync(inRoot("opt/bin/redis-server"), inRoot("shared/hop"));
    symlinkSync("../../shared/hop", inRoot("opt/bin/valkey-cli"));
    expect(check("opt/bin")).toThrow(`${inRoot("shared")} is writable`);
  });

  it("refuses a missing path that another user can create", () => {
    expect(check("sticky/missing")).toThrow(`${inRoot("sticky")} is writable`);
    symlinkSync(inRoot("sticky/missing"), inRoot("opt/bin/redis-cli"));
    expect(check("opt/bin")).toThrow(`${inRoot("sticky")} is writable`);
  });

  it("refuses a symlink loop", () => {
    symlinkSync("loop", inRoot("loop"));
    expect(check("loop")).toThrow("symlink loop");
  });
});
