import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { afterEach, beforeEach, expect, it } from "vitest";
import { UsageError, VedetteError } from "../../../base/errors.ts";
import { ArchiveFile } from "./archive-file.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-archive-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const openArchive = (name = "b.tar.gz") => new ArchiveFile(join(dir, name), "bundle", new Date(0));

it("creates the archive atomically, with mode 0600 and in a format that tar can extract", async () => {
  const archive = openArchive();
  const large = Buffer.alloc(3_000_000, "some text\n");
  await archive.add("a/b.txt", large);
  await archive.add("empty.txt", Buffer.alloc(0));
  expect(existsSync(archive.path)).toBe(false);
  const bytes = await archive.finish();
  expect(readdirSync(dir)).toEqual(["b.tar.gz"]);
  expect(statSync(archive.path)).toMatchObject({ size: bytes, mode: 0o100600 });
  execFileSync("tar", ["-xzf", archive.path, "-C", dir]);
  expect(readFileSync(join(dir, "bundle", "a", "b.txt")).equals(large)).toBe(true);
  expect(statSync(join(dir, "bundle", "empty.txt")).size).toBe(0);
});

it("leaves no file behind when the archive is discarded", async () => {
  const archive = openArchive();
  await archive.add("a.txt", Buffer.from("x"));
  await archive.discard();
  expect(readdirSync(dir)).toEqual([]);
});

it("does not overwrite a file that existed before or was created during the write", async () => {
  writeFileSync(join(dir, "b.tar.gz"), "mine");
  expect(() => openArchive()).toThrow(UsageError);
  const archive = openArchive("c.tar.gz");
  await archive.add("a.txt", Buffer.from("x"));
  writeFileSync(join(dir, "c.tar.gz"), "mine");
  await expect(archive.finish()).rejects.toThrow(UsageError);
  await archive.discard();
  expect(readdirSync(dir).toSorted()).toEqual(["b.tar.gz", "c.tar.gz"]);
  expect(readFileSync(join(dir, "c.tar.gz"), "utf8")).toBe("mine");
});

it("fails immediately and suggests --out when the path is not writable", () => {
  const attempt = () => openArchive("not/there.tar.gz");
  expect(attempt).toThrow(VedetteError);
  expect(attempt).toThrow(expect.objectContaining({ next: expect.stringContaining("--out") }));
});

it("fails instead of hanging when the disk is full", () => {
  const output = runInChildProcess(`
    const random = (await import("node:crypto")).randomBytes(4_000_000);
    try {
      for (let n = 0; n < 10; n++) await archive.add(String(n), random);
      await archive.finish();
    } catch (error) {
      await archive.discard();
      console.log(error.name, error.cause?.code);
    }`);
  expect(output).toBe("VedetteError EFBIG");
});

it("removes the temporary file when the process exits early, as on a broken pipe", () => {
  expect(runInChildProcess('await archive.add("a.txt", Buffer.from("x")); process.exit(0);')).toBe("");
});

/**
 * Runs `script` in a child process that writes an archive under a small file size limit. Asserts that no file
 * is left behind, and returns the output.
 */
function runInChildProcess(script: string): string {
  const bundled = join(dir, "archive-file.mjs");
  buildSync({
    entryPoints: [fileURLToPath(new URL("archive-file.ts", import.meta.url))],
    outfile: bundled,
    bundle: true,
    platform: "node",
    format: "esm",
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
  });
  const preamble = `const { ArchiveFile } = await import(process.argv[1]);
    const archive = new ArchiveFile(process.argv[2], "bundle", new Date(0));`;
  // `ulimit -f` simulates a full disk.
  const shellArgs = ["-c", 'ulimit -f 2048; trap "" XFSZ; exec "$@"', "sh", process.execPath];
  const args = [...shellArgs, "--input-type=module", "-e", preamble + script, bundled, join(dir, "b.tar.gz")];
  const output = execFileSync("sh", args, { encoding: "utf8", timeout: 20_000 });
  expect(readdirSync(dir)).toEqual(["archive-file.mjs"]);
  return output.trim();
}
