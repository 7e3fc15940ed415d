import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Topology } from "../config/topology.ts";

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
  await mkdir(root, { recursive: true, mode: 0o700 });
  const dir = await mkdtemp(join(root, "rdb-"));
  try {
    return await work(dir);
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}
