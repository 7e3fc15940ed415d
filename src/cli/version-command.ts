import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { JsonHeader } from "../base/json-header.ts";
import type { Invocation } from "../terminal/command.ts";
import { printJson } from "../terminal/io.ts";
import { BUILD, VERSION } from "../base/version.ts";
import { VedetteError } from "../base/errors.ts";
import { MustRunAsClusterOwnerError } from "../config/file-ownership.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { isOnWorkstation } from "../config/topology.ts";
import type { ServerEngine } from "../config/settings/server-engine.ts";
import { findOnPath, getEnvWithBinariesPath } from "../runtimes/control-plane/processes/binaries.ts";
import { loadTopologyWithRuntime } from "../terminal/open-runtime.ts";

/** Timeout for `--version` of a Redis binary, in ms, so that a hanging binary does not block the command. */
const VERSION_TIMEOUT_MS = 2_000;

interface BinaryVersion {
  version: string | null;
  path: string | null;
}

/** The output of `vedette version --json`. */
export interface VersionJson extends Pick<JsonHeader, "schema"> {
  /** The Vedette version. */
  vedette: string;
  /** The version with the commit's time and a hash of the sources, as `--version` prints it. */
  build: string;
  /** The Node.js version. */
  node: string;
  /** The Redis image, with the Docker and Kubernetes runtimes. */
  image: string | null;
  /** A binary of the local runtime. Its fields are null if it was not found. */
  redisServer: BinaryVersion | null;
  /** A binary of the local runtime. Its fields are null if it was not found. */
  redisCli: BinaryVersion | null;
}

/**
 * Implements `vedette version`: prints the versions of Vedette and Node.js, and the Redis binaries or the image
 * that the cluster uses.
 */
export async function runVersionCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const { image, env, engine = "redis" } = findRedisSource(invocation);
  const [redisServer, redisCli] =
    env !== null
      ? await Promise.all([
          detectBinaryVersion(`${engine}-server`, env),
          detectBinaryVersion(`${engine}-cli`, env),
        ])
      : [null, null];
  if (options.json) {
    printJson(io, {
      schema: 1,
      vedette: VERSION,
      build: BUILD,
      node: process.versions.node,
      image,
      redisServer,
      redisCli,
    } satisfies VersionJson);
    return 0;
  }
  const lines = {
    vedette: BUILD,
    node: process.versions.node,
    "redis image": image,
    [`${engine}-server`]: redisServer && formatBinaryVersion(redisServer),
    [`${engine}-cli`]: redisCli && formatBinaryVersion(redisCli),
  };
  for (const [name, value] of Object.entries(lines))
    if (value !== null) io.out(`${name.padEnd(`${engine}-server`.length)}  ${value}`);
  return 0;
}

/**
 * Returns the cluster's image, or the environment in which to look for its binaries. Falls back to PATH if the
 * configuration is unusable, because bug reports need this command most in that case.
 */
function findRedisSource({ io, options }: Invocation): {
  image: string | null;
  env: NodeJS.ProcessEnv | null;
  engine?: ServerEngine;
} {
  try {
    const { topology } = loadTopologyWithRuntime(options.file ?? null, options.runtime, (line) =>
      io.log(line),
    );
    if (isOnWorkstation(topology)) {
      io.log(`to see the versions on a host, run \`sudo vedette-${topology.name} version\` there`);
      return { image: null, env: null };
    }
    return RUNTIME_TRAITS[topology.runtime].usesImages
      ? { image: topology.images.redis, env: null }
      : { image: null, env: getEnvWithBinariesPath(topology), engine: topology.engine };
  } catch (error) {
    if (!(error instanceof VedetteError) || error instanceof MustRunAsClusterOwnerError) throw error;
    io.log(`showing the Redis binaries on PATH, because the configuration is unusable: ${error.message}`);
    return { image: null, env: process.env };
  }
}

async function detectBinaryVersion(binary: string, env: NodeJS.ProcessEnv): Promise<BinaryVersion> {
  const path = findOnPath(binary, env);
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
