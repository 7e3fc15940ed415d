import { accessSync, constants, existsSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { VedetteError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import { assertTrustedBinaries } from "./trusted-programs.ts";

/** Absolute paths of the real programs. `redis-server --sentinel` is Sentinel: no second binary is needed. */
export interface RedisBinaries {
  server: string;
  cli: string;
}

/**
 * This process's environment, with the programs that the topology names before all others.
 *
 * @throws {UsageError} if another user can replace them
 */
export function getEnvWithBinariesPath({ programs }: Pick<Topology, "programs">): NodeJS.ProcessEnv {
  // PATH treats a name with a colon as several directories.
  for (const dir of programs?.split(delimiter) ?? []) assertTrustedBinaries(resolve(dir));
  const { PATH = "" } = process.env;
  return programs === null ? process.env : { ...process.env, PATH: `${programs}${delimiter}${PATH}` };
}

/** Looks the Redis programs up on PATH. Throws with what to install if one is missing. */
export function requireRedisBinaries(env: NodeJS.ProcessEnv): RedisBinaries {
  return { server: requireBinary("redis-server", env), cli: requireBinary("redis-cli", env) };
}

export function requireBinary(name: string, env: NodeJS.ProcessEnv): string {
  const found = findOnPath(name, env);
  if (found !== null) return found;
  throw new VedetteError(`looking for ${name}: it is not on PATH`, {
    next: "install Redis, for example `sudo apt-get install redis-server redis-tools`, or type `make up`, which does it",
  });
}

/** The absolute path of a program on PATH, or null. Valkey's do for Redis': its packages need not have the old names as well. */
export function findOnPath(name: string, env: NodeJS.ProcessEnv): string | null {
  const names = [name, name.replace(/^redis-/, "valkey-")];
  const dirs = (env["PATH"] ?? "").split(delimiter);
  const candidates = dirs.flatMap((dir) => names.map((each) => join(dir || ".", each)));
  return candidates.find(isExecutable) ?? null;
}

function isExecutable(path: string): boolean {
  if (!existsSync(path)) return false; // most are not there, and an exception costs more than a look
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
