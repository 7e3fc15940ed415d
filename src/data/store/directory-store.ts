import { randomUUID } from "node:crypto";
import { link, lstat, mkdir, opendir, rename, rm, stat, open } from "node:fs/promises";
import { join, dirname } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { NotCreatedByVedetteError } from "../../base/bounded-text.ts";
import { classifyError, getErrorCode, VedetteError, fallbackOnErrorCode } from "../../base/errors.ts";
import { advise, setting, vedette, type Advice } from "../../base/remedy.ts";
import {
  getFileStem,
  mapStreamErrors,
  requireStoreFileName,
  StoreAccessError,
  StoreFileMissingError,
  isValidStoreFileName,
  MAX_MANIFEST_BYTES,
  type BackupStore,
  type BackupFileDeleteOutcome,
  type BackupStoreFile,
  type BackupStoreWriteOptions,
} from "./backup-store.ts";
import { openRegularFile, readRegularFile, statRegularFile, statRegularFiles } from "./regular-file.ts";
import { DAY_MS } from "../../base/units.ts";
import { syncToDisk } from "../../base/disk-sync.ts";
import { readFreeBytes } from "../../base/disk-space.ts";

const PRIVATE_FILE_MODE = 0o600;
const PRIVATE_DIR_MODE = 0o700;
/** The number of bytes between two syncs to disk, the same as REDIS_AUTOSYNC_BYTES in Redis. */
const SYNC_INTERVAL_BYTES = 4 * 1024 * 1024;
/** The number of directory entries that one request reads. */
const SCAN_BUFFER_SIZE = 1024;
const TEMP_FILE_PREFIX = ".tmp-";
/**
 * The maximum length of the owner part of a temporary file's name, so that the full name stays within the
 * file system's limit.
 */
const MAX_OWNER_LENGTH = 180;

/**
 * A backup store in a local directory. Its files are readable only by their owner.
 *
 * Other users may write to the directory, so no name or symlink can make the store read, write or delete a
 * file outside it.
 */
export class DirectoryBackupStore implements BackupStore {
  /** The callers that wait for the next pass over the directory. */
  private nextScan: { visitors: ((name: string) => void)[]; done: Promise<void> } | null = null;
  private lastScan: Promise<void> = Promise.resolve();

  /** @param onPrepared called with the location once the directory exists */
  constructor(
    readonly location: string,
    private readonly onPrepared: (dir: string) => void = () => {},
  ) {}

  /**
   * Creates the directory and deletes leftover temporary files. An existing directory keeps its mode, because
   * it may be shared on purpose.
   */
  async prepare(cluster: string): Promise<void> {
    await this.withErrorContext("writing to", async () => {
      await mkdir(this.location, { recursive: true, mode: PRIVATE_DIR_MODE });
      this.onPrepared(this.location);
      const names: string[] = [];
      await this.scan((name) => name.startsWith(TEMP_FILE_PREFIX) && names.push(name));
      for (const name of names)
        if (name.startsWith(getTempFilePrefix(cluster)) || (await this.isAbandoned(name)))
          await rm(join(this.location, name), { force: true });
    });
  }

  async getFreeBytes(): Promise<number> {
    return this.withErrorContext("checking the free space in", () => readFreeBytes(this.location));
  }

  async list(prefix = ""): Promise<BackupStoreFile[]> {
    return this.withErrorContext("listing", async () => {
      const names: string[] = [];
      await this.forEachName(prefix, (name) => names.push(name));
      const files: BackupStoreFile[] = [];
      await statRegularFiles(this.location, names, (name, { size, mtimeMs }) =>
        files.push({ name, bytes: size, modifiedAt: Math.round(mtimeMs) }),
      );
      return files.sort((a, b) => (a.name < b.name ? -1 : 1));
    });
  }

  async listStems(prefix: string): Promise<string[]> {
    const stems = new Set<string>();
    await this.forEachName(prefix, (name) => stems.add(getFileStem(name)));
    return [...stems].sort();
  }

  /** Calls `visit` for each file whose name starts with `prefix`, in no particular order. */
  async forEachName(prefix: string, visit: (name: string) => void): Promise<void> {
    await this.withErrorContext("listing", () =>
      this.scan((name) => name.startsWith(prefix) && isValidStoreFileName(name) && visit(name)),
    );
  }

  async read(name: string, maxBytes = MAX_MANIFEST_BYTES): Promise<string | null> {
    const path = this.resolvePath("reading", name);
    return this.withErrorContext(`reading ${name} from`, () =>
      readRegularFile(path, maxBytes).catch(fallbackOnErrorCode("ENOENT", null)),
    );
  }

  async open(name: string): Promise<Readable> {
    const path = this.resolvePath("reading", name);
    const action = `reading ${name} from`;
    return this.withErrorContext(action, async () => {
      const file = await openRegularFile(path).catch(fallbackOnErrorCode("ENOENT", null));
      if (file !== null)
        return mapStreamErrors(file.createReadStream(), (cause) => this.createError(action, cause));
      await stat(this.location); // a missing directory may only be unmounted
      throw new StoreFileMissingError(name, this.location);
    });
  }

  /** @param modifiedAtMs the file's mtime (Unix ms); by default the current time */
  async create(
    name: string,
    content: Readable,
    { cluster, signal }: BackupStoreWriteOptions,
    modifiedAtMs?: number,
  ): Promise<boolean> {
    return this.withTempFile(name, cluster, async (temporary, path) => {
      let writing: Promise<void> | undefined;
      let hasContentFailed = false;
      async function* watchContent(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
        try {
          for await (const chunk of chunks) yield chunk;
        } catch (error) {
          hasContentFailed = true;
          throw error;
        }
      }
      const startWriting = (chunks: AsyncIterable<Buffer>) => {
        writing = writeWithIncrementalSync(temporary, watchContent(chunks), modifiedAtMs);
        return writing;
      };
      try {
        await pipeline(content, startWriting, { signal });
      } catch (error) {
        // If `content` fails, `pipeline` does not wait for the writer, which could create the file after the cleanup.
        await writing?.catch(() => {});
        if (!hasContentFailed || signal.aborted || error instanceof VedetteError) throw error;
        throw new VedetteError(`writing ${name} to ${this.location}`, { cause: error });
      }
      return publishFile(temporary, path);
    });
  }

  async replace(name: string, text: string, modifiedAtMs?: number): Promise<void> {
    await this.withTempFile(name, "", async (temporary, path) => {
      await writeWithIncrementalSync(temporary, [Buffer.from(text)], modifiedAtMs);
      // `write-file-atomic` is not used here because it follows a symlink at the target path.
      await rename(temporary, path);
      await syncToDisk(this.location);
    });
  }

  async delete(name: string): Promise<BackupFileDeleteOutcome> {
    const path = this.resolvePath("deleting", name);
    await this.withErrorContext(`deleting ${name} from`, () => rm(path, { force: true }));
    return "deleted";
  }

  /**
   * Calls `visit` for every regular file. Concurrent callers share one pass, because an archive has hundreds of thousands of
   * files. A caller never joins a pass that has begun, which could miss a file that it has just written.
   */
  private scan(visit: (name: string) => void): Promise<void> {
    if (this.nextScan === null) {
      const visitors: (typeof visit)[] = [];
      const readEntries = async (): Promise<void> => {
        this.nextScan = null;
        // `readdir` would not fit into the supervisor's heap.
        await using dir = await opendir(this.location, { bufferSize: SCAN_BUFFER_SIZE }).catch(
          fallbackOnErrorCode("ENOENT", null),
        );
        if (dir === null) return;
        for (let count = 0; ; count++) {
          // The asynchronous call fills the buffer. A promise for each buffered entry would triple the CPU time.
          const entry = count % SCAN_BUFFER_SIZE === 0 ? await dir.read() : dir.readSync();
          if (entry === null) return;
          if (entry.isFile()) for (const each of visitors) each(entry.name);
        }
      };
      this.lastScan = this.lastScan.then(readEntries, readEntries);
      this.nextScan = { visitors, done: this.lastScan };
    }
    this.nextScan.visitors.push(visit);
    return this.nextScan.done;
  }

  /** Returns true if a temporary file has not been modified for a day, so its writer is gone. */
  private async isAbandoned(name: string): Promise<boolean> {
    const stats = await statRegularFile(join(this.location, name));
    return stats !== null && Date.now() - stats.mtimeMs > DAY_MS;
  }

  private resolvePath(action: string, name: string): string {
    return join(this.location, requireStoreFileName(name, action, this.location));
  }

  /**
   * Runs `work` with a temporary path and the final path, and always removes the temporary file afterwards.
   */
  private async withTempFile<T>(
    name: string,
    cluster: string,
    work: (from: string, to: string) => Promise<T>,
  ) {
    const path = this.resolvePath("writing", name);
    const temporary = join(this.location, `${getTempFilePrefix(cluster)}${randomUUID()}`);
    try {
      return await this.withErrorContext(`writing ${name} to`, () => work(temporary, path));
    } finally {
      await rm(temporary, { force: true });
    }
  }

  private async withErrorContext<T>(action: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (cause) {
      if (cause instanceof VedetteError || getErrorCode(cause) === "ABORT_ERR") throw cause;
      throw this.createError(action, cause);
    }
  }

  private createError(action: string, cause: unknown): VedetteError {
    const message = `${action} ${this.location}`;
    if (cause instanceof NotCreatedByVedetteError) return new VedetteError(message, { cause });
    const isRefusal = classifyError(cause) === "PERMISSION_DENIED";
    return new StoreAccessError(message, { cause, next: getAdvice(cause), isRefusal });
  }
}

/**
 * Returns a cluster's prefix for temporary files, so that clusters that share a directory do not delete each
 * other's. The name is sanitized because it may come from a manifest.
 */
function getTempFilePrefix(cluster: string): string {
  return `${TEMP_FILE_PREFIX}${cluster.replaceAll(/[^\w.+-]/g, "_").slice(0, MAX_OWNER_LENGTH)}~`;
}

function getAdvice(error: unknown): Advice | null {
  if (["ENOSPC", "EDQUOT", "EFBIG"].includes(getErrorCode(error) ?? ""))
    return advise`free up disk space by deleting old backups (${vedette`backup prune`} or ${vedette`backup delete ID`}), or back up to a larger disk`;
  if (getErrorCode(error) === "EACCES" || getErrorCode(error) === "EPERM")
    return advise`give this user write permission on the directory, or set ${setting("backup.dir")} to another directory`;
  return null;
}

/**
 * Writes a new file and syncs it incrementally, as Redis does for its RDB file.
 *
 * A single sync at the end would block other processes that sync, such as a master that writes its AOF, and
 * so all clients (200 to 350 ms for 200 MB).
 */
async function writeWithIncrementalSync(
  path: string,
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
  modifiedAtMs?: number,
): Promise<void> {
  const file = await open(path, "wx", PRIVATE_FILE_MODE);
  try {
    let pending = 0;
    for await (const chunk of chunks) {
      await file.writeFile(chunk);
      pending += chunk.length;
      if (pending < SYNC_INTERVAL_BYTES) continue;
      await file.datasync();
      pending = 0;
    }
    if (modifiedAtMs !== undefined) await file.utimes(new Date(), new Date(modifiedAtMs));
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Gives a temporary file its final name without overwriting. Returns false if the name is taken. */
async function publishFile(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
  } catch (error) {
    if (getErrorCode(error) === "EEXIST") return false;
    // Some network file systems have no hard links. `rename` would overwrite, so check for an existing file
    // first.
    if (!["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"].includes(getErrorCode(error) ?? "")) throw error;
    if ((await lstat(to).catch(fallbackOnErrorCode("ENOENT", null))) !== null) return false;
    await rename(from, to);
  }
  await syncToDisk(dirname(to));
  return true;
}
