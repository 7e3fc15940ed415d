import { randomUUID } from "node:crypto";
import type { Dirent } from "node:fs";
import { link, lstat, mkdir, readdir, rename, rm, statfs, open } from "node:fs/promises";
import { join, dirname } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { errorCode, VedetteError, unless } from "../../../errors.ts";
import {
  fileName,
  isFileName,
  MANIFEST_BYTES,
  type BackupStore,
  type DeleteOutcome,
  type StoredFile,
  type Storing,
} from "./store.ts";
import { openPlain, readPlain, seePlain } from "./plain-file.ts";
import { DAY_MS } from "../../../topology/units.ts";
import { syncToDisk } from "../../../runtimes/disk-sync.ts";

const PRIVATE_FILE = 0o600;
const PRIVATE_DIR = 0o700;
/** Bytes: the REDIS_AUTOSYNC_BYTES of Redis. */
const SYNC_EVERY = 4 * 1024 * 1024;
const TEMPORARY = ".tmp-";
/** With what stands around it, it has to be a file's name: characters. */
const LONGEST_OWNER = 180;

/**
 * Backups as files of a directory, which only their owner reads. Others may write there: nothing that they name or link to is read,
 * written or deleted elsewhere.
 */
export class DirectoryStore implements BackupStore {
  constructor(readonly place: string) {}

  /** A directory that is there keeps its mode: it may be shared on purpose. */
  async prepare(cluster: string): Promise<void> {
    await this.attempt("writing to", async () => {
      await mkdir(this.place, { recursive: true, mode: PRIVATE_DIR });
      const isHalf = (entry: Dirent) => entry.isFile() && entry.name.startsWith(TEMPORARY);
      for (const { name } of (await readdir(this.place, { withFileTypes: true })).filter(isHalf))
        if (name.startsWith(temporaryPrefix(cluster)) || (await this.isForgotten(name)))
          await rm(join(this.place, name), { force: true });
    });
  }

  async room(): Promise<number> {
    return this.attempt("measuring", async () => {
      const { bavail, bsize } = await statfs(this.place);
      return bavail * bsize;
    });
  }

  async list(): Promise<StoredFile[]> {
    return this.attempt("listing", async () => {
      const entries = await readdir(this.place, { withFileTypes: true }).catch(
        unless<Dirent[]>("ENOENT", []),
      );
      const names = entries.filter((each) => each.isFile() && isFileName(each.name)).map(({ name }) => name);
      const files = await Promise.all(
        names.toSorted().map(async (name) => {
          const found = await seePlain(join(this.place, name));
          return found === null ? [] : [{ name, bytes: found.size }];
        }),
      );
      return files.flat();
    });
  }

  async read(name: string, mostBytes = MANIFEST_BYTES): Promise<string | null> {
    const path = this.path("reading", name);
    return this.attempt(`reading ${name} of`, () => readPlain(path, mostBytes).catch(unless("ENOENT", null)));
  }

  async open(name: string): Promise<Readable> {
    const path = this.path("reading", name);
    return this.attempt(`reading ${name} of`, async () => (await openPlain(path)).createReadStream());
  }

  async create(name: string, content: Readable, { cluster, signal }: Storing): Promise<boolean> {
    return this.writing(name, cluster, async (temporary, path) => {
      await pipeline(content, (chunks: AsyncIterable<Buffer>) => write(temporary, chunks), { signal });
      return take(temporary, path);
    });
  }

  async replace(name: string, text: string): Promise<void> {
    await this.writing(name, "", async (temporary, path) => {
      await write(temporary, [Buffer.from(text)]);
      // Not write-file-atomic, which writes to where a link of that name leads.
      await rename(temporary, path);
      await syncToDisk(this.place);
    });
  }

  async delete(name: string): Promise<DeleteOutcome> {
    const path = this.path("deleting", name);
    await this.attempt(`deleting ${name} of`, () => rm(path, { force: true }));
    return "deleted";
  }

  /** Nobody has written to it for a day: whoever began it is gone. */
  private async isForgotten(name: string): Promise<boolean> {
    const found = await seePlain(join(this.place, name));
    return found !== null && Date.now() - found.mtimeMs > DAY_MS;
  }

  private path(doing: string, name: string): string {
    return join(this.place, fileName(name, doing, this.place));
  }

  /** `work` writes a file under a temporary name, of which nothing is left afterwards. */
  private async writing<T>(name: string, cluster: string, work: (from: string, to: string) => Promise<T>) {
    const path = this.path("writing", name);
    const temporary = join(this.place, `${temporaryPrefix(cluster)}${randomUUID()}`);
    try {
      return await this.attempt(`writing ${name} to`, () => work(temporary, path));
    } finally {
      await rm(temporary, { force: true });
    }
  }

  private async attempt<T>(doing: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (cause) {
      if (cause instanceof VedetteError || errorCode(cause) === "ABORT_ERR") throw cause;
      throw new VedetteError(`${doing} ${this.place}`, { cause, next: advice(cause) });
    }
  }
}

/** Two clusters may share a directory, and neither deletes what the other is at. The name may come out of a manifest. */
function temporaryPrefix(cluster: string): string {
  return `${TEMPORARY}${cluster.replaceAll(/[^\w.+-]/g, "_").slice(0, LONGEST_OWNER)}~`;
}

function advice(error: unknown): string | null {
  if (["ENOSPC", "EDQUOT", "EFBIG"].includes(errorCode(error) ?? ""))
    return "no more fits there: delete old backups (vedette backup prune), or back up to a larger disk";
  if (errorCode(error) === "EACCES" || errorCode(error) === "EPERM")
    return "give this user the right to write there, or set backupDir";
  return null;
}

/**
 * Onto the disk all the time, as Redis writes its own RDB: what piles up until one sync at the end holds up whoever else syncs
 * meanwhile, such as a master its append-only file and with it all clients, for 200 to 350 ms at 200 MB.
 */
async function write(path: string, chunks: AsyncIterable<Buffer> | Iterable<Buffer>): Promise<void> {
  const file = await open(path, "wx", PRIVATE_FILE);
  try {
    let pending = 0;
    for await (const chunk of chunks) {
      await file.writeFile(chunk);
      pending += chunk.length;
      if (pending < SYNC_EVERY) continue;
      await file.datasync();
      pending = 0;
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

/** False when the name is taken. */
async function take(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
  } catch (error) {
    if (errorCode(error) === "EEXIST") return false;
    // A file system without hard links (some network shares): rename would replace, so look first.
    if (!["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"].includes(errorCode(error) ?? "")) throw error;
    if ((await lstat(to).catch(unless("ENOENT", null))) !== null) return false;
    await rename(from, to);
  }
  await syncToDisk(dirname(to));
  return true;
}
