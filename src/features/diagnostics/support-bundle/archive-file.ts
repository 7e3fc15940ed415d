import { createWriteStream, existsSync, linkSync, openSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { finished, pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { pack, type Pack } from "tar-stream";
import { getErrorCode, UsageError, VedetteError } from "../../../base/errors.ts";

const HINTS_BY_ERROR_CODE: Record<string, string> = {
  EACCES: "choose a writable path with --out FILE",
  EPERM: "choose a writable path with --out FILE",
  EROFS: "choose a writable path with --out FILE",
  ENOENT: "create the directory, or choose a different path with --out FILE",
  ENOSPC: "free up disk space, or choose a path on another disk with --out FILE",
};

/**
 * Writes a gzip-compressed tar archive. The file appears under its final name only when it is complete, and
 * only its owner can read it.
 */
export class ArchiveFile {
  private readonly tar: Pack = pack();
  private readonly tempPath: string;
  private readonly pipelineDone: Promise<void>;
  private failure: unknown = null;
  /** Removes the temporary file if the process exits early, as in `vedette support-bundle | head -1`. */
  private readonly removeTempFile = () => rmSync(this.tempPath, { force: true });

  /** @throws `UsageError` if `path` already exists */
  constructor(
    readonly path: string,
    private readonly folder: string,
    private readonly mtime: Date,
  ) {
    if (existsSync(path)) throw createFileExistsError(path);
    this.tempPath = join(dirname(path), `.${basename(path)}.${process.pid}.partial`);
    const file = createWriteStream(this.tempPath, { fd: this.openTempFile(), flush: true });
    process.once("exit", this.removeTempFile);
    // Record the error before the pipeline destroys its streams, so that an entry that is closed by the
    // failure does not count as written.
    file.once("error", (error) => (this.failure = error));
    this.pipelineDone = pipeline(this.tar, createGzip(), file).catch((error: unknown) => {
      this.failure ??= error;
    });
  }

  async add(name: string, content: Buffer): Promise<void> {
    this.throwIfFailed();
    const header = { name: `${this.folder}/${name}`, size: content.length, mode: 0o600, mtime: this.mtime };
    const entry = this.tar.entry(header);
    entry.end(content);
    try {
      // On a full disk, the pipeline can fail without ever finishing the entry.
      await Promise.race([finished(entry), this.pipelineDone]);
    } catch (error) {
      this.tar.destroy();
      await this.pipelineDone;
      this.failure ??= error;
    }
    this.throwIfFailed();
  }

  /** Finalizes the archive, moves it to its final path and returns its size in bytes. */
  async finish(): Promise<number> {
    this.tar.finalize();
    await this.pipelineDone;
    this.throwIfFailed();
    this.publish();
    process.off("exit", this.removeTempFile);
    return statSync(this.path).size;
  }

  /** Aborts the archive and removes its temporary file. */
  async discard(): Promise<void> {
    this.tar.destroy();
    await this.pipelineDone;
    this.removeTempFile();
    process.off("exit", this.removeTempFile);
  }

  /**
   * Opens the temporary file. This happens before any data is collected, so an unwritable path fails early.
   */
  private openTempFile(): number {
    try {
      return openSync(this.tempPath, "wx", 0o600);
    } catch (cause) {
      throw createWriteError(this.path, cause);
    }
  }

  private throwIfFailed(): void {
    if (this.failure !== null) throw createWriteError(this.path, this.failure);
  }

  /**
   * Moves the archive to its final path with a hard link, which never overwrites a file. Falls back to a
   * rename on file systems without hard links.
   */
  private publish(): void {
    try {
      linkSync(this.tempPath, this.path);
      rmSync(this.tempPath);
    } catch (error) {
      if (getErrorCode(error) === "EEXIST" || existsSync(this.path)) throw createFileExistsError(this.path);
      renameSync(this.tempPath, this.path);
    }
  }
}

function createWriteError(path: string, cause: unknown): VedetteError {
  const next = HINTS_BY_ERROR_CODE[getErrorCode(cause) ?? ""];
  return new VedetteError(`writing ${path}`, { cause, ...(next !== undefined && { next }) });
}

function createFileExistsError(path: string): UsageError {
  return new UsageError(`writing ${path}: the path already exists and was not overwritten`, {
    next: "move the existing file, or choose a different path with --out FILE",
  });
}
