import { closeSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { getErrorCode } from "../../base/errors.ts";
import type { RedisNode } from "../../config/topology.ts";

const BLOCK = Buffer.alloc(64 * 1024);

/** Fills the file system that holds a node's data to the last byte, and frees the space again. */
export class FullDiskFault {
  private readonly file: string;
  private filled = false;

  constructor(node: RedisNode) {
    this.file = join(node.dataDir, "vedette-drill-filler");
  }

  async fill(): Promise<void> {
    this.filled = true;
    const file = openSync(this.file, "w", 0o600);
    try {
      let size = BLOCK.length;
      while (size >= 1) {
        if (!tryWrite(file, size)) size = Math.floor(size / 2);
      }
    } finally {
      closeSync(file);
    }
  }

  /** Deletes the filler file. Returns true if the disk had been filled. */
  async clear(): Promise<boolean> {
    if (!this.filled) return false;
    rmSync(this.file, { force: true });
    this.filled = false;
    return true;
  }
}

function tryWrite(file: number, size: number): boolean {
  try {
    return writeSync(file, BLOCK, 0, size) === size;
  } catch (error) {
    if (getErrorCode(error) === "ENOSPC") return false;
    throw error;
  }
}
