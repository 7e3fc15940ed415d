import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";

/**
 * Extracts a `.tar.gz` archive with the system's `tar` into a new directory under `parentDir`. Returns each
 * file's contents (latin1), keyed by its path relative to the archive's top-level folder.
 */
export function unpackArchive(archive: string, parentDir: string): Map<string, string> {
  const dir = mkdtempSync(join(parentDir, "unpacked-"));
  execFileSync("tar", ["-xzf", archive, "-C", dir]);
  const [folder = ""] = readdirSync(dir);
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  const files = entries.map((entry) => join(entry.parentPath, entry.name));
  return new Map(files.map((file) => [relative(join(dir, folder), file), readFileSync(file, "latin1")]));
}
