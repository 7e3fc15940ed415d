import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { VedetteError } from "../base/errors.ts";
import {
  createFileExclusively,
  withFileErrorAdvice,
  createPrivateDir,
  readJson,
  readText,
  removeTree,
  replaceFile,
  replaceJson,
} from "./state-files.ts";
import { waitFor } from "../../test/support/wait-timeout.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-files-"));
});

describe("state files", () => {
  it("creates files and directories that only the owner can access", () => {
    const file = join(dir, "a b", "it's");
    replaceFile(file, "x");
    expect(readText(file)).toBe("x");
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(statSync(join(dir, "a b")).mode & 0o777).toBe(0o700);
    expect(readdirSync(join(dir, "a b"))).toEqual(["it's"]);
  });

  it("returns null for a missing file, even if its parent is a regular file", () => {
    writeFileSync(join(dir, "file"), "");
    expect(readText(join(dir, "none"))).toBeNull();
    expect(readText(join(dir, "file", "below"))).toBeNull();
    expect(() => readText(dir)).toThrow("EISDIR");
  });

  it("reads JSON, and returns null for a corrupt or missing file", () => {
    replaceJson(join(dir, "x.json"), { a: [1] });
    expect(readJson(join(dir, "x.json"))).toEqual({ a: [1] });
    writeFileSync(join(dir, "x.json"), '{ "a": [1');
    expect(readJson(join(dir, "x.json"))).toBeNull();
    expect(readJson(join(dir, "none.json"))).toBeNull();
  });

  it("lets only the first of two exclusive creations succeed and leaves no temporary files", () => {
    const file = join(dir, "claim");
    expect(createFileExclusively(file, "first")).toBe(true);
    expect(createFileExclusively(file, "second")).toBe(false);
    expect(readText(file)).toBe("first");
    expect(readdirSync(dir)).toEqual(["claim"]);
  });

  const failWithCode = (code: string) =>
    withFileErrorAdvice("writing desired-state.json", () => {
      throw Object.assign(new Error(`${code}: operation failed`), { code });
    });

  it.each(["EACCES", "EROFS", "ENOSPC"])("adds context and advice to a %s error", (code) => {
    const write = () => failWithCode(code);
    expect(write).toThrow(VedetteError);
    expect(write).toThrow("writing desired-state.json");
    try {
      write();
    } catch (error) {
      expect(error instanceof VedetteError && error.next).toBeTruthy();
    }
  });

  // Not even root can create files in these directories.
  it.each(["/sys/kernel", "/sys/kernel/vedette"])("adds context to a failed write in %s", (parentDir) => {
    const file = join(parentDir, "desired-state.json");
    expect(() => replaceFile(file, "x")).toThrow(VedetteError);
    expect(() => replaceFile(file, "x")).toThrow(parentDir);
  });

  it.runIf(process.platform === "linux")("keeps a file if only a part of the new content fits", () => {
    const file = join(dir, "state.json");
    replaceFile(file, "old");
    // Like a nearly full disk, this limit causes a short write, and an error only in the next one.
    const limitFileSize = (bytes: string) =>
      void execFileSync("prlimit", [`--pid=${process.pid}`, `--fsize=${bytes}:`]);
    onTestFinished(() => limitFileSize("unlimited"));
    limitFileSize("1000000");
    expect(() => replaceFile(file, "x".repeat(1_000_001))).toThrow("EFBIG");
    expect(readText(file)).toBe("old");
    expect(readdirSync(dir)).toEqual(["state.json"]);
  });

  it("rethrows unknown errors unchanged", () => {
    expect(() => failWithCode("EMFILE")).toThrow("EMFILE: operation failed");
  });

  it("deletes a directory while another process is still writing to it", async () => {
    const busy = join(dir, "busy");
    mkdirSync(busy);
    const script = 'n=0; while [ $n -lt 3000 ]; do : >"$0/$n"; n=$((n + 1)); done';
    const writer = spawn("sh", ["-c", script, busy], { stdio: "ignore" });
    const exited = once(writer, "exit");
    await waitFor("more than 20 files in the directory", async () => readdirSync(busy).length > 20, {
      timeoutMs: 10_000,
      intervalMs: 1,
      describeState: () => readdirSync(busy).length,
    });
    await removeTree(busy);
    await exited;
    expect(existsSync(busy)).toBe(false);
  });

  it("creates nested directories and accepts existing ones", () => {
    mkdirSync(join(dir, "there"));
    createPrivateDir(join(dir, "there"));
    createPrivateDir(join(dir, "there", "deep", "er"));
    expect(existsSync(join(dir, "there", "deep", "er"))).toBe(true);
  });
});
