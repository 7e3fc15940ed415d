import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { BackupFileCopy, HostBackupFiles } from "../../../runtimes/interface/backup-hosts.ts";
import { requireStoreFileName } from "./backup-store.ts";
import { DirectoryBackupStore } from "./directory-store.ts";
import { statRegularFile } from "./regular-file.ts";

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
      const selected =
        typeof names === "object" && names !== null
          ? names
          : (await store.list(names ?? "")).map(({ name }) => name);
      const copies = await Promise.all(selected.map(findCopy));
      return copies.filter((copy) => copy !== null);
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
