import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { BackupFileCopy, HostBackupFiles } from "../../runtimes/interface/backup-hosts.ts";
import { getFileStem, requireStoreFileName } from "./backup-store.ts";
import { DirectoryBackupStore } from "./directory-store.ts";
import { statRegularFile } from "./regular-file.ts";

/** `NAME.deleted` is an empty file that invalidates the older copies of `NAME` on hosts that missed its deletion. */
export const TOMBSTONE_SUFFIX = ".deleted";

export const isManifest = (name: string): boolean => name.endsWith(".json");

/** Creates the methods with which a host's agent serves its part of a `ReplicatedBackupStore`. */
export function createHostBackupFiles(dir: string): HostBackupFiles {
  const store = new DirectoryBackupStore(dir);
  // The host may have been unreachable when the store was prepared.
  const ensureDir = () => mkdir(dir, { recursive: true, mode: 0o700 });
  const findCopy = async (name: string): Promise<BackupFileCopy | null> => {
    const stats = await statRegularFile(join(dir, requireStoreFileName(name, "listing", dir)));
    return stats && { name, bytes: stats.size, version: Math.round(stats.mtimeMs) };
  };
  return {
    prepare: (cluster) => store.prepare(cluster),
    read: (name, maxBytes) => store.read(name, maxBytes),
    open: (name) => store.open(name),
    delete: async (name) => void (await store.delete(name)),

    async getFreeBytes() {
      await ensureDir();
      return store.getFreeBytes();
    },

    async list(names) {
      if (typeof names === "object" && names !== null)
        return (await Promise.all(names.map(findCopy))).filter((copy) => copy !== null);
      const files = await store.list(names ?? "");
      return files.map(({ name, bytes, modifiedAt = 0 }) => ({ name, bytes, version: modifiedAt }));
    },

    async listStems(prefix) {
      const [files, tombstones] = [new Set<string>(), new Set<string>()];
      await store.forEachName(prefix, (name) =>
        (name.endsWith(TOMBSTONE_SUFFIX) ? tombstones : files).add(getFileStem(name)),
      );
      return { files: [...files], tombstones: [...tombstones] };
    },

    async getStemChecksums() {
      const checksums = new Map<string, number | null>();
      const add = (name: string, text: string): void => {
        const stem = getFileStem(name);
        const sum = checksums.get(stem);
        checksums.set(
          stem,
          sum === null || name.endsWith(TOMBSTONE_SUFFIX) ? null : (sum ?? 0) + crc32(text),
        );
      };
      const manifests: string[] = [];
      await store.forEachName("", (name) => (isManifest(name) ? manifests.push(name) : add(name, name)));
      for (const name of manifests) add(name, `${name} ${(await findCopy(name))?.version}`);
      return [...checksums];
    },

    async create(name, version, cluster, content) {
      await ensureDir();
      // The caller aborts by closing its connection, which makes `content` fail.
      return store.create(name, content, { cluster, signal: new AbortController().signal }, version);
    },

    async replace(name, version, text) {
      await ensureDir();
      if (((await findCopy(name))?.version ?? 0) <= version) await store.replace(name, text, version);
    },
  };
}
