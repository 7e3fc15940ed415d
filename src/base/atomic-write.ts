import { chmodSync, statSync, writeFileSync } from "node:fs";
import writeFileAtomic from "write-file-atomic";

// Node.js ignores this signal, so a write past `ulimit -f` fails with EFBIG. write-file-atomic adds and removes a listener for
// it, which would restore the fatal default.
process.on("SIGXFSZ", () => {});

const OWNER_WRITE_BIT = 0o200;

/**
 * Replaces a file atomically, and keeps its owner. Keeps its mode too, unless one is given. Throws and leaves the file
 * unchanged if the content does not fit on the disk.
 */
export function writeFileAtomically(
  path: string,
  content: string,
  options: { mode?: number; fsync?: boolean } = {},
): void {
  // The library ignores a short write, and would rename a truncated file into place. So it only syncs and renames.
  const writeContent = (temporary: string) => {
    const { mode } = statSync(temporary);
    if ((mode & OWNER_WRITE_BIT) === 0) chmodSync(temporary, mode | OWNER_WRITE_BIT); // the library sets it back
    writeFileSync(temporary, content, { flag: "r+" });
  };
  writeFileAtomic.sync(path, "", { ...options, tmpfileCreated: writeContent });
}
