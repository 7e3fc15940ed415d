import { accessSync, constants, existsSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { VedetteError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import { assertTrustedBinaries } from "./trusted-binaries.ts";

/**
 * Absolute paths of the Redis binaries. Sentinel runs as `redis-server --sentinel`, so it needs no separate
 * binary.
 */
export interface RedisBinaries {
  server: string;
  cli: string;
}

/**
 * Returns this process's environment with the configured `binaries` directory prepended to PATH.
 *
 * @throws {UsageError} if another user can replace the binaries in that directory
 */
export function getEnvWithBinariesPath({ binaries }: Pick<Topology, "binaries">): NodeJS.ProcessEnv {
  // PATH treats a name with a colon as several directories.
  for (const dir of binaries?.split(delimiter) ?? []) assertTrustedBinaries(resolve(dir));
  const { PATH = "" } = process.env;
  return binaries === null ? process.env : { ...process.env, PATH: `${binaries}${delimiter}${PATH}` };
}

/** Finds `redis-server` and `redis-cli` on PATH. Throws with installation instructions if one is missing. */
export function requireRedisBinaries(env: NodeJS.ProcessEnv): RedisBinaries {
  return { server: requireBinary("redis-server", env), cli: requireBinary("redis-cli", env) };
}

/**
 * Returns the absolute path of a binary on PATH. Throws with instructions for installing Redis if it is
 * missing.
 */
export function requireBinary(name: string, env: NodeJS.ProcessEnv): string {
  const found = findOnPath(name, env);
  if (found !== null) return found;
  throw new VedetteError(`looking for ${name}: the binary was not found on PATH`, {
    next: "install Redis, for example with `sudo apt-get install redis-server redis-tools`, or run `make up`, which installs it",
  });
}

/**
 * Returns the absolute path of a binary on PATH, or null. Accepts `valkey-*` for `redis-*`, because Valkey
 * packages may not provide the Redis names.
 */
export function findOnPath(name: string, env: NodeJS.ProcessEnv): string | null {
  const names = [name, name.replace(/^redis-/, "valkey-")];
  const dirs = (env["PATH"] ?? "").split(delimiter);
  const candidates = dirs.flatMap((dir) => names.map((each) => join(dir || ".", each)));
  return candidates.find(isExecutable) ?? null;
}

function isExecutable(path: string): boolean {
  if (!existsSync(path)) return false; // most candidates do not exist, and this check is cheaper than an exception
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
