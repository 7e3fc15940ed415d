import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { hashText } from "./plan-deployment.ts";
import { getArchiveName, readReleaseArchive } from "./release-archive.ts";

it("reads an archive only if SHA256SUMS lists its name with its checksum", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-release-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const name = getArchiveName("aarch64");
  const read = () => readReleaseArchive(dir, "aarch64");
  expect(read).toThrow(`reading ${name}`);
  writeFileSync(join(dir, name), "archive");
  expect(read).toThrow("reading SHA256SUMS");
  writeFileSync(join(dir, "SHA256SUMS"), `${hashText("archive")}  other\n${hashText("other")}  ${name}\n`);
  expect(read).toThrow("does not list it");
  writeFileSync(join(dir, "SHA256SUMS"), `${hashText("archive")}  ${name}\n`);
  expect(read().content.toString()).toBe("archive");
});
