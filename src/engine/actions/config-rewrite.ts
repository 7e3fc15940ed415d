import { queryInfo, type RedisConnection } from "../../redis/connection.ts";

/**
 * Saves the running configuration of an external server to its file. Does nothing if it was started without
 * one.
 *
 * A Sentinel sends `CONFIG REWRITE` with every role change (`sentinelSendSlaveOf`), which also saves any
 * temporary setting. Restoring such a setting with `CONFIG SET` alone therefore lasts only until the next
 * restart.
 * @throws {RedisError} if the file cannot be written
 */
export async function rewriteConfigFile(redis: RedisConnection): Promise<void> {
  const file = (await queryInfo(redis, "server")).get("server")?.get("config_file");
  if (file !== "") await redis.call("CONFIG", "REWRITE");
}
