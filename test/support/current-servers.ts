import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { IS_EXTENDED_RUN } from "./extended-tests.ts";

/**
 * A recent Redis or Valkey release that `make test ALL=1` installs from conda-forge (scripts/bootstrap.sh).
 */
export interface CurrentServer {
  name: string;
  /** The directory that contains the server's binaries. */
  binDir: string;
  /** The line of `vedette.yaml` that selects this server. */
  yaml: string;
  /** For `skipIf`: true if `ALL=1` is not set or the server is not installed. */
  isSkipped: boolean;
}

function describeServer(name: string, condaPackage: string): CurrentServer {
  const binDir = resolve("node_modules/.cache", condaPackage, "bin");
  const isSkipped = !IS_EXTENDED_RUN || !existsSync(join(binDir, "redis-server"));
  return { name, binDir, yaml: `binaries: ${JSON.stringify(binDir)}\n`, isSkipped };
}

export const REDIS_8 = describeServer("Redis 8.8", "redis-server");
export const VALKEY_9 = describeServer("Valkey 9.1", "valkey-server");
export const CURRENT_SERVERS = [REDIS_8, VALKEY_9];
