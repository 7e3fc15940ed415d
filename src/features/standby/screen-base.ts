import { mkdtempDisposable } from "node:fs/promises";
import { join } from "node:path";
import type { Context } from "../../engine/context.ts";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import { fetchStoredFile } from "../../data/store/checked-download.ts";
import { assertNoUnsafeCommands } from "../../data/scratch/inline-commands.ts";
import { DataLoadRejectedError } from "../../data/scratch/scratch-server.ts";
import { SCRATCH_DATABASE_COUNT } from "../../data/scratch/load-settings.ts";
import type { FeedSource } from "./feed-session.ts";
import { StandbyProblemError } from "./standby-problem.ts";

/** Downloads a chain's base, and throws if it contains a command that does more than write data. */
export async function screenBase(ctx: Context, source: FeedSource, { base }: ArchiveChain): Promise<void> {
  await using dir = await mkdtempDisposable(join(source.dir, "base-"));
  const [rdb, { signal }] = [join(dir.path, "dump.rdb"), new AbortController()];
  try {
    await fetchStoredFile({ ...source, signal }, base, { path: rdb });
    await assertNoUnsafeCommands(ctx, {
      rdb,
      databases: SCRATCH_DATABASE_COUNT,
      action: `checking ${base.file}`,
      signal,
    });
  } catch (error) {
    throw error instanceof DataLoadRejectedError ? new StandbyProblemError("command", error.message) : error;
  }
}
