import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { link, rm, stat, symlink, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { getErrorCode } from "../base/errors.ts";

export const FILE_SYSTEM_FEATURES = [
  "hard links",
  "file permissions",
  "symbolic links",
  "Unix sockets",
] as const;
export type FileSystemFeature = (typeof FILE_SYSTEM_FEATURES)[number];

/** Safety copies, backups and the archive link a node's files, which no other user may read or change. */
export const DATA_DIR_FEATURES: readonly FileSystemFeature[] = ["hard links", "file permissions"];

/** The start of the names of the files that a probe creates and deletes. */
export const PROBE_FILE_PREFIX = ".probe-";

/** The errors with which a file system rejects an operation that it lacks. */
const UNSUPPORTED_CODES = ["EPERM", "EACCES", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EMLINK", "EXDEV"];

const MAX_SOCKET_PATH_BYTES = 100;

/** Each probe receives an existing private file and an unused path, and returns false or throws if the feature is missing. */
const PROBES: Record<FileSystemFeature, (file: string, unused: string) => Promise<boolean>> = {
  // The start script compares inode numbers, which some network file systems make up for each name.
  "hard links": async (file, unused) => {
    await link(file, unused);
    return (await stat(file, { bigint: true })).ino === (await stat(unused, { bigint: true })).ino;
  },
  "file permissions": async (file) => ((await stat(file)).mode & 0o077) === 0,
  "symbolic links": (file, unused) => symlink(file, unused).then(() => true),
  "Unix sockets": async (_, unused) => {
    if (Buffer.byteLength(unused) > MAX_SOCKET_PATH_BYTES) return true;
    const server = createServer().listen(unused);
    await once(server, "listening");
    await once(server.close(), "close");
    return true;
  },
};

/**
 * Returns the first of `features` that the file system of `dir` lacks, or null. If `dir` does not exist yet, tries its
 * nearest parent. Leaves no file behind.
 *
 * Any other failure, such as a full disk, also gives null. It must not keep the other nodes from starting, and the
 * step that needs the directory reports it.
 */
export async function findMissingFileSystemFeature(
  dir: string,
  features: readonly FileSystemFeature[],
): Promise<FileSystemFeature | null> {
  if (!existsSync(dir) && dir !== dirname(dir)) return findMissingFileSystemFeature(dirname(dir), features);
  const file = join(dir, `${PROBE_FILE_PREFIX}${randomUUID().slice(0, 8)}`);
  const unused = `${file}2`;
  try {
    await writeFile(file, "", { mode: 0o600, flag: "wx" });
  } catch {
    return null;
  }
  const isOtherError = (error: unknown) => !UNSUPPORTED_CODES.includes(getErrorCode(error) ?? "");
  try {
    for (const feature of features) {
      const isSupported = await PROBES[feature](file, unused).catch(isOtherError);
      await rm(unused, { force: true });
      if (!isSupported) return feature;
    }
    return null;
  } finally {
    await rm(file, { force: true });
  }
}

/** Describes a missing feature. `location` is a directory or a volume. */
export function describeMissingFeature(location: string, feature: FileSystemFeature): string {
  return `the file system of ${location} does not support ${feature}, which Vedette requires`;
}
