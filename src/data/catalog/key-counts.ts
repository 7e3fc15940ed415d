import { getKeyspaceInfo, getReplicationInfo, type ParsedInfo } from "../../redis/info.ts";
import type { KeyCounts } from "./backup-manifest.ts";

/**
 * Returns a server's replication offset in bytes. A server that has loaded an RDB file as a replica has the
 * offset of that file's source.
 *
 * Returns null for a master that has had no replica since it started: it does not track the offset, and its
 * RDB file has none (rdb.c, rdbPopulateSaveInfo).
 */
export function getReplicationOffset(info: ParsedInfo): number | null {
  const { replicaOffset, masterOffset } = getReplicationInfo(info);
  if (replicaOffset !== null) return replicaOffset;
  return info.get("replication")?.get("repl_backlog_active") === "0" ? null : masterOffset;
}

/**
 * Parses the keyspace section of `INFO` (`db0:keys=5,expires=2,…`). Redis counts hashes with field TTLs as
 * `subexpiry`, Valkey as `keys_with_volatile_items`.
 */
export function parseKeyCounts(info: ParsedInfo): KeyCounts {
  const lines = [...(info.get("keyspace") ?? new Map<string, string>())];
  const readCounts = (field: RegExp) =>
    Object.fromEntries(lines.map(([db, text]) => [db, Number(field.exec(text)?.[1] ?? 0)]));
  return {
    keys: getKeyspaceInfo(info),
    expires: readCounts(/,expires=(\d+)/),
    hashesWithFieldTtls: readCounts(/,(?:subexpiry|keys_with_volatile_items)=(\d+)/),
  };
}
