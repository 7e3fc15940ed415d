import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** Returns the modification time and SHA-256 of each file in a directory store, to show that nothing has written to it. */
export function digestStore(dir: string): Record<string, string> {
  const digest = (path: string) =>
    `${statSync(path).mtimeMs} ${createHash("sha256").update(readFileSync(path)).digest("hex")}`;
  return Object.fromEntries(readdirSync(dir).map((name) => [name, digest(join(dir, name))]));
}
