import { stat } from "node:fs/promises";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { parseRdbCheckResult, runRdbCheck } from "../../engine/run-rdb-check.ts";
import { assertNoUnsafeCommands } from "./inline-commands.ts";
import { SCRATCH_DATABASE_COUNT } from "./load-settings.ts";
import type { Context } from "../../engine/context.ts";

/** Redis 7 converts such a file in the same way (aofUpgradePrepare). A restore then runs only its data commands. */
export const SINGLE_FILE_AOF_ADVICE =
  'copy it into a new directory as appendonly.aof, add a file appendonly.aof.manifest with the line "file appendonly.aof seq 1 type b", and restore that directory';

/**
 * Checks an RDB with `redis-check-rdb` and returns the number of expired keys. Throws if any bytes follow the
 * RDB data, or if it contains a command that does more than write data.
 *
 * The RDB becomes the start of a node's AOF, where Redis executes trailing bytes as commands, bypassing all
 * access control (aof.c, loadSingleAppendOnlyFile). With `ACL SETUSER`, an attacker who can write to the
 * backup store would become an administrator. A server that loads the file as a plain RDB never reads those
 * bytes.
 */
export async function checkRdbIntegrity(
  { ctx, action, signal }: { ctx: Context; action: string; signal: AbortSignal },
  rdb: string,
): Promise<number> {
  const step = `${action}: checking the RDB file`;
  const result = parseRdbCheckResult(await runRdbCheck(ctx, step, rdb, signal));
  if (result === null)
    throw new VedetteError(
      `${step}: redis-check-rdb did not report exactly one result, so the file may be forged; nothing was changed`,
      {
        code: "REFUSED",
        next: advise`find out who wrote that file, and choose another backup (${vedette`backup list`})`,
      },
    );
  const trailingBytes = (await stat(rdb)).size - result.endOffset;
  if (trailingBytes === 0) {
    await assertNoUnsafeCommands(ctx, { rdb, databases: SCRATCH_DATABASE_COUNT, action: step, signal });
    return result.expiredKeys;
  }
  throw new VedetteError(
    `${action}: the RDB file has ${trailingBytes} extra bytes after its data, which the nodes would execute as commands; nothing was changed`,
    {
      code: "REFUSED",
      next: advise`if it is a single-file AOF from Redis 6, ${SINGLE_FILE_AOF_ADVICE}; otherwise find out who wrote that file, and choose another backup (${vedette`backup list`})`,
    },
  );
}
