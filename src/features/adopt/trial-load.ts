import { join } from "node:path";
import { Readable } from "node:stream";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import type { Address } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { readRdbFromServer } from "../../redis/rdb-transfer.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { ChecksumStream, pipeWithCleanup } from "../../data/store/encoding/checksum-stream.ts";
import { getUsableLocalBytes } from "../../data/store/free-space.ts";
import { SCRATCH_DATABASE_COUNT } from "../../data/scratch/load-settings.ts";
import {
  DataLoadRejectedError,
  IncompatibleSettingsError,
  withScratchServer,
} from "../../data/scratch/scratch-server.ts";
import { InsufficientMemoryError } from "../../data/scratch/scratch-memory.ts";
import type { TrialLoadResult } from "../upgrade/preflight/redis-to-valkey-decision.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import type { ExternalMasterCredentials } from "./external-master.ts";

/** The default `repl-timeout`, after which a replica gives up on a silent master. */
const TRANSFER_STALL_TIMEOUT_MS = 60_000;

/**
 * Copies the RDB of the server to adopt, and loads it into a temporary server with the nodes' settings.
 *
 * @param memoryBytes the server's memory usage
 * @throws {VedetteError} if the trial could not run; nothing was changed
 */
export async function runTrialLoad(
  ctx: Context,
  server: Address,
  login: ExternalMasterCredentials,
  memoryBytes: number,
): Promise<TrialLoadResult> {
  const action = "the trial load";
  ctx.report(`loading a copy of the data of ${formatHostPort(server)} into a temporary server`);
  try {
    await withUnlockedTempDir(ctx.topology, async (dir) => {
      const rdb = join(dir, "dump.rdb");
      const sizeLimit = new ChecksumStream(() => {}, await getUsableLocalBytes(dir));
      const timeoutMs = stretchTimeout(TRANSFER_STALL_TIMEOUT_MS);
      const transfer = Readable.from(readRdbFromServer({ ...server, ...login, timeoutMs }));
      await writeStreamToFile(pipeWithCleanup(transfer, sizeLimit), rdb);
      const { signal } = new AbortController();
      await withScratchServer(
        ctx,
        { rdb, databases: SCRATCH_DATABASE_COUNT, memoryBytes, action, signal },
        async () => {},
      );
    });
    return { isLoaded: true };
  } catch (cause) {
    if (cause instanceof DataLoadRejectedError || cause instanceof IncompatibleSettingsError)
      return { isLoaded: false, reason: cause.message, fix: cause.remedy ?? "keep this data on Redis" };
    throw new VedetteError(
      `adopting ${formatHostPort(server)}: ${describeError(cause)}; nothing was changed`,
      {
        code: "REFUSED",
        cause,
        next:
          cause instanceof InsufficientMemoryError
            ? cause.remedy
            : advise`check the server's log, the free disk space here, and that the user of ${vedette`adopt`} can run REPLCONF and PSYNC`,
      },
    );
  }
}
