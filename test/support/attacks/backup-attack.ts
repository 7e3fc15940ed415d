import { copyFileSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { runVedetteSync, runVedetteWithEnv } from "../cli.ts";
import type { LiveCluster } from "../live-cluster.ts";

/**
 * Simulates an attacker with write access to the backup directory and returns the backup contents that the
 * attacker can read.
 *
 * Plants forged backups (a future date, a symlink, a path traversal), then asserts that listing, verifying
 * and pruning delete neither a file outside the directory nor a real backup.
 */
export function attackBackupDirectory({ dir }: LiveCluster): string {
  const runCli = (...args: string[]) => runVedetteSync(dir, ...args);
  // Retention would keep a manual backup in any case.
  const backup = runVedetteWithEnv({ VEDETTE_VIA: "supervisor" }, dir, "backup");
  expect(backup.code, backup.err).toBe(0);
  const backupDir = join(dir, "backups");
  const realFiles = readdirSync(backupDir).filter((name) => name.startsWith("dump-"));
  const manifest = realFiles.find((name) => name.endsWith(".json")) ?? "";
  const dataFile = realFiles.find((name) => name !== manifest) ?? "";
  const originalConfig = readFileSync(join(dir, "vedette.yaml"), "utf8");

  const id = manifest.replace(/\.json$/, "");
  const plantManifest = (forgedId: string, year: string, file = dataFile.replace(id, forgedId)) => {
    const text = readFileSync(join(backupDir, manifest), "utf8")
      .replaceAll(dataFile, file)
      .replaceAll(id, forgedId);
    writeFileSync(join(backupDir, `${forgedId}.json`), text.replace(/"time": "\d+/, `"time": "${year}`));
    return join(backupDir, file);
  };
  copyFileSync(join(backupDir, dataFile), plantManifest("dump-20990101-000000", "2099"));
  symlinkSync("../vedette.yaml", plantManifest("dump-20010101-000000", "2001"));
  plantManifest("dump-20020101-000000", "2002", "../vedette.yaml");
  for (const args of [["list"], ["verify", "--all"], ["prune", "--apply", "--yes"]])
    runCli("backup", ...args);

  expect(readFileSync(join(dir, "vedette.yaml"), "utf8")).toBe(originalConfig);
  expect(readdirSync(backupDir)).toEqual(expect.arrayContaining(realFiles));
  expect(runCli("backup", "show", "latest").out).toContain(id);
  return realFiles.map((name) => readFileSync(join(backupDir, name), "latin1")).join("\n");
}
