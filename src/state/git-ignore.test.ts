import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { ignoreFileInGit, ignoreInGit } from "./git-ignore.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-git-"))));
afterEach(() => rmSync(dir, { recursive: true }));
const read = (name = ".gitignore") => readFileSync(join(dir, name), "utf8");

it("adds each pattern once, and keeps the user's lines", () => {
  writeFileSync(join(dir, ".gitignore"), "dump-*\r\nnode_modules");
  for (const _ of [1, 2]) ignoreInGit(dir, ["dump-*", "chain-*"]);
  expect(read()).toBe("dump-*\r\nnode_modules\nchain-*\n");
});

it("does not write through a link", () => {
  writeFileSync(join(dir, "target"), "");
  symlinkSync("target", join(dir, ".gitignore"));
  ignoreInGit(dir);
  expect(read("target")).toBe("");
});

it("ignores a single file by its literal name, and only in a repository", () => {
  ignoreFileInGit(join(dir, "lost [1].resp"));
  expect(readdirSync(dir)).toEqual([]);
  mkdirSync(join(dir, ".git"));
  ignoreFileInGit(join(dir, "lost [1].resp"));
  expect(read()).toBe("/.gitignore\n/lost\\ \\[1\\].resp\n");
});
