import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { compareRenderedFilesToDisk, createFileIfAbsent, writeChangedRenderedFiles } from "./write-files.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-files-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const bundle = [
  { path: "a.conf", content: "a\n" },
  { path: "b.conf", content: "b\n" },
];

describe("writing generated files", () => {
  it("writes only new and changed files, reports their status, and leaves other files alone", () => {
    const config = join(dir, "config");
    expect(writeChangedRenderedFiles(config, bundle).map(({ status }) => status)).toEqual(["new", "new"]);
    writeFileSync(join(config, "a.conf"), "edited\n");
    writeFileSync(join(config, "mine.txt"), "mine\n");
    const originalInode = statSync(join(config, "b.conf")).ino;
    expect(writeChangedRenderedFiles(config, bundle)).toEqual([
      { path: "a.conf", status: "changed" },
      { path: "b.conf", status: "unchanged" },
    ]);
    expect(readFileSync(join(config, "a.conf"), "utf8")).toBe("a\n");
    expect(statSync(join(config, "b.conf")).ino).toBe(originalInode);
    expect(readdirSync(config).toSorted()).toEqual(["a.conf", "b.conf", "mine.txt"]);
  });

  it("writes nothing when only comparing", () => {
    expect(compareRenderedFilesToDisk(join(dir, "config"), bundle).map(({ status }) => status)).toEqual([
      "new",
      "new",
    ]);
    expect(readdirSync(dir)).toEqual([]);
  });

  it("names the path when a directory is in the place of a file", () => {
    mkdirSync(join(dir, "a.conf"));
    expect(() => writeChangedRenderedFiles(dir, bundle)).toThrow(`reading ${join(dir, "a.conf")}`);
  });
});

describe("creating a file", () => {
  it("does not overwrite an existing file", () => {
    const file = join(dir, "vedette.yaml");
    expect(createFileIfAbsent(file, "one")).toBe(true);
    expect(createFileIfAbsent(file, "two")).toBe(false);
    expect(readFileSync(file, "utf8")).toBe("one");
  });
});
