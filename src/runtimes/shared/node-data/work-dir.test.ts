import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { deleteOldUploads } from "./work-dir.ts";

it("deletes the files of old commands and keeps those of recent ones", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-uploads-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of ["old", "new"]) mkdirSync(join(dir, name, "0"), { recursive: true });
  utimesSync(join(dir, "old"), 1, 1);
  await deleteOldUploads(dir, Date.now() - 3_600_000);
  expect(readdirSync(dir)).toEqual(["new"]);
});
