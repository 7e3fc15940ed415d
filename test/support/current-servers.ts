import { existsSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";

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
  const isSkipped = process.env["TEST_ALL"] !== "1" || !existsSync(join(binDir, "redis-server"));
  return { name, binDir, yaml: `binaries: ${JSON.stringify(binDir)}\n`, isSkipped };
}

export const REDIS_8 = describeServer("Redis 8.8", "redis-server");
export const VALKEY_9 = describeServer("Valkey 9.1", "valkey-server");
export const CURRENT_SERVERS = [REDIS_8, VALKEY_9];

/**
 * Returns the server that `TEST_SERVER` selects, or null for the one on PATH.
 * @throws if the name is unknown
 */
export function getSelectedServer(env = process.env): CurrentServer | null {
  const servers: Record<string, CurrentServer> = { "redis-8": REDIS_8, "valkey-9": VALKEY_9 };
  const server = env["TEST_SERVER"] ? servers[env["TEST_SERVER"]] : null;
  if (server === undefined) throw new Error(`TEST_SERVER must be ${Object.keys(servers).join(" or ")}`);
  return server;
}

/**
 * Puts the selected server first on the PATH of this process and its children.
 * @throws if it is not installed, because the run would silently use another server
 */
export function putSelectedServerOnPath(): void {
  const server = getSelectedServer();
  if (server === null) return;
  if (!existsSync(join(server.binDir, "redis-server")))
    throw new Error(`${server.name} is not installed: install micromamba, and run make ready-test ALL=1`);
  process.env["PATH"] = `${server.binDir}${delimiter}${process.env["PATH"]}`;
}
