import { createReadStream } from "node:fs";
import { text } from "node:stream/consumers";
import { createRefusalError } from "../../base/errors.ts";
import { isRedisOnlyRdbHeader, type Release } from "../../cluster/versions/version-compatibility.ts";
import { DataLoadRejectedError, OTHER_SERVER_ADVICE } from "../../data/scratch/scratch-server.ts";
import { SINGLE_FILE_AOF_ADVICE } from "../../data/scratch/rdb-integrity.ts";

export const RESTORABLE_PATH_ADVICE =
  "pass the path of a dump.rdb, or of an appendonlydir from Redis 7 or later";

/**
 * Throws unless a file starts like an RDB file. Call it before a temporary server gets the file: a link may have led to
 * a secret, and that server runs as the server user.
 */
export async function assertRdbHeader(action: string, file: string): Promise<void> {
  const header = await readHeader(file);
  if (/^(?:REDIS|VALKEY)\d/.test(header)) return;
  if (/^\*\d+\r\n\$/.test(header))
    throw createRefusalError(
      `${action}: the file is a single-file AOF, as Redis 6 writes it`,
      SINGLE_FILE_AOF_ADVICE,
    );
  throw createRefusalError(`${action}: the file is not an RDB file`, RESTORABLE_PATH_ADVICE);
}

/** Throws an error that names the format of a file that a server has rejected, or `error` itself if the format is unknown. */
export async function throwWithFormat(action: string, file: string, error: unknown): Promise<never> {
  if (!(error instanceof DataLoadRejectedError) || !(await readHeader(file)).startsWith("VALKEY"))
    throw error;
  throw new DataLoadRejectedError(`${action}: the file has the RDB format of Valkey 9 or later`, {
    cause: error,
    next: `unless it is damaged, ${OTHER_SERVER_ADVICE}`,
  });
}

/** Returns a warning if `server` is Valkey and the file is from Redis 7.4 or later, because the data cannot move back. */
export async function listOneWayWarnings(file: string, server: Release): Promise<string[]> {
  if (server.product !== "Valkey" || !isRedisOnlyRdbHeader(await readHeader(file))) return [];
  return [
    "Redis cannot load the files of Valkey 9 or later, so writes after this restore cannot move back to Redis; keep the source until you have tested your applications",
  ];
}

function readHeader(file: string): Promise<string> {
  return text(createReadStream(file, { end: 8 }));
}
