import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import { replaceFile } from "./state/files.ts";
import { tryOrNull } from "../errors.ts";

/** Files below a directory, by their path in it. */
export type SandboxFiles = ReadonlyMap<string, string>;

/** Where configurations are tried: the nodes' own server, without their ports, network and data. */
export interface ValidationSandbox {
  /** The topology as processes see it there. */
  view: Topology;
  /** Tells this build of the server from every other. */
  serverBuildId: string;
  /** The text that `remember` was told under this mark, by anybody who works as this user; null for nothing. */
  readCache(key: string): string | null;
  /** Remembers what came of what went well, under a mark of everything that it depends on. */
  writeCache(key: string, result: string): void;
  /**
   * Runs assets/rehearse.sh over `files` in a directory that is gone afterwards, and returns what it prints. Throws
   * VedetteError when it cannot.
   */
  run(files: SandboxFiles): Promise<string>;
}

/** A memory that has grown beyond this many marks is begun anew. */
const MAX_CACHE_ENTRIES = 1_000;

/**
 * The cache of work that went well once, for all clusters of this user: a file for each mark, where the XDG Base Directory
 * specification has caches. It may be deleted at any time.
 */
export const validationCache: Pick<ValidationSandbox, "readCache" | "writeCache"> = {
  readCache: (key) => tryOrNull(() => readFileSync(join(getCacheDir(), key), "utf8")),
  writeCache(key, result) {
    const dir = getCacheDir();
    try {
      if (existsSync(dir) && readdirSync(dir).length >= MAX_CACHE_ENTRIES)
        rmSync(dir, { recursive: true, force: true });
      replaceFile(join(dir, key), result);
    } catch {
      // Without a home that can be written to, everything is tried each time.
    }
  },
};

function getCacheDir(): string {
  return join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "vedette", "tried");
}
