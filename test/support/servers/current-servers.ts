import { existsSync } from "node:fs";
import { delimiter, isAbsolute, join, resolve } from "node:path";

/** A recent Redis or Valkey release that scripts/bootstrap.sh installs from conda-forge, unless a variable names another. */
export interface CurrentServer {
  name: string;
  /** The directory that contains the server's binaries. */
  binDir: string;
  /** The line of `vedette.yaml` that selects this server. */
  yaml: string;
}

function describeServer(name: string, binDir: string): CurrentServer {
  return { name, binDir, yaml: `binaries: ${JSON.stringify(binDir)}\n` };
}

export const INSTALLED_SERVERS = [
  describeServer("Redis 8", resolve("node_modules/.cache/redis-server/bin")),
  describeServer("Valkey 9", resolve("node_modules/.cache/valkey-server/bin")),
] as const;

const replaceServer = ({ name, binDir }: CurrentServer, variable: string) =>
  describeServer(name, process.env[variable] || binDir);

export const REDIS_8 = replaceServer(INSTALLED_SERVERS[0], "TEST_REDIS_8");
export const VALKEY_9 = replaceServer(INSTALLED_SERVERS[1], "TEST_VALKEY_9");
export const CURRENT_SERVERS = [REDIS_8, VALKEY_9];

/**
 * Returns the server that `TEST_SERVER` selects by its name or by the absolute path of its binaries, or null for the one on PATH.
 * @throws if the name is unknown
 */
export function getSelectedServer(env = process.env): CurrentServer | null {
  const servers: Record<string, CurrentServer> = { "redis-8": REDIS_8, "valkey-9": VALKEY_9 };
  const { TEST_SERVER: name = "" } = env;
  const server = name === "" ? null : isAbsolute(name) ? describeServer(name, name) : servers[name];
  if (server === undefined)
    throw new Error(`TEST_SERVER must be ${Object.keys(servers).join(", ")} or an absolute directory`);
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
    throw new Error(
      isAbsolute(server.name)
        ? `TEST_SERVER: ${server.binDir} has no redis-server`
        : `${server.name} is not installed: run scripts/bootstrap.sh test ${process.env["TEST_SERVER"]}`,
    );
  process.env["PATH"] = `${server.binDir}${delimiter}${process.env["PATH"]}`;
}
