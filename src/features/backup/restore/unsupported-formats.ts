import { createReadStream } from "node:fs";
import { text } from "node:stream/consumers";
import { createRefusalError } from "../../../base/errors.ts";
import { DataLoadRejectedError, OTHER_SERVER_ADVICE } from "../verification/scratch-server.ts";

/** Redis 7 converts such a file in the same way (aofUpgradePrepare). A restore then runs only its data commands. */
export const SINGLE_FILE_AOF_ADVICE =
  'copy it into a new directory as appendonly.aof, add a file appendonly.aof.manifest with the line "file appendonly.aof seq 1 type b", and restore that directory';

/** Throws an error that names the format of a file that a server has rejected, or `error` itself if the format is unknown. */
export async function throwWithFormat(action: string, file: string, error: unknown): Promise<never> {
  if (!(error instanceof DataLoadRejectedError)) throw error;
  const header = await text(createReadStream(file, { end: 8 }));
  if (/^\*\d+\r\n\$/.test(header))
    throw createRefusalError(
      `${action}: the file is a single-file AOF, as Redis 6 writes it`,
      SINGLE_FILE_AOF_ADVICE,
    );
  if (!header.startsWith("VALKEY")) throw error;
  throw new DataLoadRejectedError(`${action}: the file has the RDB format of Valkey 9 or later`, {
    cause: error,
    next: `unless it is damaged, ${OTHER_SERVER_ADVICE}`,
  });
}
