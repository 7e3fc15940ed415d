import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { lstat, mkdir, mkdtemp, mkdtempDisposable, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Topology } from "../../../config/topology.ts";
import { getProcessIdentity } from "../../../state/process-identity.ts";

/**
 * Runs `work` with a private temporary directory for unencrypted data. The directory is next to the nodes'
 * data, so their files can be hard-linked into it. Leftovers of a killed run are deleted first, so the caller
 * must hold the given lock.
 */
export async function withPrivateTempDir<T>(
  { stateDir }: Topology,
  lock: "backup" | "archive",
  work: (dir: string) => Promise<T>,
): Promise<T> {
  const root = join(stateDir, lock === "archive" ? "archive-work" : "work");
  await rm(root, { recursive: true, force: true });
  await deleteAbandonedDryRuns(stateDir);
  await mkdir(root, { recursive: true, mode: 0o700 });
  const dir = await mkdtemp(join(root, "rdb-"));
  try {
    return await work(dir);
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}

/**
 * Like `withPrivateTempDir`, for a command that does not hold the lock throughout. It creates no state directory, but prefers
 * that directory if it exists, because the system's temporary directory may be too small for a dump. Leftovers
 * of killed commands are deleted first.
 */
export async function withUnlockedTempDir<T>(
  { stateDir }: Topology,
  work: (dir: string) => Promise<T>,
): Promise<T> {
  const root = existsSync(stateDir) ? stateDir : tmpdir();
  await deleteAbandonedDryRuns(root);
  await using dir = await mkdtempDisposable(join(root, `vedette-dry-run-${process.pid}-`));
  return await work(dir.path);
}

/** Creates a private temporary directory that is deleted when this process exits. */
export function createProcessTempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-backups-"));
  process.once("exit", () => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Deletes this user's dry-run directories in `root` whose process has exited. */
async function deleteAbandonedDryRuns(root: string): Promise<void> {
  for (const name of await readdir(root).catch(() => [])) {
    const pid = /^vedette-dry-run-(\d+)-/.exec(name)?.[1];
    if (pid === undefined || getProcessIdentity(Number(pid)) !== null) continue;
    const stats = await lstat(join(root, name)).catch(() => null);
    if (stats !== null && stats.uid === process.geteuid?.())
      await rm(join(root, name), { recursive: true, force: true });
  }
}

/**
 * How long the files of a forwarded command are kept, in ms. This exceeds any command's duration, because an
 * interrupted restore reads its file again and a report may be downloaded later.
 */
export const UPLOAD_RETENTION_MS = 24 * 3_600_000;

/** Deletes the entries of `dir` that were last modified before `before` (Unix ms). */
export async function deleteOldUploads(dir: string, before: number): Promise<void> {
  if (!existsSync(dir)) return; // no command has uploaded a file yet
  for (const entry of (await readdir(dir)).map((name) => join(dir, name)))
    if ((await stat(entry)).mtimeMs < before) await rm(entry, { recursive: true, force: true });
}
