import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import type { Topology } from "../../config/topology.ts";
import { replaceFile } from "../../state/state-files.ts";
import { tryOrNull } from "../../base/errors.ts";
import { findUntrustedComponent } from "../control-plane/processes/binaries.ts";

/** File contents by relative path. */
export type SandboxFiles = ReadonlyMap<string, string>;

/**
 * A sandbox for testing configurations. It runs the nodes' own server binary without their ports, network or
 * data.
 */
export interface ConfigValidationSandbox {
  /** The topology as processes in the sandbox see it. */
  view: Topology;
  /** Uniquely identifies the server build. */
  serverBuildId: string;
  /** Returns the result that any process of this user has cached under the key, or null. */
  readCache(key: string): string | null;
  /** Caches a successful result. The key must cover everything that the result depends on. */
  writeCache(key: string, result: string): void;
  /**
   * Runs assets/config-test.sh on `files` in a temporary directory and returns its output.
   *
   * @throws {VedetteError} if the script cannot be run
   */
  run(files: SandboxFiles): Promise<string>;
}

/** The cache is cleared when it reaches this many entries. */
const MAX_CACHE_ENTRIES = 1_000;

/**
 * The cache of successful results, shared by all clusters of this user. It has one file per key in the XDG
 * cache directory and can be deleted at any time.
 */
export const configValidationCache: Pick<ConfigValidationSandbox, "readCache" | "writeCache"> = {
  readCache: (key) => tryOrNull(() => readFileSync(join(getCacheDir(), key), "utf8")),
  writeCache(key, result) {
    try {
      const dir = getCacheDir();
      if (existsSync(dir) && readdirSync(dir).length >= MAX_CACHE_ENTRIES)
        rmSync(dir, { recursive: true, force: true });
      replaceFile(join(dir, key), result);
    } catch {
      // Without a safe and writable home directory, nothing is cached and every validation runs again.
    }
  },
};

/** Throws for root if another user can change the path, as with the `HOME` that `sudo -E` keeps. */
function getCacheDir(): string {
  const dir = resolve(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "vedette", "config-tests");
  const problem = process.geteuid?.() === 0 ? findUntrustedComponent(dir) : null;
  if (problem !== null) throw new Error(problem);
  return dir;
}
