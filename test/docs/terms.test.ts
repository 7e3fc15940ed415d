import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { repoFiles, repoRoot } from "../repo-files.ts";

const checkTerms = (files: readonly string[]) =>
  spawnSync(process.execPath, ["scripts/check-terms.mjs", ...files], { cwd: repoRoot, encoding: "utf8" });

it("finds no retired term in the documents", () => {
  expect(checkTerms(repoFiles.filter((path) => path.endsWith(".md")))).toMatchObject({
    status: 0,
    stderr: "",
  });
});

it.each([" ", "-", "\n  "])("reports a retired term whose words are separated by %j", (separator) => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-terms-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const page = join(dir, "page.md");
  writeFileSync(page, `# Title\n\nKept${separator}files expire.\n`);
  expect(checkTerms([page])).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/page\.md:3: replace ".+" with safety copy/),
  });
});
