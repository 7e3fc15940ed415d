import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Topology } from "../topology/model.ts";

/**
 * A private directory for plain data, beside the nodes' own so that a file of theirs can be had as a link; what an earlier
 * one that was killed has left goes first. Only for whoever holds `claim`.
 */
export async function withWorkDir<T>(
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
