import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import { replaceFile } from "./state/files.ts";
import { orNull } from "../errors.ts";

/** Files below a directory, by their path in it. */
export type StageFiles = ReadonlyMap<string, string>;

/** Where configurations are tried: the nodes' own server, without their ports, network and data. */
export interface Stage {
  /** The topology as processes see it there. */
  view: Topology;
  /** Tells this build of the server from every other. */
  server: string;
  /** The text that `remember` was told under this mark, by anybody who works as this user; null for nothing. */
  recall(mark: string): string | null;
  /** Remembers what came of what went well, under a mark of everything that it depends on. */
  remember(mark: string, what: string): void;
  /**
   * Runs assets/rehearse.sh over `files` in a directory that is gone afterwards, and returns what it prints. Throws
   * VedetteError when it cannot.
   */
  play(files: StageFiles): Promise<string>;
}

/** A memory that has grown beyond this many marks is begun anew. */
const MOST_MARKS = 1_000;

/**
 * The cache of work that went well once, for all clusters of this user: a file for each mark, where the XDG Base Directory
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
