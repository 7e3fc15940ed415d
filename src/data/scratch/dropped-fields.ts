import { createReadStream } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { parseAofManifest } from "../../redis/aof-manifest.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import {
  addDroppedPersists,
  describeDroppedPersists,
  dropsLatePersists,
  findDroppedPersists,
  listDatabasesWithFieldTtls,
  readPersists,
} from "../commands/dropped-persists.ts";
import { getServerInfo } from "../../redis/info.ts";

/**
 * Returns a warning that names the hashes whose fields a temporary server has lost while it loaded an AOF.
 *
 * @param name the name of the manifest in `dir`, without its extension
 */
export async function listDroppedFieldWarnings(
  scratch: RedisConnection,
  dir: string,
  name: string,
): Promise<string[]> {
  if (!dropsLatePersists(getServerInfo(await queryInfo(scratch, "server")))) return [];
  if ((await listDatabasesWithFieldTtls(scratch)).length === 0) return [];
  let keys: string[] = [];
  for (const file of parseAofManifest(await readFile(join(dir, `${name}.manifest`), "utf8"))?.increments ??
    [])
    for await (const persists of readPersists(createReadStream(join(dir, file))))
      keys = addDroppedPersists(keys, await findDroppedPersists(scratch, persists));
  return keys.length === 0 ? [] : [describeDroppedPersists(keys)];
}
