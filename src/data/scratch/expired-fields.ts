// Redis hides a hash field whose TTL has passed even while it loads an AOF, so that HINCRBY starts from 0 and HSETEX FXX does
// nothing (hashTypeGetValue in t_hash.c). Since 8.4, a DEBUG switch turns that off.
import { randomUUID } from "node:crypto";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { compareFeatureVersions, type Release } from "../../cluster/versions/version-compatibility.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import { parseAofManifest, formatAofManifest } from "../../redis/aof-manifest.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";

/** A file cannot know this name. */
const DEBUG = `debug-${randomUUID()}`;
const SWITCH = "SET-ALLOW-ACCESS-EXPIRED";

/**
 * Makes the first command of a private AOF directory show the expired fields, if the server can do that. The caller must then add
 * `allowFieldSwitch` to the server's settings, and call `hideExpiredFields` after the load.
 *
 * @param name the name of the manifest in `dir`, without its extension
 * @returns false if nothing has changed
 */
export async function showExpiredFields(server: Release, dir: string, name: string): Promise<boolean> {
  if ((compareFeatureVersions(server, { product: "Redis", version: "8.4" }) ?? -1) < 0) return false;
  const path = join(dir, `${name}.manifest`);
  const files = parseAofManifest(await readFile(path, "latin1"));
  if (!files?.increments.length) return false;
  const file = `${randomUUID()}.aof`;
  await writeFile(join(dir, file), encodeRespCommand([DEBUG, SWITCH, "1"]), { mode: 0o600 });
  const manifest = formatAofManifest({ ...files, increments: [file, ...files.increments] });
  await rm(path); // a copied file may be read-only
  await writeFile(path, manifest, { encoding: "latin1", mode: 0o600 });
  return true;
}

/** Returns settings that offer `DEBUG` under a private name. `settings` must have disabled it. */
export function allowFieldSwitch(settings: readonly ConfLine[]): ConfLine[] {
  return [
    { name: "rename-command", args: ["debug", DEBUG] },
    ...settings.filter(({ name, args }) => name !== "rename-command" || args[0] !== "debug"),
    { name: "enable-debug-command", args: ["local"] },
  ];
}

/** Restores the usual expiry after the load. */
export async function hideExpiredFields(scratch: RedisConnection): Promise<void> {
  await scratch.call(DEBUG, SWITCH, "0");
}
