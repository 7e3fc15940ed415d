import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { deleteOldUploads, withUnlockedTempDir } from "./work-dir.ts";

it("deletes the files of old commands and keeps those of recent ones", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-uploads-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of ["old", "new"]) mkdirSync(join(dir, name, "0"), { recursive: true });
  utimesSync(join(dir, "old"), 1, 1);
  await deleteOldUploads(dir, Date.now() - 3_600_000);
  expect(readdirSync(dir)).toEqual(["new"]);
});

it("deletes the directory of a killed dry run and keeps that of a running one", async () => {
  const stateDir = mkdtempSync(join(tmpdir(), "vedette-state-"));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const topology = { ...buildDefaultCluster().topology, stateDir };
  mkdirSync(join(stateDir, `vedette-dry-run-${spawnSync("true").pid}-abcdef`));
  await withUnlockedTempDir(topology, async (running) => {
    await withUnlockedTempDir(topology, async () => {});
    expect(readdirSync(stateDir).map((name) => join(stateDir, name))).toEqual([running]);
  });
});
