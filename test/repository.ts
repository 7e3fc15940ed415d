import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("..", import.meta.url));
const notOurs = new Set([".git", "node_modules", "dist", ".vedette", "backups"]);

function filesBelow(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (notOurs.has(entry.name)) return [];
    if (entry.isDirectory()) return filesBelow(path);
    return entry.isFile() ? [relative(root, path).replaceAll("\\", "/")] : [];
  });
}

/** Every file of the repository, from its root. */
export const files = filesBelow(root);

export const read = (path: string): string => readFileSync(join(root, path), "utf8");

/** The targets that `make` lists; `%` stands for what a pattern leaves open. */
export const makeTargets = new Set(
  [...read("Makefile").matchAll(/^([a-z][a-z0-9%-]*):.*## /gm)].map(([, name = ""]) => name),
);
