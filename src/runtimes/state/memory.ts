import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Stage } from "../stage.ts";
import { replaceFile } from "./files.ts";
import { orNull } from "../file-reads.ts";

/** A memory that has grown beyond this many marks is begun anew. */
const MOST_MARKS = 1_000;

/**
 * What went well once, for all clusters of this user: a file for each mark, where the XDG Base Directory
 * specification has caches. It may be deleted at any time.
 */
export const memory: Pick<Stage, "recall" | "remember"> = {
  recall: (mark) => orNull(() => readFileSync(join(place(), mark), "utf8")),
  remember(mark, what) {
    const dir = place();
    try {
      if (existsSync(dir) && readdirSync(dir).length >= MOST_MARKS)
        rmSync(dir, { recursive: true, force: true });
      replaceFile(join(dir, mark), what);
    } catch {
      // Without a home that can be written to, everything is tried each time.
    }
  },
};

function place(): string {
  return join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "vedette", "tried");
}
