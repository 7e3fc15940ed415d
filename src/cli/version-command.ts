import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Invocation } from "../terminal/command.ts";
import { printJson } from "../terminal/io.ts";
import { VERSION } from "../base/version.ts";
import { findOnPath } from "../runtimes/host/binaries.ts";

/** Timeout for `--version` of a Redis binary, in ms, so that a hanging binary does not block the command. */
const VERSION_TIMEOUT_MS = 2_000;

interface BinaryVersion {
  version: string | null;
  path: string | null;
}

/** Implements `vedette version`: prints the versions of Vedette, Node.js, redis-server and redis-cli. */
export async function runVersionCommand({ io, options }: Invocation): Promise<number> {
  const [server, cli] = await Promise.all([
    detectBinaryVersion("redis-server"),
    detectBinaryVersion("redis-cli"),
  ]);
  if (options.json) {
    printJson(io, {
      schema: 1,
      vedette: VERSION,
      node: process.versions.node,
      redisServer: server,
      redisCli: cli,
    });
    return 0;
  }
  const lines = [
    ["vedette", VERSION],
    ["node", process.versions.node],
    ["redis-server", formatBinaryVersion(server)],
    ["redis-cli", formatBinaryVersion(cli)],
  ];
  for (const [name = "", value = ""] of lines) io.out(`${name.padEnd(12)}  ${value}`);
  return 0;
}

async function detectBinaryVersion(binary: string): Promise<BinaryVersion> {
  const path = findOnPath(binary, process.env);
  if (path === null) return { version: null, path: null };
  try {
    const { stdout } = await promisify(execFile)(path, ["--version"], { timeout: VERSION_TIMEOUT_MS });
    return { version: parseVersionOutput(stdout), path };
  } catch {
    return { version: null, path };
  }
}

/**
 * Extracts the version from output such as `Redis server v=7.0.15 sha=…`, `redis-cli 7.0.15` or
 * `Valkey server v=8.0.1 …`.
 */
function parseVersionOutput(output: string): string | null {
  return /(?:\bv=|[a-z]-cli )(\d[\w.-]*)/.exec(output)?.[1] ?? null;
}

function formatBinaryVersion({ version, path }: BinaryVersion): string {
  if (path === null) return "not found on PATH";
  return `${version ?? "unknown version"}  ${path}`;
}
