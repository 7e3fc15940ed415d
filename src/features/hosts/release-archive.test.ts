import { chmodSync, chownSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hashText } from "./plan-deployment.ts";
import { getArchiveName, readReleaseArchive } from "./release-archive.ts";

it("reads an archive only if no other user can change it, and SHA256SUMS lists its name with its checksum", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-release-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const name = getArchiveName("aarch64");
  const read = () => readReleaseArchive(dir, "aarch64");
  expect(read).toThrow(`reading ${name}`);
  writeFileSync(join(dir, name), "archive", { mode: 0o644 });
  expect(read).toThrow("reading SHA256SUMS");
  writeFileSync(join(dir, "SHA256SUMS"), `${hashText("archive")}  other\n${hashText("other")}  ${name}\n`, {
    mode: 0o644,
  });
  expect(read).toThrow("does not list it");
  writeFileSync(join(dir, "SHA256SUMS"), `${hashText("archive")}  ${name}\n`);
  expect(read().content.toString()).toBe("archive");
  renameSync(join(dir, name), join(dir, "moved"));
  symlinkSync("moved", join(dir, name));
  expect(read).toThrow(`reading ${name}`);
  renameSync(join(dir, "moved"), join(dir, name));
  chmodSync(join(dir, "SHA256SUMS"), 0o666);
  expect(read).toThrow("reading SHA256SUMS");
  if (process.getuid?.() !== 0) return;
  chownSync(join(dir, name), 12_345, 0);
  expect(read).toThrow(`reading ${name}`);
});
