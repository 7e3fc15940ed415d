import { createWriteStream, existsSync, linkSync, openSync, renameSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { finished, pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { pack, type Pack } from "tar-stream";
import { getErrorCode, UsageError, VedetteError } from "../../errors.ts";

const HINTS_BY_ERROR_CODE: Record<string, string> = {
  EACCES: "name a place where you may write: --output FILE",
  EPERM: "name a place where you may write: --output FILE",
  EROFS: "name a place where you may write: --output FILE",
  ENOENT: "make that directory, or name another place: --output FILE",
  ENOSPC: "make room, or name a place on another disk: --output FILE",
};

/** A compressed tar archive that nobody sees before it is whole, and nobody but its owner reads. */
export class ArchiveFile {
  private readonly tar: Pack = pack();
  private readonly tempPath: string;
  private readonly pipelineDone: Promise<void>;
  private failure: unknown = null;
  /** `vedette support-bundle | head -1` ends the process in the middle. */
  private readonly removeTempFile = () => rmSync(this.tempPath, { force: true });

  /** @throws UsageError when there is something of that name */
  constructor(
    readonly path: string,
    private readonly folder: string,
    private readonly mtime: Date,
  ) {
    if (existsSync(path)) throw createFileExistsError(path);
    this.tempPath = join(dirname(path), `.${basename(path)}.${process.pid}.partial`);
    const file = createWriteStream(this.tempPath, { fd: this.openTempFile(), flush: true });
    process.once("exit", this.removeTempFile);
    // At once, before the pipeline has taken everything down: an entry that ends with it must not count as written.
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
      // A disk that is full may end the archive and leave the entry as it is.
      await Promise.race([finished(entry), this.pipelineDone]);
    } catch (error) {
      this.tar.destroy();
      await this.pipelineDone;
      this.failure ??= error;
    }
    this.throwIfFailed();
  }

  /** Gives the archive its name; returns its size in bytes. */
  async finish(): Promise<number> {
    this.tar.finalize();
    await this.pipelineDone;
    this.throwIfFailed();
    this.publish();
    process.off("exit", this.removeTempFile);
    return statSync(this.path).size;
  }

  /** Leaves nothing behind. */
  async discard(): Promise<void> {
    this.tar.destroy();
    await this.pipelineDone;
    this.removeTempFile();
    process.off("exit", this.removeTempFile);
  }

  /** Before anything is collected: a place that cannot be written to is known then. */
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

  /** A link, unlike a renaming, replaces nothing; some file systems have none. */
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
  return new UsageError(`writing ${path}: there is something of that name, which stays as it is`, {
    next: "move it away, or name another file: --output FILE",
  });
}
