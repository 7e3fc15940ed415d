import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

/** Absolute path of the repository root. */
export const repoRoot = fileURLToPath(new URL("..", import.meta.url));
const ignoredNames = new Set([".git", "node_modules", "dist", "release", ".vedette", "backups"]);

function listFilesRecursively(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (ignoredNames.has(entry.name)) return [];
    if (entry.isDirectory()) return listFilesRecursively(path);
    return entry.isFile() ? [relative(repoRoot, path).replaceAll("\\", "/")] : [];
  });
}

/**
 * Paths of all files in the repository, relative to its root. Excludes dependencies, build output and cluster
 * state.
 */
export const repoFiles = listFilesRecursively(repoRoot);

/** Reads a text file, given its path relative to the repository root. */
export const readRepoFile = (path: string): string => readFileSync(join(repoRoot, path), "utf8");

/** The targets that `make` lists in its help. `%` is the wildcard of a pattern rule. */
export const makeTargets = new Set(
  [...readRepoFile("Makefile").matchAll(/^([a-z][a-z0-9%-]*):.*## /gm)].map(([, name = ""]) => name),
);
