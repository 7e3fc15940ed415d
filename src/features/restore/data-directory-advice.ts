import { createReadStream } from "node:fs";
import { lstat, readdir } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { formatDateAndSecond } from "../../base/time-format.ts";
import { escapeName } from "../../base/untrusted-names.ts";
import { RESTORABLE_PATH_ADVICE } from "./unsupported-formats.ts";

/** An RDB file, an AOF directory or a single-file AOF. */
interface DataFile {
  name: string;
  /** Unix ms. */
  writtenAt: number;
}

/** Returns which file to restore from a directory that has no AOF manifest, such as a copy of a server's data directory. */
export async function adviseOnDataDirectory(dir: string): Promise<string> {
  const files: DataFile[] = [];
  for (const name of await readdir(dir)) {
    const writtenAt = await readWriteTime(join(dir, name)).catch(() => null);
    if (writtenAt !== null) files.push({ name, writtenAt });
  }
  const [newest, older] = files.toSorted((one, other) => other.writtenAt - one.writtenAt);
  if (newest === undefined) return RESTORABLE_PATH_ADVICE;
  const advice = `pass the path of its ${escapeName(newest.name)}`;
  if (older === undefined) return advice;
  return `${advice}, which is the newest (${formatDateAndSecond(newest.writtenAt)}, unless copying changed that time); ${escapeName(older.name)} is from ${formatDateAndSecond(older.writtenAt)}, and lacks any later writes`;
}

/** Returns null for a path that holds no data. */
async function readWriteTime(path: string): Promise<number | null> {
  const stats = await lstat(path);
  if (stats.isFile() && path.endsWith(".rdb")) return (await readRdbTime(path)) ?? stats.mtimeMs;
  if (stats.isFile() && path.endsWith(".aof")) return stats.mtimeMs;
  const names = stats.isDirectory() ? await readdir(path) : [];
  if (!names.some((name) => name.endsWith(".manifest"))) return null;
  return Math.max(...(await Promise.all(names.map(async (name) => (await lstat(join(path, name))).mtimeMs))));
}

/** The start of the field `ctime` in an RDB file's header, with a 32-bit integer (rdbSaveInfoAuxFields in rdb.c). */
const CTIME_FIELD = Buffer.from("\xfa\x05ctime\xc2", "latin1");

/** Returns when the snapshot was taken (Unix ms), which copying does not change. */
async function readRdbTime(path: string): Promise<number | null> {
  const header = await buffer(createReadStream(path, { end: 255 }));
  const index = header.subarray(0, -4).indexOf(CTIME_FIELD);
  return index === -1 ? null : header.readInt32LE(index + CTIME_FIELD.length) * 1000;
}
